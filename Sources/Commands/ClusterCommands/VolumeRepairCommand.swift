import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

extension VolumeAdmin {
    /// `weed volume repair`.
    struct Repair: VolumeChange {
        static let command = Command(
            "repair", "Replace missing replicas and shards now, without the repair delay.",
            details: """
                weed volume repair 3 5-7
                weed volume repair -all

                Waits until the volumes have all their replicas and shards, and exits with 1 and \
                the reason if one cannot get them.
                """, DryRun.option(Repair.init))

        let admin: AdminFlags
        let isAll: Bool
        let selection: ClusterVolumes
        let idleText: String? = "no volume is under-replicated"

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            isAll = flags.isOn("all", "Repair all volumes that lack replicas or shards.")
            selection = ClusterVolumes(flags, isRequired: false)
        }

        func check() throws {
            guard try selection.isEmpty() == isAll else {
                throw UsageError("specify volumes or -all")
            }
        }

        func plan(_ cluster: AdminSession) async throws -> [VolumeID] {
            let named = try await selection.ids(in: cluster)
            try await cluster.requireJobs()
            guard named.isEmpty else { return named }
            Omissions.note(try await cluster.inventory().gap)
            let short = try await cluster.client.catalog(with: [
                .lost, .onlyStale, .underReplicated,
            ])
            // A volume that lacks some of SeaweedFS's shards is included so that it is reported.
            let encoded = try await cluster.client.volumesWithShards().filter {
                $0.shardProblem != nil || $0.has(.shardsMissing) || $0.has(.shardsLost)
            }
            return Set((short + encoded).map(\.volume)).sorted()
        }

        func describe(_ id: VolumeID, _ cluster: AdminSession) async throws -> String? {
            let volume = try await cluster.client.requireVolume(id)
            guard let absence = volume.shortfall else { return nil }
            // The plan of an encoded volume's repair ends before it adds members.
            if volume.hasBase, volume.members.count < volume.wanted {
                try await cluster.planned(.placement(id, volume.info.replication))
            }
            return try await cluster.planned(.job(.repair, id)) { plan in
                "would be repaired\(plan?.source.map { " from \($0)" } ?? ""): \(absence)"
            }
        }

        func perform(_ ids: [VolumeID], _ cluster: AdminSession, _ outcomes: Outcomes) async {
            await outcomes.record(jobs: "repair", of: ids, cluster) {
                try await Repair.repair($0, cluster)
            }
        }

        /// The maximum number of distinct errors that are retried for one volume.
        private static let failureLimit = 3

        /// Submits repair jobs until no replica or shard is missing.
        private static func repair(_ id: VolumeID, _ cluster: AdminSession) async throws -> String {
            var volume = try await cluster.client.requireVolume(id)
            var failures: [String] = []
            for _ in 0...volume.wanted + failureLimit where volume.shortfall != nil {
                do throws(JobFailure) {
                    try await cluster.perform(.repair, id)
                } catch {
                    // After a failed copy the leader chooses another server, if there is one.
                    guard !failures.contains(error.text), failures.count < failureLimit else {
                        throw CommandFailure("not repaired: \(error.text)")
                    }
                    failures.append(error.text)
                }
                volume = try await cluster.client.requireVolume(id)
            }
            if let absence = volume.shortfall { throw CommandFailure("not repaired: \(absence)") }
            let warning =
                volume.has(.shardsMisplaced)
                ? ", but too many in one place: see `weed status`" : ""
            return "on \(volume.members.map(\.node).joined(separator: ", "))"
                + (volume.ratio.map { ", with all \($0) shards\(warning)" } ?? "")
        }
    }

    /// `weed volume accept`.
    struct Accept: VolumeChange {
        static func command(_ checkBuckets: @escaping BucketCheck) -> Command {
            Command(
                "accept", "Discard the changes that only a volume's missing replicas have.",
                details: """
                    weed volume accept 3
                    weed volume accept -node=10.0.0.1:8080 3

                    The volume continues with the replicas that are connected. If those are stale, the \
                    uploads that they missed return 404, and the overwrites and deletes are undone. If \
                    a missing replica returns with such changes, it is kept, and `weed volume merge \
                    -node=<server> <volume>` recovers them.
                    """, DryRun.option { Accept($0, checkBuckets) })
        }

        let admin: AdminFlags
        let node: PeerAddress?
        let selection: ClusterVolumes
        let bucketCheck: BucketCheck?

        init(_ flags: FlagReader, _ checkBuckets: @escaping BucketCheck) {
            bucketCheck = checkBuckets
            admin = AdminFlags(flags, isDestructive: true)
            node = flags.node("node", "The server (host:port) whose stale replica becomes current.")
            selection = ClusterVolumes(flags)
        }

        func check() throws { try selection.checkNamedByID() }

        func plan(_ cluster: AdminSession) async throws -> [VolumeID] {
            let ids = try await selection.ids(in: cluster)
            try await cluster.requireJobs()
            return ids
        }

        func describe(_ id: VolumeID, _ cluster: AdminSession) async throws -> String? {
            let volume = try await cluster.client.requireVolume(id)
            try await cluster.planned(.job(.accept(node: node?.http), id))
            let open = volume.replicas.filter {
                $0.isOpen && (node == nil || $0.node == node?.http)
            }
            let kept = volume.members.isEmpty ? open : volume.members
            let missing = volume.missing.map(\.node)
            return "would go on with \(kept.map(\.node).listed())"
                + (missing.isEmpty ? "" : ", without \(missing.listed())")
        }

        func perform(_ ids: [VolumeID], _ cluster: AdminSession, _ outcomes: Outcomes) async {
            await outcomes.record(each: ids) { id in
                let remark = try await cluster.accept(id, on: node)?.remark
                // The advice is not in the job's remark, which stays listed after a repair.
                let advice =
                    ", but it takes no changes until it has a second replica; to do without "
                    + "one: weed volume replication 000 \(id)"
                let members = try await cluster.client.requireVolume(id).members
                return "goes on with \(members.map(\.node).joined(separator: ", "))"
                    + (remark == nil ? "" : advice)
            }
        }
    }
}

extension CatalogVolume {
    /// A message about the replicas and shards that a repair has to replace, or `nil` if none.
    fileprivate var shortfall: String? {
        let parts = [absence, shardProblem].compactMap(\.self)
        return parts.isEmpty ? nil : parts.joined(separator: "; ")
    }
}
