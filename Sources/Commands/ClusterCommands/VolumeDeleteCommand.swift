import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import WireMessages

extension VolumeAdmin {
    /// `weed volume delete`.
    struct Delete: Previewable {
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
                    """, DryRun.option { Delete($0, checkBuckets) })
        }

        let admin: AdminFlags
        let node: PeerAddress?
        let isUnlistedShards: Bool
        let isConfirmed: Bool
        let selection: ClusterVolumes
        private let checkBuckets: BucketCheck

        init(_ flags: FlagReader, _ checkBuckets: @escaping BucketCheck) {
            self.checkBuckets = checkBuckets
            admin = AdminFlags(flags, isDestructive: true)
            node = flags.node("node", "Delete only the replicas on this volume server (host:port).")
            isUnlistedShards = flags.isOn(
                "unlistedShards",
                "Delete only the shards that neither the catalog nor a connected replica uses.")
            isConfirmed = Confirmation.isGiven(flags)
            selection = ClusterVolumes(flags)
        }

        func check() throws {
            try selection.checkNamedByID()
            guard node == nil || !isUnlistedShards else {
                throw UsageError("specify either -node or -unlistedShards")
            }
        }

        func preview(_ preview: Preview) throws {
            let ids = try selection.ids(admin.masters)
            if isUnlistedShards {
                return try UnlistedShards(admin: admin, ids: ids).preview(preview)
            }
            try AdminSession.reading(admin.masters) { cluster in
                try await cluster.checkUnlocked()
                let volumes = try await cluster.volumes(
                    named: ids, includingLost: true, includingUnconverted: node == nil)
                for volume in await cluster.refreshed(volumes) {
                    await preview.ask(volume: volume.id) {
                        guard let node else {
                            return try await cluster.planned(.job(.delete, volume.id)) { _ in
                                "would be deleted (\(volume.contents))"
                            }
                        }
                        return try await previewRemoval(of: volume, on: node, cluster)
                    }
                }
            }
        }

        private func previewRemoval(
            of volume: ListedVolume, on node: PeerAddress, _ cluster: AdminSession
        ) async throws(CommandFailure) -> String {
            let removal =
                if try await cluster.hasJobs() {
                    ReplicaRemoval(of: try await cluster.client.catalogVolume(volume.id), on: node)
                } else {
                    ReplicaRemoval(listed: volume, on: node)
                }
            let request: OperatorRequest
            switch removal {
            case .unlisted(let absence):
                guard isConfirmed else { throw CommandFailure(absence) }
                request = .discard(node: node.http)
            case .lastReplica: throw CommandFailure("it is the last replica")
            case .possible(let objection):
                if let objection, !isConfirmed {
                    throw CommandFailure("\(objection); pass -yes to delete it anyway")
                }
                request = .remove(node: node.http, isForced: isConfirmed)
            }
            let others = volume.replicas.map(\.node).filter { $0 != node }
            let isCurrent = others.count < volume.replicas.count
            let line =
                isConfirmed && !isCurrent
                ? "would lose any stale or unopened replica on \(node.http)"
                : "would be deleted on \(node.http) and kept on \(others.map(\.http).listed())"
                    + (isConfirmed ? "" : ", if every file is verified there")
            return try await cluster.planned(.job(request, volume.id)) { _ in line }
        }

        func run() throws {
            let ids = try selection.ids(admin.masters)
            let node = node
            let isConfirmed = isConfirmed
            if isUnlistedShards {
                return try UnlistedShards(admin: admin, ids: ids).delete(isConfirmed: isConfirmed)
            }
            if node == nil {
                let volumes = try AdminSession.with(admin.masters) {
                    cluster async throws(CommandFailure) in
                    await cluster.refreshed(
                        try await cluster.volumes(
                            named: ids, includingLost: true, includingUnconverted: true))
                }
                try Confirmation.ask(Delete.summary(volumes), isGiven: isConfirmed)
            }
            let buckets = try BucketsAtStake(node == nil ? ids : [], admin.masters)
            defer { buckets.review(with: checkBuckets) }
            let outcomes = Outcomes(admin.format)
            try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
                if try await cluster.hasJobs() {
                    try await cluster.checkUnlocked()
                    guard let node else {
                        for id in ids { await Delete.submitDeletion(of: id, cluster, outcomes) }
                        return
                    }
                    return await outcomes.record(each: ids, on: node) {
                        id async throws(CommandFailure) in
                        try await Delete.submitRemoval(of: id, on: node, isConfirmed, cluster)
                    }
                }
                try await cluster.exclusively("weed volume delete") {
                    () async throws(CommandFailure) in
                    for volume in try await cluster.volumes(named: ids) {
                        if let node {
                            await outcomes.record(volume.id, on: node) {
                                () async throws(CommandFailure) in
                                try await Delete.replica(
                                    of: volume.id, on: node, isConfirmed, cluster)
                            }
                            continue
                        }
                        for replica in volume.replicas + volume.unlisted {
                            await outcomes.record(volume.id, on: replica.node) {
                                () async throws(CommandFailure) in
                                try await cluster.delete(replica)
                                return "deleted"
                            }
                        }
                    }
                }
            }
            try outcomes.finish()
        }

        /// Deletes the replica on `node` directly, for clusters whose leader does not support jobs.
        ///
        /// The last replica is never deleted. Unless `isConfirmed` is set, the other replicas are
        /// verified first.
        private static func replica(
            of id: VolumeID, on node: PeerAddress, _ isConfirmed: Bool, _ cluster: AdminSession
        ) async throws(CommandFailure) -> String {
            let set = try await ProbedReplicas(of: id, including: node, cluster)
            let why = set.errors.isEmpty ? "" : " (\(set.errors.joined(separator: "; ")))"
            guard set.replicas.contains(where: { $0.node != node }) else {
                throw CommandFailure(
                    "not deleted: it is the last replica\(why); omit -node to delete the volume "
                        + "and its files"
                )
            }
            let own = set.replicas.first { $0.node == node }
            if !isConfirmed, let objection = try await objection(toDeleting: node, in: set, cluster)
            {
                throw CommandFailure("not deleted: \(objection); pass -yes to delete it anyway")
            }
            if let own {
                try await cluster.delete(own.listed)
            } else {
                for replica in try await cluster.volumes(named: [id])[0].replicas(on: node) {
                    try await cluster.delete(replica)
                }
            }
            return "deleted"
        }

        /// Returns why deleting the replica on `node` is unsafe, or `nil` if it is safe.
        private static func objection(
            toDeleting node: PeerAddress, in set: ProbedReplicas, _ cluster: AdminSession
        ) async throws(CommandFailure) -> String? {
            guard let own = set.replicas.first(where: { $0.node == node }) else {
                return "the replica cannot be read (\(set.errors.joined(separator: "; ")))"
            }
            if let absence = set.absence { return absence }
            let others = set.current.filter { $0.node != node }
            guard !others.isEmpty else { return "all other replicas are stale" }
            var audit = await set.audit(others + [own], cluster)
            if let objection = await audit.objections(
                toKeeping: others.map(\.node), deleting: [node]
            ).first {
                return objection
            }
            try await set.checkUnchanged(cluster)
            return nil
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
