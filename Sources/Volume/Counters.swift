import Synchronization

/// Request counts by kind, for `/stats/counter`.
final class Counters: Sendable {
    let reads = Atomic<UInt64>(0)
    let writes = Atomic<UInt64>(0)
    let deletes = Atomic<UInt64>(0)
    let failures = Atomic<UInt64>(0)
    let invalidTokens = Atomic<UInt64>(0)

    /// The total number of reads, writes and deletes.
    var requests: UInt64 {
        [
            reads.load(ordering: .relaxed), writes.load(ordering: .relaxed),
            deletes.load(ordering: .relaxed),
        ].reduce(0, &+)
    }

    func count(_ counter: borrowing Atomic<UInt64>) {
        counter.wrappingAdd(1, ordering: .relaxed)
    }
}
