import Needles
import Platform
import Shards
import Locks

/// Periodically reads and verifies all stored data, with one ``Scrubber`` per data directory.
final class BackgroundScrub: Sendable {
    let pool: WorkerPool
    private let store: VolumeStore
    private let scrubbers: [Scrubber]
    private let tasks: [Task<Void, Never>]
    private let shardTasks: [Task<Void, Never>]

    init(_ store: VolumeStore, shards: ShardHost, directories: Int, periodSeconds: UInt64) {
        // A disk that hangs blocks two threads: one for its volumes and one for its shards.
        let pool = WorkerPool(
            name: "scrub", upTo: 2 * directories)
        self.store = store
        self.pool = pool
        scrubbers = (0..<directories).map { _ in Scrubber(periodSeconds: periodSeconds) }
        shardTasks = (0..<directories).map { number in
            Task {
                while let pause = try? await pool.run({ shards.scrub(directory: number) }) {
                    guard (try? await Task.sleep(for: pause)) != nil else { return }
                }
            }
        }
        tasks = scrubbers.enumerated().map { number, scrubber in
            Task {
                let feed = store.makeChangeFeed(directory: number)
                while !Task.isCancelled {
                    let step = { @Sendable in
                        scrubber.step(changed: store.volumes(feed.take(), inDirectory: number)) {
                            store.volumes(inDirectory: number)
                        }
                    }
                    guard let pause = try? await pool.run(step) else { return }
                    if pause > .zero { try? await Task.sleep(for: pause) }
                }
            }
        }
    }

    /// The number of bytes scrubbed since the server started.
    var bytesRead: UInt64 { scrubbers.reduce(0) { $0 + $1.bytesRead } }

    /// Stops the scrubbers, and waits until their progress is saved.
    func stop() async {
        for scrubber in scrubbers { scrubber.interrupt() }
        for task in tasks + shardTasks { task.cancel() }
        await withDiscardingTaskGroup { group in
            for (number, scrubber) in scrubbers.enumerated() {
                group.addTask { [self] in
                    await tasks[number].value
                    try? await pool.run { [store] in
                        scrubber.finish(store.volumes(inDirectory: number))
                    }
                }
            }
        }
    }
}

extension VolumeService {
    package var knownDamage: KnownDamage { KnownDamage(service: self) }

    /// The bytes that the background scrub has read since startup.
    package var scrubbedBytes: UInt64 { state.withLock { $0.scrub }?.bytesRead ?? 0 }

    /// Returns `false` if another `ScrubVolume` call is running.
    package func beginRequestedScrub() -> Bool {
        !state.withLock { exchange(&$0.isScrubbing, with: true) }
    }

    package func endRequestedScrub() { state.withLock { $0.isScrubbing = false } }

    /// Starts the scrub, unless it is disabled.
    func beginScrub() {
        guard configuration.scrubPeriodSeconds > 0 else { return }
        let scrub = BackgroundScrub(
            store, shards: shards.host, directories: configuration.store.directories.count,
            periodSeconds: UInt64(configuration.scrubPeriodSeconds))
        state.withLock { $0.scrub = scrub }
    }
}
