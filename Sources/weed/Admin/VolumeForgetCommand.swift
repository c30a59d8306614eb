internal import Cluster
internal import ClusterClient
internal import Flags
internal import Model

extension VolumeAdmin {
    /// `weed volume forget` and `weed cluster forget`.
    struct Forget: Previewable {
        static let command = Command(
            "forget", "Give up lost volumes, or a server that will not return.",
            details: """
                weed volume forget 3 5-7
                weed volume forget -node=10.0.0.1:8080

                A volume without a connected replica stays a problem until it returns or is \
                forgotten. Nothing is deleted: a forgotten volume is served again if its files \
                return. A server can be forgotten once no volume misses it.
                """, DryRun.option(Forget.init(_:)))

        static let serverCommand = Command(
            "forget", "Give up a volume server that will not return.",
            details: """
                weed cluster forget 10.0.0.1:8080

                A server can be forgotten once no volume misses it: run `weed volume repair -all` first.
                """, DryRun.option(Forget.init(server:)))

        let admin: AdminFlags
        let node: PeerAddress?
        let selection: ClusterVolumes?

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags, isDestructive: true)
            node = flags.node("node", "Forget this disconnected volume server (host:port).")
            selection = ClusterVolumes(flags, isRequired: false)
        }

        private init(server flags: FlagReader) {
            (admin, selection) = (AdminFlags(flags, isDestructive: true), nil)
            node = PeerAddress(
                argument: flags.argument("server", "host:port of the volume server.")[...])
        }

        func check() throws {
            guard let selection else {
                if node == nil { throw UsageError("name the server as host:port") }
                return
            }
            try selection.checkNamedByID()
            guard try selection.isEmpty() == (node != nil) else {
                throw UsageError("specify either volumes or -node")
            }
        }

        private struct Forgotten: Sendable, Decodable { var node: String }

        func preview(_ preview: Preview) throws {
            let ids = try selection?.ids(admin.masters) ?? []
            try AdminSession.reading(admin.masters) { cluster in
                try await cluster.requireJobs()
                if let node {
                    try await Forget.checkIsGone(node, cluster)
                    preview.add(node.http) { "would be forgotten" }
                }
                for id in ids {
                    await preview.ask(volume: id) {
                        let volume = try await cluster.client.requireVolume(id)
                        let open = volume.replicas.filter(\.isOpen).map(\.node)
                        guard open.isEmpty else {
                            throw CommandFailure("it is not lost: it is on \(open.listed())")
                        }
                        return
                            "would be forgotten; it was on \(volume.replicas.map(\.node).listed())"
                    }
                }
            }
        }

        /// Throws if a volume still misses the server, or if the server is unknown or connected.
        private static func checkIsGone(_ node: PeerAddress, _ cluster: AdminSession) async throws {
            struct Report: Decodable {
                struct Server: Decodable { var address: String }
                var absentServers: [Server]?
            }
            let ids: [VolumeID] = try await cluster.client.catalog([("node", node.http)])
                .filter { !$0.isDeleted && $0.missing.contains { $0.node == node.http } }.map(
                    \.volume)
            guard ids.isEmpty else {
                throw CommandFailure(
                    "\(node.http) is still a member of volume \(ids.ranges): repair or forget those first"
                )
            }
            let report = try await cluster.client.healthReport(of: cluster.leader)
                .decoded(Report.self)
            guard report?.absentServers?.contains(where: { $0.address == node.http }) == true else {
                throw CommandFailure(
                    "\(node.http) is not listed as disconnected; see `weed status`")
            }
            let unreadable: [VolumeID] = try await cluster.client.volumesWithShards()
                .filter { $0.ratio != nil && $0.has(.shardsLost) }.map(\.volume)
            guard unreadable.isEmpty else {
                throw CommandFailure(
                    "\(node.http) may have shards that volume \(unreadable.ranges) needs: start it")
            }
        }

        func run() throws {
            let (ids, node, outcomes) = (
                try selection?.ids(admin.masters) ?? [], node, Outcomes(admin.format)
            )
            try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
                try await cluster.requireJobs()
                if let node {
                    _ = try await cluster.client.ask(
                        Forgotten.self, "POST", "/vol/server/forget", [("node", node.http)])
                }
                await outcomes.record(each: ids) { id async throws(CommandFailure) in
                    do throws(JobFailure) {
                        try await cluster.perform("forget", id) { $0 == nil }
                        return "forgotten"
                    } catch {
                        throw CommandFailure("not forgotten: \(error.text)")
                    }
                }
            }
            if let node, admin.format == .text { Terminal.out("\(node.http): forgotten") }
            try outcomes.finish()
        }
    }
}
