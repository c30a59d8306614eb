import Foundation

/// A store under test, whose writes are durable on return and whose reads copy the value once.
///
/// The copy goes into a new array, except in a scan of a volume, which lends its own buffer.
protocol Engine: Sendable {
    static var name: String { get }
    /// The number of settings for reads, of which the fastest counts.
    static var tunings: Int { get }

    init(directory: String, valueSize: Int, keys: Keys, tuning: Int) async throws
    /// Stores the value under each key, as one batch.
    func put(_ value: [UInt8], at keys: Range<UInt64>) async throws
    /// Lets `writers` callers put one value after another, until `nextKey` returns `nil`.
    func put(_ value: [UInt8], writers: Int, nextKey: @escaping @Sendable () -> UInt64?)
        async throws
    func get(_ key: UInt64) async throws -> [UInt8]
    /// Reads all values in key order, and returns their total size.
    func scan() async throws -> Int
    /// Lists the string keys with a prefix in order, and returns their number.
    func countKeys(prefix: String) async throws -> Int
    func remove(_ keys: [UInt64]) async throws
    /// Returns the space of removed values to the file system; only ``close()`` may follow.
    func compact() async throws
    func close() async
}

/// An engine whose calls block, so that its concurrent writers are threads.
protocol BlockingEngine: Engine {
    func write(_ value: [UInt8], at keys: Range<UInt64>)
}

extension BlockingEngine {
    func put(_ value: [UInt8], at keys: Range<UInt64>) { write(value, at: keys) }

    func put(_ value: [UInt8], writers: Int, nextKey: @escaping @Sendable () -> UInt64?) {
        let running = DispatchGroup()
        for _ in 0..<writers {
            running.enter()
            Thread.detachNewThread {
                while let key = nextKey() { write(value, at: key..<key + 1) }
                running.leave()
            }
        }
        running.wait()
    }
}

/// Ends the run unless a step has succeeded, because its figures would mean nothing.
func require(_ condition: Bool, _ failure: @autoclosure () -> String) {
    guard !condition else { return }
    FileHandle.standardError.write(Data("library-bench: \(failure())\n".utf8))
    exit(1)
}

/// Returns a value's size, and keeps the optimizer from removing its copy.
@inline(never) @_optimize(none)
func consume(_ value: [UInt8]) -> Int { value.count }
