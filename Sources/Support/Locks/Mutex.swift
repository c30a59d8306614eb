import CPosix
// The re-export makes this module's `Mutex` hide the standard one, and provides `Atomic`.
@_exported public import Synchronization

/// A value behind an ordinary lock, with the interface of the standard library's `Mutex`.
///
/// On Linux, the standard one hands the lock to a sleeping waiter. Once a queue has formed, every
/// caller therefore sleeps. This lock goes to whichever thread asks first. It is not recursive.
@frozen
public struct Mutex<Value: ~Copyable>: ~Copyable, @unchecked Sendable {
    // `@unchecked`: `value` is touched only with `word` held.

    @usableFromInline let word: LockWord
    @usableFromInline let value: _Cell<Value>

    /// Creates an unlocked mutex.
    @_transparent
    public init(_ initialValue: consuming sending Value) {
        word = LockWord()
        value = _Cell(initialValue)
    }

    /// Calls `body` with exclusive access to the value.
    @_transparent
    public borrowing func withLock<Result: ~Copyable, Failure: Error>(
        _ body: (inout sending Value) throws(Failure) -> sending Result
    ) throws(Failure) -> sending Result {
        word.lock()
        defer { word.unlock() }
        return try unsafe body(&value._address.pointee)
    }
}

/// A futex whose state is 0 if it is free, 1 if it is held, and 2 if threads may be asleep on it.
@frozen @usableFromInline
struct LockWord: ~Copyable {
    /// Most holders leave within this many polls, which take less time than a sleep.
    private static let pollLimit = 100

    @usableFromInline let state: Atomic<UInt32>

    @inlinable init() { state = Atomic(0) }

    @inlinable func tryLock() -> Bool {
        state.compareExchange(expected: 0, desired: 1, ordering: .acquiring).exchanged
    }

    @inlinable func lock() { if !tryLock() { wait() } }

    @inlinable func unlock() { if state.exchange(0, ordering: .releasing) == 2 { wake() } }

    @usableFromInline func wait() {
        for _ in 0..<Self.pollLimit {
            if state.load(ordering: .relaxed) == 0, tryLock() { return }
            weed_pause()
        }
        while state.exchange(2, ordering: .acquiring) != 0 {
            unsafe withUnsafePointer(to: state) { unsafe weed_futex_wait($0, 2) }
        }
    }

    @usableFromInline func wake() {
        unsafe withUnsafePointer(to: state) { unsafe weed_futex_wake($0) }
    }
}
