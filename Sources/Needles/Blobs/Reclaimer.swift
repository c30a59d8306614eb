import Log
import Model
import Platform

/// The thread that compacts a ``BlobStore`` when that is worthwhile, and stores its keys when it is idle.
final class Reclaimer: Sendable {
    private static let pause = Duration.seconds(1)
    /// The number of pauses after which recent keys are stored, and a failed compaction is tried again.
    private static let longPause = 30
    /// The garbage below which a compaction's syncs would cost more than it gains.
    private static let leastBytes: UInt64 = 1 << 20

    private let thread = WorkerPool(name: "reclaim", count: 1)
    private let stopping = Platform.Semaphore()

    init(_ blobs: BlobVolume, compacts: Bool) {
        thread.submit { [stopping] in
            var nextAttempt = 0
            for round in 1... {
                guard !stopping.wait(Self.pause) else { return }
                if round.isMultiple(of: Self.longPause) { blobs.keys.storeOrLog() }
                guard compacts, round >= nextAttempt, Self.isDue(blobs.volume) else { continue }
                do throws(NeedleError) {
                    try blobs.compact()
                } catch {
                    guard !blobs.volume.committer.isClosed else { return }
                    blobs.volume.environment.logger.warning(
                        "no space was reclaimed: \(BlobError(error))")
                }
                // The rest between two compactions is short only if the first has removed its cause.
                if Self.isDue(blobs.volume) { nextAttempt = round + Self.longPause }
            }
        }
    }

    private static func isDue(_ volume: Volume) -> Bool {
        let info = volume.info
        guard info.deletedByteCount >= leastBytes else { return false }
        let space = try? volume.environment.disk.space(at: volume.paths.directory)
        return isDue(
            garbage: info.deletedByteCount, size: info.size, free: space?.available ?? .max)
    }

    /// Returns whether a third of a file is garbage, or a tenth while the room for a copy is running out.
    static func isDue(garbage: UInt64, size: UInt64, free: UInt64) -> Bool {
        garbage >= size / (free / 2 < size ? 10 : 3)
    }

    /// Waits for the thread to end; the caller has closed the store, which stops a compaction.
    func stop() {
        stopping.signal()
        thread.shutdown()
    }
}
