import Log
import Model
import Needles
import Platform
import Synchronization

/// When a volume with a time to live is over.
///
/// Times are unix seconds.
enum Expiry {
    /// The longest time between a volume's end and its deletion, seconds.
    static let longestDelay: UInt64 = 600
    /// How long after its deletion a volume is still reported as expired, seconds.
    static let reportedSeconds: UInt64 = 3600

    /// Now, unix seconds.
    static func now() -> UInt64 { WallClock.seconds }

    /// Whether the last write is older than the volume's time to live.
    ///
    /// An empty volume is never over.
    static func isOver(_ volume: VolumeInfo, now: UInt64) -> Bool {
        guard let end = end(of: volume) else { return false }
        return now > end
    }

    /// Whether it has been over for a tenth of its time to live, or ten minutes: nobody reads it
    /// any more.
    static func isDeletable(_ volume: VolumeInfo, now: UInt64) -> Bool {
        guard let end = end(of: volume) else { return false }
        return now > end + min(volume.ttl.seconds / 10, longestDelay)
    }

    private static func end(of volume: VolumeInfo) -> UInt64? {
        let superBlockBytes: UInt64 = 8
        guard !volume.ttl.isNone, volume.size > superBlockBytes, volume.modifiedAtSecond > 0 else {
            return nil
        }
        return UInt64(volume.modifiedAtSecond) + volume.ttl.seconds
    }
}

extension VolumeService {
    /// The volumes that were deleted lately because they had expired.
    func deletedAsExpired(now: UInt64) -> [VolumeID] {
        state.withLock { state in
            state.expired = state.expired.filter { now < $0.value + Expiry.reportedSeconds }
            return Array(state.expired.keys)
        }
    }

    /// Deletes the volumes whose time to live was over long enough ago.
    func deleteExpiredVolumes(now: UInt64 = Expiry.now()) async {
        for open in store.volumes {
            let (volume, queues) = (open.info, directories[open])
            guard Expiry.isDeletable(volume, now: now), queues.stall == nil else { continue }
            await unlessStalled([queues]) {
                await self.deleteExpired(volume, on: queues.admin, now: now)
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
                // a file that came meanwhile was answered, and begins the time anew
                let isStopped = try store.volume(volume.id)?.stop(unlessWrittenSince: volume)
                guard isStopped == true else { return }
                // first, so that no report shows it as lost
                self.state.withLock { $0.expired[volume.id] = now }
                try store.delete(volume.id)
            }
        } catch {
            logger.error("volume \(volume.id): cannot delete the expired volume: \(error)")
        }
    }
}
