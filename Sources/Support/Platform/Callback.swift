import Locks

/// A closure that any thread may set, replace or call.
///
/// A closure must not be the value of a `Mutex` itself: every `withLock` would wrap it in two more
/// thunks, until a call overflows the stack.
package final class Callback<Input, Output>: Sendable {
    private struct Stored {
        let body: @Sendable (Input) -> Output
    }

    private let stored = Mutex<Stored?>(nil)

    package init() {}

    /// Whether a closure is set.
    package var isSet: Bool { stored.withLock { $0 != nil } }

    /// Replaces or removes the closure.
    package func set(_ body: (@Sendable (Input) -> Output)?) {
        let new = body.map(Stored.init)
        stored.withLock { $0 = new }
    }

    /// Replaces or removes a closure without parameters.
    package func set(_ body: (@Sendable () -> Output)?) where Input == Void {
        let new = body.map { body in Stored { _ in body() } }
        stored.withLock { $0 = new }
    }

    /// Calls the closure outside the lock, or returns `nil` if none is set.
    @discardableResult
    package func callAsFunction(_ input: Input = ()) -> Output? {
        stored.withLock { $0 }?.body(input)
    }
}
