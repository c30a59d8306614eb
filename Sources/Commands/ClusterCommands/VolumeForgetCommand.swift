import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

extension VolumeAdmin {
    /// `weed volume forget` and `weed cluster forget`.
    struct Forget: Previewable {
        static func command(_ checkBuckets: @escaping BucketCheck) -> Command {
            Command(
                "forget", "Give up all files of lost volumes, or a server that will not return.",
                details: """
                    weed volume forget 3 5-7
                    weed volume forget -node=10.0.0.1:8080

                    A volume without a connected replica stays a problem until it returns or is \
                    forgotten. Its files then return 404. Nothing is erased, so it is served again if \
                    its disk returns. A server can be forgotten once no volume misses it.
                    """, DryRun.option { Forget($0, checkBuckets) })
        }

        static let serverCommand = Command(
            "forget", "Give up a volume server or S3 gateway that will not return.",
            details: """
                weed cluster forget 10.0.0.1:8080

                This only takes the server off the list, and discards no files. It is refused while \
                a volume still counts on the server: run `weed volume repair -all` first.
                """, DryRun.option(Forget.init(server:)))

        let admin: AdminFlags
        let node: PeerAddress?
        let selection: ClusterVolumes?
        private var checkBuckets: BucketCheck = { _, _ in }

        init(_ flags: FlagReader, _ checkBuckets: @escaping BucketCheck) {
            self.checkBuckets = checkBuckets
            admin = AdminFlags(flags, isDestructive: true)
            node = flags.node("node", "Forget this disconnected volume server (host:port).")
            selection = ClusterVolumes(flags, isRequired: false)
        }

        private init(server flags: FlagReader) {
            admin = AdminFlags(flags, isDestructive: true)
            selection = nil
            node = PeerAddress(
                argument: flags.argument("server", "host:port of the volume server or gateway.")[
                    ...])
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
                    await preview.ask(node.http) {
                        try await cluster.planned(.forgetServer(node: node.http)) { _ in
                            "would be forgotten"
                        }
                    }
                }
                for id in ids {
                    await preview.ask(volume: id) {
                        let volume = try await cluster.client.requireVolume(id)
                        return try await cluster.planned(.job(.forget, id)) { _ in
                            "would be forgotten; it was on \(volume.replicas.map(\.node).listed())"
                        }
                    }
                }
            }
        }

        func run() throws {
            let ids = try selection?.ids(admin.masters) ?? []
            let node = node
            let buckets = try BucketsAtStake(ids, admin.masters)
            defer { buckets.review(with: checkBuckets) }
            let outcomes = Outcomes(admin.format)
            try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
                try await cluster.requireJobs()
                if let node {
                    _ = try await cluster.client.ask(
                        Forgotten.self, "POST", "/vol/server/forget", [("node", node.http)])
                }
                await outcomes.record(each: ids) { id async throws(CommandFailure) in
                    do throws(JobFailure) {
                        try await cluster.perform(.forget, id) { $0 == nil }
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
