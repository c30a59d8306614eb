import Log
import Model
import Needles
import Platform
import ReplicaControl
import Replication
import Shards
import Volume

/// Executes a master's requests on this server's volumes.
///
/// The `async` methods do their disk I/O on the worker pools.
struct VolumePeer: Sendable {
    let service: VolumeService

    /// Creates an empty volume, and blocks until it is durable.
    func create(_ request: AllocateVolume, in store: VolumeStore) throws {
        if service.unconverted.host.hasShards(of: request.id) {
            throw NeedleError.exists(request.id)
        }
        let volume = try store.create(
            request.id, collection: request.collection, replication: request.replication,
            ttl: request.ttl, diskType: request.diskType, preallocate: request.preallocate)
        service.replicas.claim(volume)
    }

    func deleteCollection(_ name: String) async throws(PeerError) {
        try await run { store in
            // Shards have no marker, so they count as a bucket's unless a replica shows otherwise.
            if let bucket = CollectionKind(name).bucket,
                case let own = store.volumes.filter({ $0.collection == name }),
                own.contains(where: { $0.bucket != nil })
                    || (own.isEmpty
                        && service.shards.host.shards.all.contains { $0.collection == name })
            {
                throw NeedleError.invalid("collection \(name) is kept: \(bucket.refusal)")
            }
            _ = try store.deleteCollection(name)
            try service.shards.deleteCollection(name)
        }
    }

    /// Returns the fraction of a volume that a vacuum would reclaim, from 0 to 1.
    func vacuumCheck(_ id: VolumeID) async throws(PeerError) -> Double {
        try await run(for: id) { store in
            let volume = try volume(id, store)
            // Any share above 0 lets a vacuum without a threshold find the files that are not
            // counted yet.
            let least = volume.mayHaveExpiredFiles() ? 1e-9 : 0
            let info = volume.info
            return max(
                least,
                info.reclaimableShare(on: volume.base, hasDamage: volume.damagedFileCount > 0))
        }
    }

    /// Writes a compacted copy of a volume, which keeps serving meanwhile.
    func vacuumCompact(_ id: VolumeID, undoCutoff: UInt64? = nil) async throws(PeerError) {
        try await run(for: id) { store in
            let volume = try volume(id, store)
            try service.instruments.compactions.measure {
                try volume.compact(keepingDeletesAfter: undoCutoff)
            }
        }
    }

    /// Replaces a volume with its compacted copy, and returns its state afterwards.
    func vacuumCommit(
        _ id: VolumeID
    ) async throws(PeerError) -> (isReadOnly: Bool, size: UInt64) {
        try await run(for: id) { store in
            let volume = try volume(id, store)
            let before = volume.info.size
            try service.instruments.commits.measure { try volume.commitCompaction() }
            let info = volume.info
            service.logger.info(
                "volume \(id) was vacuumed from \(Quantity.size(before)) to \(Quantity.size(info.size))"
            )
            return (info.isReadOnly, info.size)
        }
    }

    /// Discards a volume's compacted copy.
    func vacuumCleanup(_ id: VolumeID) async throws(PeerError) {
        try await run(for: id) { store in try volume(id, store).abortCompaction() }
    }

    private func volume(_ id: VolumeID, _ store: VolumeStore) throws(NeedleError) -> Volume {
        guard let volume = store.volume(id) else { throw .noVolume(id) }
        return volume
    }

    /// Runs `work` on a worker thread of the volume's directory, or a shared one if `id` is `nil`.
    func run<T: Sendable>(
        for id: VolumeID? = nil, _ work: @escaping @Sendable (VolumeStore) throws -> T
    ) async throws(PeerError) -> T {
        let store = service.store
        let directories = service.directories
        let pool = id.map { directories.pool(\.admin, of: $0) } ?? directories.shared
        do {
            return try await pool.run { try work(store) }
        } catch let error as NeedleError {
            throw PeerError(VolumePeer.kind(of: error), "\(error)")
        } catch {
            throw PeerError(error is PoolBusy ? .failed : .unreachable, "\(error)")
        }
    }

    private static func kind(of error: NeedleError) -> PeerError.Kind {
        switch error {
        case .noVolume, .notFound: .notFound
        case .exists, .readOnly, .invalid, .notEmpty: .refused
        default: .failed
        }
    }
}
