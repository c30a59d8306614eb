import Log
import Model
import Platform
import Locks

/// Runs the ``AgeCensus`` for the volumes of one directory that need it, one volume at a time.
final class CensusQueue: Sendable {
    private struct State {
        var waiting: [VolumeID: Volume] = [:]
        /// The volume that is being counted.
        var current: Volume?
    }

    private let state = Mutex(State())

    /// Queues those of `volumes` that have uncounted files.
    func add(_ volumes: [Volume]) {
        let uncounted = volumes.filter { $0.firstUncountedKey != nil }
        guard !uncounted.isEmpty else { return }
        let isIdle = state.withLock { state in
            for volume in uncounted where volume !== state.current {
                state.waiting[volume.id] = volume
            }
            guard state.current == nil else { return false }
            state.current = uncounted[0]
            return true
        }
        if isIdle { SystemThread.detach(name: "census") { self.drain() } }
    }

    /// Counts the queued volumes on the calling thread, until none is waiting.
    private func drain() {
        while case let round = takeWaiting(), !round.isEmpty {
            // Volumes with a TTL go first, because they certainly have expiring files. Then smaller
            // volumes go first, because they are soon done.
            let ranked = round.map { (volume: $0, info: $0.info) }.sorted {
                ($0.info.ttl.isNone ? 1 : 0, $0.info.size) < (
                    $1.info.ttl.isNone ? 1 : 0, $1.info.size
                )
            }
            for (volume, _) in ranked where !volume.committer.isClosed {
                state.withLock { $0.current = volume }
                do {
                    try AgeCensus(volume: volume).run()
                } catch {
                    // Requests report a failing disk, and the volume's next change queues it again.
                    volume.environment.logger.debug(
                        "volume \(volume.id): cannot count its expiring files: \(error)")
                }
            }
        }
    }

    /// Empties the queue and returns its volumes.
    ///
    /// If there are none, the queue becomes idle.
    private func takeWaiting() -> [Volume] {
        state.withLock { state in
            if state.waiting.isEmpty { state.current = nil }
            return Array(exchange(&state.waiting, with: [:]).values)
        }
    }
}
