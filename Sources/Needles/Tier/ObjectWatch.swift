import Model
import Locks

/// What reads and listings have shown about one replica's objects, and when to check them again.
///
/// A file is called changed if the store has returned wrong bytes for it. Such files are kept here
/// and not in the ``DamageList``: the next answer may be right, and a repair or a reconciliation
/// must not give up the file meanwhile.
final class ObjectWatch: Sendable {
    /// The time between two checks without a fault, and after a failed listing or read.
    private static let usualInterval = Duration.seconds(86_400),
        retryInterval = Duration.seconds(10)
    /// The time between two checks of the volume that serves as its server's probe.
    private static let probeInterval = Duration.seconds(300)
    /// The most changed files that are remembered.
    private static let changedLimit = 64

    private struct State {
        /// The fault that the last listing of the objects has shown.
        var listing: ObjectFault? = .unchecked
        /// The last read that failed, until a read at the same offset succeeds.
        var failedRead: (offset: UInt64, fault: ObjectFault)?
        var changed: Set<NeedleKey> = []
        /// The fault that ``takeNews()`` has last returned.
        var announced: ObjectFault? = .unchecked
        var checkedAt: Duration?
        var checkedBucket: String?
        var isChecking = false
        /// The pause between two downloads of a changed file grows, because they cost money.
        var pause = ObjectWatch.retryInterval
    }

    private let folder: ObjectFolder
    private let state = Mutex(State())

    init(_ folder: ObjectFolder) { self.folder = folder }

    var fault: ObjectFault? { state.withLock { fault(in: $0) } }
    var failedOffset: UInt64? { state.withLock { $0.failedRead?.offset } }
    var changedKeys: [NeedleKey] { state.withLock { $0.changed.sorted() } }

    func hasChanged(_ key: NeedleKey) -> Bool { state.withLock { $0.changed.contains(key) } }

    /// Returns the worst fault: a loss, else an unreachable store, else a pending check.
    private func fault(in state: State) -> ObjectFault? {
        let all = [
            state.listing, state.failedRead?.fault,
            state.changed.min().map { .lost(change(of: $0)) },
        ].compactMap(\.self)
        return all.first(where: \.isLoss) ?? all.first { $0 != .unchecked } ?? all.first
    }

    /// Returns the message for a file whose bytes in the store are wrong.
    func change(of key: NeedleKey) -> String {
        "an object in \(folder.prefix) has changed, in needle \(hex(key))"
    }

    /// Records the result of a listing; `nil` is a success.
    func noteListing(_ error: BaseError?) {
        state.withLock { $0.listing = error.map(ObjectFault.init) }
    }

    /// Records the result of a read; `nil` is a success.
    func noteRead(at offset: UInt64, _ error: BaseError?) {
        state.withLock { state in
            if error != nil || state.failedRead?.offset == offset {
                state.failedRead = error.map { (offset, ObjectFault($0)) }
            }
        }
    }

    /// Records whether the store has returned the right bytes for a file.
    func note(_ key: NeedleKey, isIntact: Bool) {
        state.withLock { state in
            if isIntact {
                if state.changed.remove(key) != nil { state.pause = Self.retryInterval }
            } else if state.changed.count < Self.changedLimit {
                state.changed.insert(key)
            }
        }
    }

    /// Returns the old and the new ``fault`` if it has changed since the last call.
    func takeNews() -> (old: ObjectFault?, new: ObjectFault?)? {
        state.withLock { state in
            let fault = fault(in: state)
            let old = exchange(&state.announced, with: fault)
            return old == fault ? nil : (old, fault)
        }
    }

    /// Returns whether a check is due.
    ///
    /// If so, the caller must run it and call ``endCheck()``; no other check begins until then.
    func beginCheck(now: Duration, bucket: String?, isProbe: Bool) -> Bool {
        let usual = isProbe ? Self.probeInterval : Self.usualInterval
        return state.withLock { state in
            let isFailing = state.listing != nil || state.failedRead != nil
            let interval =
                isFailing
                ? Self.retryInterval : state.changed.isEmpty ? usual : state.pause
            if state.checkedBucket != bucket {
                state.checkedAt = nil
                state.checkedBucket = bucket
            }
            guard !state.isChecking, state.checkedAt.map({ now - $0 >= interval }) ?? true else {
                return false
            }
            if !isFailing, !state.changed.isEmpty {
                state.pause = min(Self.usualInterval, state.pause * 2)
            }
            state.checkedAt = now
            state.isChecking = true
            return true
        }
    }

    func endCheck() { state.withLock { $0.isChecking = false } }
}

extension ObjectFault {
    fileprivate init(_ error: BaseError) {
        if case .unreachable(let text) = error {
            self = .unreachable(text)
        } else {
            self = .lost(error.description)
        }
    }
}
