/// A sendable handle to a value that is confined to an event loop.
package struct OnLoop<Value>: @unchecked Sendable {
    // `@unchecked`: the value is accessed only on the loop's thread.
    package let loop: Loop
    private let value: Value

    package init(_ value: Value, on loop: Loop) {
        self.value = value
        self.loop = loop
    }

    /// The value; traps unless accessed on the loop.
    package var here: Value {
        loop.preconditionCurrent()
        return value
    }

    /// Schedules `work` on the loop, in submission order.
    package func run(_ work: @escaping @Sendable (Value) -> Void) { loop.execute { work(value) } }
}
