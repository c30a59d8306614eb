internal import Cluster
internal import ClusterClient
internal import Flags
internal import Model

extension VolumeAdmin {
    /// `weed volume repair`.
    struct Repair: Runnable {
        static let command = Command(
            "repair", "Replace missing replicas now, without the repair delay.",
            details: """
                weed volume repair 3 5-7
                weed volume repair -all

                Waits until the volumes have all their replicas, and exits with 1 and the reason \
                if one cannot get them.
                """, Repair.init)

        let admin: AdminFlags
        let isAll: Bool
        let numbers: VolumeArguments

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            isAll = flags.isOn("all", "Repair all under-replicated volumes.")
            numbers = VolumeArguments(flags, isRequired: false)
        }

        func check() throws {
            guard try numbers.ids().isEmpty == isAll else {
                throw UsageError("specify volumes or -all")
            }
        }

        func run() throws {
            let (named, outcomes) = (try numbers.ids(), Outcomes(admin.format))
            try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
                try await cluster.requireJobs()
                let ids =
                    named.isEmpty
                    ? try await cluster.client.catalog(with: [.lost, .onlyStale, .underReplicated])
                        .map(
                            \.volume)
                    : named
                await outcomes.record(each: ids) { id async throws(CommandFailure) in
                    try await Repair.repair(id, cluster)
                }
            }
            if outcomes.isEmpty, admin.format == .text {
                Terminal.out("no volume is under-replicated")
            }
            try outcomes.finish()
        }

        /// The maximum number of distinct errors that are retried for one volume.
        private static let failureLimit = 3

        /// Submits repair jobs, each of which adds one replica, until no replica is missing.
        private static func repair(_ id: VolumeID, _ cluster: AdminSession)
            async throws(CommandFailure)
            -> String
        {
            var volume = try await cluster.client.requireVolume(id)
            var failures: [String] = []
            for _ in 0...volume.wanted + failureLimit where volume.absence != nil {
                do throws(JobFailure) {
                    try await cluster.perform("repair", id)
                } catch {
                    // After a failed copy the leader chooses another server, if there is one.
                    guard !failures.contains(error.text), failures.count < failureLimit else {
                        throw CommandFailure("not repaired: \(error.text)")
                    }
                    failures.append(error.text)
                }
                volume = try await cluster.client.requireVolume(id)
            }
            if let absence = volume.absence { throw CommandFailure("not repaired: \(absence)") }
            return "on \(volume.members.map(\.node).joined(separator: ", "))"
        }
    }

    /// `weed volume accept`.
    struct Accept: Runnable {
        static let command = Command(
            "accept", "Go on without a volume's missing replicas, or with a stale one.",
            details: """
                weed volume accept 3
                weed volume accept -node=10.0.0.1:8080 3

                Changes that only the missing replicas have are no longer served. If such a \
                replica returns with changes of its own it is kept, and `weed volume merge \
                -node=<server> <volume>` takes them.
                """, Accept.init)

        let admin: AdminFlags
        let node: PeerAddress?
        let numbers: VolumeArguments

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            node = flags.node("node", "The server (host:port) whose stale replica becomes current.")
            numbers = VolumeArguments(flags)
        }

        func check() throws { _ = try numbers.ids() }

        func run() throws {
            let (ids, node, outcomes) = (try numbers.ids(), node, Outcomes(admin.format))
            try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
                try await cluster.requireJobs()
                await outcomes.record(each: ids) { id async throws(CommandFailure) in
                    let remark = try await cluster.accept(id, on: node)?.remark
                    let members = try await cluster.client.requireVolume(id).members
                    return "goes on with \(members.map(\.node).joined(separator: ", "))"
                        + (remark.map { ", but \($0)" } ?? "")
                }
            }
            try outcomes.finish()
        }
    }

    /// `weed volume forget`.
    struct Forget: Runnable {
        static let command = Command(
            "forget", "Give up lost volumes, or a server that will not return.",
            details: """
                weed volume forget 3 5-7
                weed volume forget -node=10.0.0.1:8080

                A volume without a connected replica stays a problem until it returns or is \
                forgotten. Nothing is deleted: a forgotten volume is served again if its files \
                return. A server can be forgotten once no volume misses it.
                """, Forget.init)

        let admin: AdminFlags
        let node: PeerAddress?
        let numbers: VolumeArguments

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            node = flags.node("node", "Forget this disconnected volume server (host:port).")
            numbers = VolumeArguments(flags, isRequired: false)
        }

        func check() throws {
            guard try numbers.ids().isEmpty == (node != nil) else {
                throw UsageError("specify either volumes or -node")
            }
        }

        private struct Forgotten: Sendable, Decodable { var node: String }

        func run() throws {
            let (ids, node, outcomes) = (try numbers.ids(), node, Outcomes(admin.format))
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
