import Cluster
import Model
import ReplicaControl
import Wire

/// What the leader asks of one volume server.
protocol VolumeServerCalls: Sendable {
    /// The calls that concern that server alone.
    var peer: any VolumeServerPeer { get }
    /// Has it copy a volume from another server; `progress` hears how many bytes have come.
    func copyVolume(
        _ id: VolumeID, from source: PeerAddress, isJoining: Bool,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(PeerError)
    func configure(_ id: VolumeID, _ replication: ReplicaPlacement) async throws(PeerError)
    /// Deletes its open replica, and no second copy of the volume.
    func deleteReplica(_ id: VolumeID) async throws(PeerError)
    /// Counts the files and deletes of its replica that the other replicas lack.
    func countUniqueFiles(_ comparison: LegacyComparison) async throws(PeerError) -> UInt64
}

extension LeaderEnvironment {
    func call(
        _ call: ServerCall, on server: ServerFacts, progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(StepError) -> CallResult {
        let (link, term) = try change {
            ($0.topology.servers[server.key]?.link, $0.leader?.term.term ?? 0)
        }
        guard let calls = link?.calls else { throw StepError(.unreachable, "it has disconnected") }
        let peer = calls.peer
        var result = CallResult()
        do throws(PeerError) {
            switch call {
            case .create(let info, let preallocate, let timeout):
                let request = AllocateVolume(
                    id: info.id, collection: info.collection, replication: info.replication,
                    ttl: info.ttl, diskType: info.diskType, preallocate: preallocate)
                try await LeaderEnvironment.allocate(request, on: peer, timeout: timeout)
            case .copy(let id, let source, let isJoining):
                try await calls.copyVolume(
                    id, from: source, isJoining: isJoining, progress: progress)
            case .delete(let id, .emptyReplica): try await peer.deleteEmptyVolume(id)
            case .delete(let id, .replica): try await calls.deleteReplica(id)
            case .delete(let id, .allCopies): try await peer.deleteVolume(id)
            case .configure(let id, let replication): try await calls.configure(id, replication)
            case .resume(let id): try await peer.hold(id, .resume, term: term)
            case .countUniqueFiles(let comparison):
                result.files = try await calls.countUniqueFiles(comparison)
            case .measureGarbage(let id): result.garbage = try await peer.vacuumCheck(id)
            case .compact(let id): try await peer.vacuumCompact(id)
            case .commitCompaction(let id): try await commitCompaction(of: id, on: server.key, peer)
            case .discardCompaction(let id):
                // In a task of its own, since a job that was stopped has to clean up too.
                try await Task {
                    await PeerError.catching { () async throws(PeerError) in
                        try await peer.vacuumCleanup(id)
                    }
                }.value.get()
            }
        } catch {
            throw StepError(error)
        }
        return result
    }

    /// Records the new size at once, since a SeaweedFS server reports it only seconds later.
    private func commitCompaction(
        of id: VolumeID, on key: ServerKey, _ peer: any VolumeServerPeer
    ) async throws(PeerError) {
        let revision = try? change { $0.topology.servers[key]?.volumes[id]?.info.compactRevision }
        let size = try await peer.vacuumCommit(id).size
        _ = try? change { shared in
            shared.topology.withServer(key) { server in
                server.withReplica(of: id) { replica in
                    guard replica.info.compactRevision == revision else { return }
                    replica.info.compactRevision &+= 1
                    (replica.info.size, replica.info.deletedByteCount) = (size, 0)
                }
            }
            shared.topology.refresh(id)
        }
    }

    private static func allocate(
        _ request: AllocateVolume, on peer: any VolumeServerPeer, timeout: Duration
    ) async throws(PeerError) {
        let late = PeerError(.unreachable, "timed out after \(timeout)")
        try await withTaskGroup(of: Result<Void, PeerError>.self) { group in
            group.addTask {
                await PeerError.catching { () async throws(PeerError) in
                    try await peer.allocateVolume(request)
                }
            }
            group.addTask {
                try? await Task.sleep(for: timeout)
                return .failure(late)
            }
            defer { group.cancelAll() }
            return await group.next() ?? .failure(late)
        }.get()
    }
}

extension PeerError {
    /// Runs a call, and returns what came of it.
    static func catching(_ body: () async throws(PeerError) -> Void) async -> Result<
        Void, PeerError
    > {
        do {
            return .success(try await body())
        } catch {
            return .failure(error)
        }
    }
}
