import Platform
import Locks

/// Decides whether a data directory has failed, which means that nothing in it can be read.
///
/// A failed read or write may concern only one sector or file, so it merely triggers a
/// ``ReadProbe``. The verdict changes once several probes in a row contradict it. A directory that
/// is full, read-only or slow has not failed.
final class DirectoryHealth: Sendable {
    /// A change of the verdict.
    enum Change: Equatable {
        case failed(DiskError)
        case recovered
    }

    /// The number of probes in a row, a second apart, that change the verdict.
    private static let probesToFail = 2
    private static let probesToRecover = 5

    private struct State {
        /// The number of ticks so far, which come once a second.
        var seconds: UInt64 = 0
        /// The probe that showed the failure and must succeed again; `nil` while the directory
        /// works.
        var failedProbe: ReadProbe?
        /// The number of probes in a row that contradict the verdict.
        var contradictions = 0
    }

    let writes = WriteProbe()
    private let isSuspected = Atomic(false)
    private let state = Mutex(State())

    var hasFailed: Bool { state.withLock { $0.failedProbe != nil } }

    /// Notes an I/O error, so that the next tick probes the disk.
    func suspect() { isSuspected.store(true, ordering: .relaxed) }

    /// Runs the probes if they are due, and returns how the verdict has changed, if it has.
    ///
    /// One thread calls this once a second, and it blocks. `probes` returns one probe for each disk
    /// that the directory needs. A disk without errors is probed every `period` seconds, or never
    /// if that is 0.
    func tick(period: Int, probes: () -> [ReadProbe]) -> Change? {
        // The probes block, so they run on a copy of the state, outside the lock.
        var own = state.withLock { $0 }
        defer { state.withLock { [own] in $0 = own } }
        own.seconds += 1
        if let probe = own.failedProbe {
            own.contradictions =
                probe.run(round: own.seconds) == .readable ? own.contradictions + 1 : 0
            guard own.contradictions == Self.probesToRecover else { return nil }
            own.failedProbe = nil
            own.contradictions = 0
            return .recovered
        }
        let wasSuspected = isSuspected.exchange(false, ordering: .relaxed)
        let isPeriodOver = period > 0 && own.seconds.isMultiple(of: UInt64(period))
        guard wasSuspected || own.contradictions > 0 || isPeriodOver else { return nil }
        for probe in probes() {
            guard case .unreadable(let error) = probe.run(round: own.seconds) else { continue }
            own.contradictions += 1
            guard own.contradictions == Self.probesToFail else { return nil }
            own.failedProbe = probe
            own.contradictions = 0
            return .failed(error)
        }
        own.contradictions = 0
        return nil
    }
}
