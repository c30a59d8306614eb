package import Synchronization

/// Request counts by kind, for `/stats/counter`.
package final class Counters: Sendable {
    package let reads = Atomic<UInt64>(0)
    package let writes = Atomic<UInt64>(0)
    package let deletes = Atomic<UInt64>(0)
    package let failures = Atomic<UInt64>(0)
    package let invalidTokens = Atomic<UInt64>(0)

    /// The total number of reads, writes and deletes.
    var requests: UInt64 {
        [
            reads.load(ordering: .relaxed), writes.load(ordering: .relaxed),
            deletes.load(ordering: .relaxed),
        ].reduce(0, &+)
    }

    package func count(_ counter: borrowing Atomic<UInt64>) {
        counter.wrappingAdd(1, ordering: .relaxed)
    }
}
