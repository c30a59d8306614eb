import Model
import Locks

/// What reads and checks have shown about one replica's objects.
///
/// A file is called changed if the store has returned wrong bytes for it. Such files are kept here
/// and not in the ``DamageList``: the next answer may be right, and a repair or a reconciliation
/// must not give up the file meanwhile.
final class TierWatch: Sendable {
    /// The most changed files that are remembered.
    private static let changedLimit = 64

    private struct State {
        /// The fault that the last check has found.
        var checked: TierFault? = .unchecked
        /// The last read that failed, until a read at the same offset succeeds.
        var failedRead: (offset: UInt64, fault: TierFault)?
        var changed: Set<NeedleKey> = []
        /// The fault that ``takeNews()`` has last returned.
        var announced: TierFault? = .unchecked
        var schedule = CheckSchedule()
    }

    private let folder: TierFolder
    private let state = Mutex(State())

    init(_ folder: TierFolder) { self.folder = folder }

    var fault: TierFault? { state.withLock { fault(in: $0) } }
    var failedOffset: UInt64? { state.withLock { $0.failedRead?.offset } }
    var changedKeys: [NeedleKey] { state.withLock { $0.changed.sorted() } }

    func hasChanged(_ key: NeedleKey) -> Bool { state.withLock { $0.changed.contains(key) } }

    /// Returns the worst fault: a loss, else an unreachable store, else a pending check.
    private func fault(in state: State) -> TierFault? {
        let all = [
            state.checked, state.failedRead?.fault,
            state.changed.min().map { .lost(change(of: $0)) },
        ].compactMap(\.self)
        return all.first(where: \.isLoss) ?? all.first { $0 != .unchecked } ?? all.first
    }

    /// Returns the message for a file whose bytes in the store are wrong.
    func change(of key: NeedleKey) -> String {
        "an object in \(folder.prefix) has changed, in needle \(hex(key))"
    }

    /// Records the result of a check; `nil` is a success.
    func noteCheck(_ error: BaseError?) {
        state.withLock { $0.checked = error.map(TierFault.init) }
    }

    /// Records the result of a read; `nil` is a success.
    func noteRead(at offset: UInt64, _ error: BaseError?) {
        state.withLock { state in
            if error != nil || state.failedRead?.offset == offset {
                state.failedRead = error.map { (offset, TierFault($0)) }
            }
        }
    }

    /// Has every check read at `offset` until that succeeds, unless a read has failed elsewhere.
    func suspect(_ offset: UInt64) {
        state.withLock { $0.failedRead = $0.failedRead ?? (offset, .unchecked) }
    }

    /// Records whether the store has returned the right bytes for a file.
    func note(_ key: NeedleKey, isIntact: Bool) {
        state.withLock { state in
            if isIntact {
                state.changed.remove(key)
            } else if state.changed.count < Self.changedLimit {
                state.changed.insert(key)
            }
        }
    }

    /// Returns the old and the new ``fault`` if it has changed since the last call.
    func takeNews() -> (old: TierFault?, new: TierFault?)? {
        state.withLock { state in
            let fault = fault(in: state)
            let old = exchange(&state.announced, with: fault)
            return old == fault ? nil : (old, fault)
        }
    }

    /// Returns whether a check is due.
    ///
    /// If so, the caller must run it and call ``endCheck()``; no other check begins until then.
    func beginCheck(_ tick: CheckSchedule.Tick, hasWarning: Bool, usual: Duration) -> Bool {
        state.withLock { state in
            var condition = CheckSchedule.Condition.sound
            if hasWarning { condition = .warned }
            if !state.changed.isEmpty { condition = .changed }
            if state.checked != nil || state.failedRead != nil { condition = .failing }
            return state.schedule.begin(tick, condition, usual: usual)
        }
    }

    func endCheck() { state.withLock { $0.schedule.end() } }
}

extension TierFault {
    fileprivate init(_ error: BaseError) {
        if case .unreachable(let text) = error {
            self = .unreachable(text)
        } else {
            self = .lost(error.description)
        }
    }
}
