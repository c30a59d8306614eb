import CPosix

/// Several values with a lock each, so that unrelated requests rarely meet at one.
public struct Striped<Value: Sendable>: Sendable {
    @usableFromInline final class Stripe: Sendable {
        @usableFromInline let value: Mutex<Value>
        /// The padding keeps two locks out of one cache line.
        private let padding = SIMD8<UInt64>()

        init(_ value: Value) { self.value = Mutex(value) }
    }

    /// The number of stripes, which is a power of two.
    @inlinable public static var count: Int { 32 }

    @usableFromInline let stripes: ContiguousArray<Stripe>

    /// Gives every stripe a copy of `value`.
    public init(_ value: Value) {
        stripes = ContiguousArray((0..<Self.count).map { _ in Stripe(value) })
    }

    /// Calls `body` with exclusive access to the stripe that the lowest bits of `number` select.
    @inlinable @inline(__always)
    public func withLock<Result: Sendable>(
        for number: some BinaryInteger, _ body: (inout Value) -> Result
    ) -> Result {
        stripes[Int(truncatingIfNeeded: number) & (Self.count - 1)].value.withLock { body(&$0) }
    }

    /// Calls `body` with the stripe of the caller's processor, for a value of which all have a copy.
    @inlinable @inline(__always)
    public func withLocalLock<Result: Sendable>(_ body: (inout Value) -> Result) -> Result {
        withLock(for: Self.processor, body)
    }

    @usableFromInline static var processor: CInt { weed_current_processor() }

    /// Calls `body` for one stripe after the other.
    public func withEachLock(_ body: (inout Value) -> Void) {
        for stripe in stripes { stripe.value.withLock { body(&$0) } }
    }
}
