import Allocation
import Cluster
import Log
package import Model
package import ReplicaControl
import Locks

/// Runs API requests for vacuums, collection deletions and replica changes as jobs.
extension MasterCore {
    /// The maximum number of a collection's volumes that are deleted concurrently.
    private static let deletionWindow = 64
    /// How long ``changeReplica(_:)`` waits for a server to report the replica that a tool copied.
    private static let joinTimeout = Duration.seconds(15)

    private func requireExecutor() async throws(PeerError) -> Executor {
        guard (try? await awaitCatalog()) != nil, let executor else {
            throw PeerError(.failed, "this master lost leadership: try again")
        }
        return executor
    }

    /// Compacts the volumes whose garbage ratio exceeds `threshold`, optionally only one volume or
    /// collection; a bucket's data brings its names along.
    ///
    /// Returns an error message if any volumes were skipped.
    package func vacuum(threshold: Double, volume: VolumeID? = nil, collection: String? = nil) async
        -> String?
    {
        guard let executor = try? await requireExecutor() else {
            return "this master lost leadership: try again"
        }
        let ids = await ListingExecutor.run { [self] in
            let topology = topology
            let selected = [collection, CollectionKind(collection ?? "").companion].compactMap(
                \.self)
            let ids =
                collection == nil
                ? topology.volumes.keys : selected.flatMap(topology.volumes(ofCollection:))
            return ids.filter { volume == nil || $0 == volume }
        }
        let busy = await executor.vacuum(ids, threshold: threshold).busy
        guard !busy.isEmpty else { return nil }
        return "not vacuumed: \(busy.count) of the volumes (\(busy.listed(20))), because their "
            + "servers are running another vacuum or job; try again when it ends"
    }

    /// Vacuums one volume, and throws if that is refused or fails.
    func vacuum(_ id: VolumeID, threshold: Double) async throws(PeerError) {
        let request = JobRequest.vacuum(threshold: threshold, isAutomatic: false)
        if let failure = try await requireExecutor().failure(of: request, for: id) { throw failure }
    }

    // MARK: Collections

    /// Deletes every volume of a collection, and returns whether the collection existed.
    ///
    /// Replicas on disconnected servers are deleted when those servers reconnect.
    package func deleteCollection(_ name: String) async throws(PeerError) -> Bool {
        if let bucket = await BucketRequests(core: self).owner(of: name) {
            throw PeerError(
                .refused,
                "collection \(name) is kept: \(bucket.refusal), as with `aws s3 rb --force s3://\(bucket)`"
            )
        }
        return try await deleteVolumes(of: name)
    }

    /// Like ``deleteCollection(_:)``, but also for a collection of a bucket.
    func deleteVolumes(of name: String) async throws(PeerError) -> Bool {
        await growth.awaitGrowths(of: name)
        let executor = try await requireExecutor()
        // Volumes created after this point belong to a new collection of the same name.
        let (ids, servers) = await ListingExecutor.run { self.contents(ofCollection: name) }
        if ids.isEmpty, servers.isEmpty { return false }
        var failures: [String] = []
        for (url, peer) in servers {
            do throws(PeerError) {
                try await peer.deleteCollection(name)
            } catch {
                if error.kind != .notFound { failures.append("\(url): \(error)") }
            }
        }
        var errors: Set<String> = []
        await Window.run(ids, width: MasterCore.deletionWindow) { id in
            await executor.failure(of: .deleteInCollection(name), for: id)
        } deliver: { error in
            if let error, error.kind != .notFound { errors.insert(error.description) }
        }
        failures += errors.sorted()
        guard failures.isEmpty else {
            throw PeerError(
                .failed,
                "collection \(name) was not deleted everywhere: "
                    + "\(failures.listed(8, separator: "; ")); fix the error and delete it again")
        }
        logger.info(
            "collection deleted", metadata: ["collection": "\(name)", "volumes": "\(ids.count)"])
        return true
    }

    /// Returns the ids of a collection's volumes, and the servers that must be asked directly to
    /// delete the collection.
    ///
    /// Jobs delete only volumes that are in the catalog. The returned servers have data that is
    /// not: SeaweedFS's shards, or volumes whose ids the leader rejected as implausibly large.
    private func contents(ofCollection name: String) -> (
        ids: [VolumeID], servers: [(url: String, peer: any VolumeServerPeer)]
    ) {
        let topology = topology
        let open = topology.volumes(ofCollection: name)
        var ids = Set(open.filter { $0 <= topology.acceptedVolumeID })
        topology.catalog.forEachRow { row in
            guard row.collection.isExactly(name) else { return }
            // A deleted volume that a server still reports is deleted again.
            if row.stage != .deleted || topology.replicaServers[row.id] != nil {
                ids.insert(row.id)
            }
        }
        ids.formUnion(
            topology.shardIndex.volumeIDs.filter { id in
                topology.shardIndex[id].allSatisfy { $0.status.collection.isExactly(name) }
                    && topology.catalog[id]?.collection.isExactly(name) != false
            })
        let odd = Set(
            open.filter { $0 > topology.acceptedVolumeID }
                .flatMap { topology.replicaServers[$0] ?? ServerList() })
        let servers = topology.sortedServers.filter {
            odd.contains($0.key) || $0.unconvertedShards.collections.contains(where: name.isExactly)
        }
        return (ids.sorted(), servers.map { ($0.url, $0.peer) })
    }

    // MARK: Tools

    /// Commits a tool's replication setting, and returns the one for the volume's replicas.
    func configure(_ id: VolumeID, as setting: ReplicaPlacement) async throws(PeerError)
        -> ReplicaPlacement
    {
        let executor = try await requireExecutor()
        do {
            return try await ReplicationRequest(setting, for: id).perform(with: executor)
        } catch {
            throw PeerError(error)
        }
    }

    /// Adds a replica to a volume's members, or removes one, on behalf of an admin tool.
    func changeReplica(_ change: ReplicaChange) async throws(PeerError) {
        let executor = try await requireExecutor()
        let id = change.volume
        func server() -> (key: ServerKey, hasReplica: Bool)? {
            shared.withLock { shared in
                shared.topology.server(at: change.url).map { ($0.key, $0.volumes.contains(id)) }
            }
        }
        let deadline = ContinuousClock.now + MasterCore.joinTimeout
        while change.kind == .join, server()?.hasReplica == false {
            let left = deadline - .now
            guard left > .zero, !Task.isCancelled else {
                throw PeerError(.failed, "\(change.url) has not reported volume \(id)")
            }
            await heartbeatApplied.wait(within: left) { server()?.hasReplica != false }
        }
        guard let key = server()?.key else {
            throw PeerError(.failed, "\(change.url.prefix(255)) is not connected to the leader")
        }
        let request: JobRequest =
            change.kind == .join
            ? .join(key) : .remove(key, change.onlyEmpty ? .ifEmpty : .proof, isTool: true)
        if let failure = await executor.failure(of: request, for: id) { throw failure }
    }
}

extension Executor {
    /// Runs a job to completion; returns its error, or `nil` on success.
    fileprivate func failure(of request: JobRequest, for id: VolumeID) async -> PeerError? {
        let job: Job
        do {
            job = try await perform(request, for: id)
        } catch {
            return PeerError(error)
        }
        switch job.failure {
        case nil: return nil
        case .notFound: return PeerError(.notFound, job.error)
        case .refused: return PeerError(.refused, job.error)
        case .cancelled: return PeerError(.failed, "the job of volume \(id) was stopped")
        case .failed, .unreachable, .stale: return PeerError(.failed, job.error)
        }
    }
}

extension PeerError {
    fileprivate init(_ obstacle: Obstacle) {
        let kind: Kind =
            obstacle.kind == .notFound ? .notFound : obstacle.kind == .refused ? .refused : .failed
        self.init(kind, obstacle.description)
    }
}
