internal import Model
internal import Synchronization

/// Caches the IP addresses of the servers that have the other replicas of this server's volumes.
///
/// It looks the volumes up at the master and passes the host names to ``NamePrefetch``, so that
/// replication can connect during a DNS outage.
final class ReplicaPrefetch: Sendable {
    /// Returns the addresses of each volume's replicas, or `nil` if the lookup fails.
    typealias Lookup = @Sendable ([VolumeID]) async -> [VolumeID: [String]]?

    /// The maximum number of volumes in one lookup.
    private static let batchLimit = 256
    /// The delay before each batch, which lets the other replicas of a new volume register.
    private static let pause = Duration.milliseconds(500)
    /// A volume is looked up again after this time, because its other replicas may move.
    private static let refresh = Duration.seconds(600)

    private struct Entry {
        var copies: Int
        var dueAt: ContinuousClock.Instant
        /// The retry delay, which doubles while the master returns too few replicas.
        var retry = ReplicaPrefetch.pause
    }

    private struct State {
        var volumes: [VolumeID: Entry] = [:]
        var task: Task<Void, Never>?
        var isStopped = false
    }

    private let state = Mutex(State())

    /// Notes the volumes of a heartbeat and looks up those that are due, in the background.
    func update(
        _ volumes: [VolumeInfo], locations: @escaping Lookup
    ) {
        let now = ContinuousClock.now
        state.withLock { state in
            var current: [VolumeID: Entry] = [:]
            for volume in volumes where volume.replication.copies > 1 {
                current[volume.id] =
                    state.volumes[volume.id] ?? Entry(copies: volume.replication.copies, dueAt: now)
            }
            state.volumes = current
            guard state.task == nil, !state.isStopped,
                current.values.contains(where: { $0.dueAt <= now })
            else { return }
            state.task = Task { await self.run(locations) }
        }
    }

    /// Stops the lookups permanently.
    func stop() {
        let task = state.withLock { state in
            state.isStopped = true
            return state.task
        }
        task?.cancel()
    }

    private func run(_ locations: Lookup) async {
        while (try? await Task.sleep(for: ReplicaPrefetch.pause)) != nil {
            let due = takeDue()
            if due.isEmpty { return }
            let found = await locations(due) ?? [:]
            for address in Set(found.values.joined()) {
                NamePrefetch.shared.add(address, refresh: false)
            }
            for volume in due { schedule(volume, found: found[volume]?.count ?? 0) }
        }
    }

    /// Returns the next batch of volumes to look up; if it is empty, the task must exit.
    private func takeDue() -> [VolumeID] {
        let now = ContinuousClock.now
        return state.withLock { state in
            let due = state.volumes.filter { $0.value.dueAt <= now }.keys
            if due.isEmpty { state.task = nil }
            return Array(due.prefix(ReplicaPrefetch.batchLimit))
        }
    }

    private func schedule(_ volume: VolumeID, found: Int) {
        state.withLock { state in
            guard var entry = state.volumes[volume] else { return }
            let isComplete = found >= entry.copies
            entry.dueAt = .now + (isComplete ? ReplicaPrefetch.refresh : entry.retry)
            entry.retry =
                isComplete ? ReplicaPrefetch.pause : min(entry.retry * 2, ReplicaPrefetch.refresh)
            state.volumes[volume] = entry
        }
    }
}
