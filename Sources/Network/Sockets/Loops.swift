import Platform
import Locks

/// A group of event loops, each with its own thread.
public final class Loops: Sendable {
    /// The loops of the group.
    public let all: [Loop]
    private let turn = Atomic<UInt>(0)
    private let threads: Mutex<[SystemThread.Handle]>

    /// Starts `count` loops whose threads are called `name`.
    public init(count: Int, name: String = "loop") {
        precondition(count > 0, "a server needs an event loop")
        let loops = (0..<count).map { _ in Loop(isManual: false) }
        all = loops
        threads = Mutex(
            loops.enumerated().map { index, loop in
                SystemThread.start(name: "\(name)-\(index)") { loop.run() }
            })
    }

    private init(manual loop: Loop) {
        all = [loop]
        threads = Mutex([])
    }

    /// A process-wide group for commands and tests, which is never shut down.
    public static let shared = Loops(count: 2, name: "shared-loop")

    /// Returns the next loop in round-robin order.
    public func next() -> Loop {
        guard all.count > 1 else { return all[0] }
        return all[Int(turn.wrappingAdd(1, ordering: .relaxed).oldValue % UInt(all.count))]
    }

    /// Stops the loops after they have run all submitted work.
    ///
    /// This does not close open connections, so close them first.
    public func shutdown() async {
        let ending = threads.withLock { threads in
            defer { threads = [] }
            return threads
        }
        guard !ending.isEmpty else { return }
        for loop in all { loop.stop() }
        await withCheckedContinuation { continuation in
            // Joining blocks, so it runs on a separate thread.
            SystemThread.offload(name: "loops-end") {
                for thread in ending { thread.join() }
                continuation.resume()
            }
        }
    }

    /// Returns one loop without a thread, whose iterations and clock are driven by a test.
    public static func manual() -> Loops { Loops(manual: Loop(isManual: true)) }
}

/// One value per event loop, each accessible only on its own loop.
public struct PerLoop<Value>: @unchecked Sendable {
    // `@unchecked`: the table is constant; each value is handed out on its own loop only.
    @usableFromInline let values: [ObjectIdentifier: Value]

    /// Makes a value for each loop.
    public init(_ loops: Loops, _ make: (Loop) -> Value) {
        values = Dictionary(
            uniqueKeysWithValues: loops.all.map { (ObjectIdentifier($0), make($0)) })
    }

    /// The value of the loop that the caller runs on.
    @inlinable
    public subscript(loop: Loop) -> Value {
        loop.preconditionCurrent()
        guard let value = values[ObjectIdentifier(loop)] else {
            preconditionFailure("the loop is none of those that the values were made for")
        }
        return value
    }
}
