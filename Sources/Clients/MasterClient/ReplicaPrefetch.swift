import RPC
import Model
import ReplicaControl
import Locks

/// Caches the IP addresses of the servers that have the other replicas of this server's volumes.
///
/// It looks the volumes up at the master and passes the host names to ``NamePrefetch``, so that
/// replication can connect during a DNS outage.
final class ReplicaPrefetch: Sendable {
    /// Returns the addresses of each volume's replicas, or `nil` if the lookup fails.
    typealias Lookup = @Sendable ([VolumeID]) async -> [VolumeID: [String]]?

    private struct State {
        var schedule = LookupSchedule()
        var task: Task<Void, Never>?
        var isStopped = false
    }

    private let state = Mutex(State())

    /// Notes the replicas of a heartbeat and looks up those that are due, in the background.
    func update(_ replicas: ReplicaTable, locations: @escaping Lookup) {
        state.withLock { state in
            state.schedule.update(replicas, now: .now)
            guard state.task == nil, !state.isStopped, state.schedule.hasDue(now: .now) else {
                return
            }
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
        while (try? await Task.sleep(for: LookupSchedule.pause)) != nil {
            let due = takeDue()
            if due.isEmpty { return }
            let found = await locations(due) ?? [:]
            for address in Set(found.values.joined()) {
                NamePrefetch.shared.add(address, refresh: false)
            }
            state.withLock { state in
                for id in due { state.schedule.finish(id, found: found[id]?.count ?? 0, now: .now) }
            }
        }
    }

    /// Returns the next batch of volumes to look up; if it is empty, the task must exit.
    private func takeDue() -> [VolumeID] {
        state.withLock { state in
            let due = state.schedule.takeDue(now: .now)
            if due.isEmpty { state.task = nil }
            return due
        }
    }
}
