import Allocation
import Locks
import Log

/// The time after a loss of the masters in which servers with unknown buckets may still return.
///
/// New masters cannot know which servers there were, so they wait for the repair delay. A note
/// passes the wait on to the next leader, which counts from the start, and so needs no wall clock.
package struct LostMasters {
    /// The wait of a cluster that never repairs by itself.
    private static let defaultSeconds = 15 * 60
    private static let interval = Duration.milliseconds(200)

    private let core: MasterCore

    package init(core: MasterCore) { self.core = core }

    package var awaitsServers: Bool {
        core.shared.withLock { $0.leader?.hasLostCatalog == true } || isStored
    }

    private var isStored: Bool { !core.consensus.state[.lostMasters].isEmpty }

    /// Begins the wait; call it before the leader can answer from the new catalog.
    func begin() {
        core.shared.withLock { $0.leader?.hasLostCatalog = true }
        core.masters.raftStatusChanged.notifyAll()
    }

    /// Stores and ends each wait, until the end of the term cancels the task.
    func watch(_ term: LeaderTerm) async {
        while !Task.isCancelled {
            guard awaitsServers else {
                await core.masters.raftStatusChanged.wait(within: nil) { awaitsServers }
                continue
            }
            let delay = core.configuration.repairAfterSeconds
            let seconds = delay > 0 ? delay : Self.defaultSeconds
            let end = ContinuousClock.now + .seconds(seconds)
            core.logger.notice(
                "after the loss of the masters, unknown buckets give 503 while servers may return",
                metadata: ["seconds": "\(seconds)"])
            while !isStored, .now < end, !Task.isCancelled {
                if core.consensus.state.format > .positional {
                    try? await core.changeNote(.lostMasters) { _ in [1] }
                }
                try? await Task.sleep(for: Self.interval)
            }
            guard (try? await Task.sleep(until: end)) != nil else { return }
            while isStored, !Task.isCancelled {
                try? await core.changeNote(.lostMasters) { _ in [] }
                try? await Task.sleep(for: Self.interval)
            }
            core.shared.withLock {
                if $0.leader?.term == term { $0.leader?.hasLostCatalog = false }
            }
        }
    }
}
