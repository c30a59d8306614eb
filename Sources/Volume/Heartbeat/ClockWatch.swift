import Log
import Model
import Needles
import Platform
package import ReplicaControl
import Locks

/// Connects the store's ``TrustedClock`` to the leader, the data directories and the log.
package final class ClockWatch: Sendable {
    private struct State {
        /// The leader's wall time minus this machine's monotonic time, as last compared.
        var leaderOffset: Int64?
        var isLeaderElsewhere = false
        var hasAsked = false
        /// What each directory's file holds, by path.
        var saved: [String: ClockTrust.Memory] = [:]
        var isHolding = false
    }

    /// The seconds to which heartbeats round the witnessed time, so that they seldom change.
    private static let reportedStep: Int64 = 86400

    private let store: VolumeStore
    private let directories: Directories
    private let disk: any Disk
    private let source: (any TimeSource)?
    private let logger: Logger
    private let state = Mutex(State())

    init(
        store: VolumeStore, directories: Directories, disk: any Disk, source: (any TimeSource)?,
        logger: Logger
    ) {
        self.store = store
        self.directories = directories
        self.disk = disk
        self.source = source
        self.logger = logger
    }

    /// Continues from the state of the previous process; must precede any use of the clock.
    static func resume(_ store: VolumeStore, on disk: any Disk) {
        let newest = store.volumes.map(\.lastAppend).max()
        ClockFile.resume(
            store.clock, from: store.writableDirectories, on: disk,
            newest: store.openingVolumes.isEmpty ? newest : newest ?? 0)
    }

    /// What heartbeats, status and metrics say about the clock.
    package var status: ClockStatus {
        let trust = store.clock.state
        let (leader, isElsewhere) = state.withLock { ($0.leaderOffset, $0.isLeaderElsewhere) }
        let lead = leader.map { trust.reading.wall - trust.reading.monotonic - $0 } ?? 0
        var status = ClockStatus()
        status.lead = abs(lead) > ClockTrust.tolerance ? lead : 0
        status.jump = trust.jump
        status.isIndependent = trust.doubt == 0 && (isElsewhere || trust.isConfirmed)
        status.uncounted = trust.uncounted
        status.witnessed = trust.witnessed.rounded(to: Self.reportedStep).numbers
        return status
    }

    /// Returns `true` once, for the caller that should compare the clocks as soon as it can.
    func claimFirstComparison() -> Bool { state.withLock { !exchange(&$0.hasAsked, with: true) } }

    /// Compares the clock with the leader's.
    func compare() async {
        let asked = TrustedClock.system().monotonic
        guard let stated = await source?.leaderTime() else { return }
        let own = TrustedClock.bootID
        let isElsewhere = stated.bootID != 0 && own != 0 && stated.bootID != own
        let trust = store.clock.update { trust in
            // An answer that was delayed, as by a pause of this process, says nothing about now.
            guard trust.reading.monotonic - asked < ClockTrust.tolerance else { return }
            trust.hear([
                .init(
                    lead: stated.trusted - trust.reading.wall, isIndependent: isElsewhere,
                    witnessed: WitnessedTime(numbers: stated.witnessed))
            ])
        }
        guard trust.reading.monotonic - asked < ClockTrust.tolerance else { return }
        state.withLock {
            $0.leaderOffset = stated.wall - trust.reading.monotonic
            $0.isLeaderElsewhere = isElsewhere
        }
    }

    /// Logs and saves the changes since the last call.
    func record() async {
        let trust = store.clock.state
        let status = status
        let isHolding = status.jump > 0 || status.lead > 0
        if state.withLock({ exchange(&$0.isHolding, with: isHolding) }) != isHolding {
            if isHolding {
                logger.warning(
                    "the clock is \(Quantity.time(max(status.jump, status.lead))) ahead of the "
                        + "trusted time, so expired files are kept; see `weed cluster status`")
            } else {
                logger.notice("the clock is trusted again")
            }
        }
        let memory = trust.memory
        for (number, queues) in directories.all.enumerated()
        where queues.stall == nil && store.isInService(number) {
            let path = queues.path
            guard state.withLock({ $0.saved[path]?.differs(from: memory) }) != false else {
                continue
            }
            await unlessStalled([queues]) { [self] in
                do {
                    try await queues.disk.run { [self] in
                        // Even this question blocks on a stalled disk, so its own thread asks it.
                        guard !disk.isReadOnly(at: path) else { return }
                        try ClockFile.write(memory, in: path, on: disk)
                        state.withLock { $0.saved[path] = memory }
                    }
                } catch {
                    // The next call tries again, and the disk's own problem is reported elsewhere.
                    logger.debug("cannot save the state of the clock in \(path): \(error)")
                }
            }
        }
    }
}
