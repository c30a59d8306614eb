import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import WireMessages

extension VolumeAdmin {
    /// `weed volume delete`.
    struct Delete: VolumeChange {
        static func command(_ checkBuckets: @escaping BucketCheck) -> Command {
            Command(
                "delete", "Delete volumes and all their files, or a single replica.",
                details: """
                    weed volume delete -node=10.0.0.1:8080 3
                    weed volume delete 3

                    With -node, only the replica on that server is deleted, and never the last one. \
                    Unless -yes is given, all replicas must be connected, and the others are verified \
                    first: they must be intact and have the same version of every file. Without -node, \
                    the files are deleted permanently, after confirmation or with -yes; \
                    replicas on disconnected servers are deleted when those return. To delete a whole \
                    collection, use `weed collection delete`.
                    """, DryRun.option { Delete($0, checkBuckets).task })
        }

        let admin: AdminFlags
        let node: PeerAddress?
        let isUnlistedShards: Bool
        let isConfirmed: Bool
        let selection: ClusterVolumes
        let bucketCheck: BucketCheck?
        let needsLock = true

        init(_ flags: FlagReader, _ checkBuckets: @escaping BucketCheck) {
            bucketCheck = checkBuckets
            admin = AdminFlags(flags, isDestructive: true)
            node = flags.node("node", "Delete only the replicas on this volume server (host:port).")
            isUnlistedShards = flags.isOn(
                "unlistedShards",
                "Delete only the shards that neither the catalog nor a connected replica uses.")
            isConfirmed = Confirmation.isGiven(flags)
            selection = ClusterVolumes(flags)
        }

        /// The task that the flags ask for; this type itself deletes whole volumes.
        private var task: any Previewable {
            if let node, !isUnlistedShards {
                return ReplicaDeletion(
                    admin: admin, selection: selection, node: node, isConfirmed: isConfirmed)
            }
            guard isUnlistedShards, node == nil else { return self }
            return UnlistedShards(admin: admin, selection: selection, isConfirmed: isConfirmed)
        }

        func check() throws {
            try selection.checkNamedByID()
            guard node == nil || !isUnlistedShards else {
                throw UsageError("specify either -node or -unlistedShards")
            }
        }

        func plan(_ cluster: AdminSession) async throws -> [ListedVolume] {
            let ids = try await selection.ids(in: cluster)
            // Only a job can delete SeaweedFS's shards.
            let hasJobs = try await cluster.hasJobs()
            let volumes = try await cluster.volumes(
                named: ids, includingLost: true, includingUnconverted: hasJobs)
            return await cluster.refreshed(volumes)
        }

        func describe(_ volume: ListedVolume, _ cluster: AdminSession) async throws -> String? {
            try await cluster.planned(.job(.delete, volume.id)) { _ in
                "would be deleted (\(volume.contents))"
            }
        }

        func confirm(_ volumes: [ListedVolume]) throws {
            try Confirmation.ask(Delete.summary(volumes), isGiven: isConfirmed)
        }

        func perform(_ volumes: [ListedVolume], _ cluster: AdminSession, _ outcomes: Outcomes)
            async throws
        {
            let ids = volumes.map(\.id)
            if try await cluster.hasJobs() {
                try await cluster.checkUnlocked()
                for id in ids { await submit(id, cluster, outcomes) }
                return
            }
            try await cluster.exclusively("weed volume delete") { () async throws(CommandFailure) in
                // The replicas may have moved while the user was asked.
                for volume in try await cluster.volumes(named: ids) {
                    for replica in volume.replicas + volume.unlisted {
                        await outcomes.record(volume.id, on: replica.node) {
                            try await cluster.delete(replica)
                            return "deleted"
                        }
                    }
                }
            }
        }

        /// Has the leader delete a volume; replicas on disconnected servers go when those return.
        private func submit(_ id: VolumeID, _ cluster: AdminSession, _ outcomes: Outcomes) async {
            do throws(CommandFailure) {
                // A volume in SeaweedFS's shards has no row, so a missing row does not prove its deletion.
                let row = try await cluster.client.catalogVolume(id)
                let open = row?.replicas.filter(\.isOpen) ?? []
                let job = try await cluster.perform(.delete, id, orElse: "not deleted everywhere") {
                    $0?.isDeleted ?? (row != nil)
                }
                for replica in open { outcomes.done(id, on: replica.address, "deleted") }
                if open.isEmpty || job?.remark != nil {
                    outcomes.done(id, job?.remark ?? "deleted")
                }
            } catch {
                outcomes.failed(id, error)
            }
        }

        private static func summary(_ volumes: [ListedVolume]) -> String {
            let away = volumes.flatMap { $0.entry?.missing.map(\.node) ?? [] }
            let files = volumes.reduce(0) { $0 + $1.files }
            let bytes = volumes.reduce(0) { $0 + $1.info.size }
            let nodes = Set(
                volumes.flatMap(\.replicas).map(\.node.http) + volumes.flatMap(\.shardHolders)
                    + away
            ).sorted()
            let ids: [VolumeID] = volumes.map(\.id)
            return
                "volume\(volumes.count == 1 ? "" : "s") \(ids.ranges): "
                + "\(Quantity.count(files, "file")), \(Quantity.size(bytes)), on "
                + nodes.joined(separator: ", ")
                + volumes.uncounted
        }
    }
}

extension AdminSession {
    /// Deletes a replica directly on its server.
    func delete(_ replica: ListedVolume.Replica) async throws(CommandFailure) {
        _ = try await ask(
            replica.node, VolumeServerPb_VolumeServer.volumeDelete,
            .with { $0.volumeID = replica.info.id })
    }
}
