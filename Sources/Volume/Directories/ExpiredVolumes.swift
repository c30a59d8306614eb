import Log
import Model
import Needles
import Platform
import Locks

/// Deletes volumes whose TTL has run out, and remembers them so that the master does not consider them lost.
final class ExpiredVolumes: Sendable {
    /// How long heartbeats report a deleted volume as expired, in seconds.
    private static let reportedSeconds: UInt64 = 3600

    private let store: VolumeStore
    private let directories: Directories
    private let logger: Logger
    private let feed: ChangeFeed
    private let deletions = Mutex(Deadlines())
    /// When each volume was deleted, in Unix seconds.
    private let deletedAt = Mutex<[VolumeID: UInt64]>([:])

    init(store: VolumeStore, directories: Directories, logger: Logger) {
        self.store = store
        self.directories = directories
        self.logger = logger
        feed = store.makeChangeFeed()
    }

    /// Returns the volumes deleted within the last ``reportedSeconds``, for heartbeats to
    /// report as expired.
    func recentlyDeleted(now: UInt64) -> [VolumeID] {
        deletedAt.withLock { times in
            times = times.filter { now < $0.value + Self.reportedSeconds }
            return Array(times.keys)
        }
    }

    /// Deletes the volumes whose TTL and grace period have both passed.
    func deleteDue(now: TrustedTime) async {
        // Steps of the clock only postpone a deletion, and may be revoked, so deadlines omit them.
        let plain = TrustedTime(seconds: now.seconds)
        let due = deletions.withLock { deletions in
            for id in feed.take() {
                deletions.set(
                    id, to: store.volume(id).flatMap { $0.expiry(by: $0.info) }?.deletionTime(plain)
                )
            }
            return deletions.due(at: now.seconds)
        }
        for id in due {
            guard let open = store.volume(id) else { continue }
            let volume = open.info
            let queues = directories[open]
            guard open.expiry(by: volume)?.isDeletable(now) == true, queues.stall == nil else {
                continue
            }
            await unlessStalled([queues]) {
                await self.deleteExpired(volume, on: queues.admin, now: now.seconds)
            }
        }
    }

    private func deleteExpired(_ volume: VolumeInfo, on pool: WorkerPool, now: UInt64) async {
        logger.info(
            """
            volume \(volume.id): last written at \(volume.modifiedAtSecond), TTL \
            \(volume.ttl) has expired: deleting it
            """)
        do {
            let store = store
            try await pool.run {
                // Keep the volume if it was written to since the expiry check, because a write
                // restarts the TTL.
                let isStopped = try store.volume(volume.id)?.stop(unlessWrittenSince: volume)
                guard isStopped == true else { return }
                // Record the deletion first, so that no heartbeat shows the volume as lost.
                self.deletedAt.withLock { $0[volume.id] = now }
                try store.delete(volume.id)
            }
        } catch {
            logger.error("volume \(volume.id): cannot delete the expired volume: \(error)")
        }
    }
}
