import Model
import Synchronization

/// What the reads and listings of one replica have shown of its objects, and when to look again.
///
/// Wrong bytes from the store are kept here and not in the ``DamageList``. The next answer may be
/// right, and a repair or a reconciliation must not give up a file meanwhile.
final class ObjectWatch: Sendable {
    private static let usualInterval = Duration.seconds(86_400),
        retryInterval = Duration.seconds(10)
    private static let probeInterval = Duration.seconds(300)
    private static let changedLimit = 64

    private struct State {
        var listing: ObjectFault? = .unchecked
        var failedRead: (offset: UInt64, fault: ObjectFault)?
        var changed: Set<NeedleKey> = []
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

    private func fault(in state: State) -> ObjectFault? {
        let all = [
            state.listing, state.failedRead?.fault,
            state.changed.min().map { .lost(change(of: $0)) },
        ].compactMap(\.self)
        return all.first(where: \.isLoss) ?? all.first { $0 != .unchecked } ?? all.first
    }

    func change(of key: NeedleKey) -> String {
        "an object in \(folder.prefix) has changed, in needle \(hex(key))"
    }

    func noteListing(_ error: BaseError?) {
        state.withLock { $0.listing = error.map(ObjectFault.init) }
    }

    func noteRead(at offset: UInt64, _ error: BaseError?) {
        state.withLock { state in
            if error != nil || state.failedRead?.offset == offset {
                state.failedRead = error.map { (offset, ObjectFault($0)) }
            }
        }
    }

    func note(_ key: NeedleKey, isIntact: Bool) {
        state.withLock { state in
            if isIntact {
                if state.changed.remove(key) != nil { state.pause = Self.retryInterval }
            } else if state.changed.count < Self.changedLimit {
                state.changed.insert(key)
            }
        }
    }

    /// Returns ``fault`` as of the last call and now, if they differ.
    func takeNews() -> (old: ObjectFault?, new: ObjectFault?)? {
        state.withLock { state in
            let fault = fault(in: state)
            let old = exchange(&state.announced, with: fault)
            return old == fault ? nil : (old, fault)
        }
    }

    /// Returns whether a check is due; if so, no other is until ``endCheck()``.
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
