/// A latency histogram in which each bucket's upper bound is twice the previous one.
public struct Durations: Sendable, Equatable {
    /// The upper bound of the first bucket.
    public static let shortest = Duration.microseconds(100)
    /// The number of buckets (ranges of durations), excluding the overflow bucket.
    public static let ranges = 24

    /// The number of samples in each bucket, not cumulative; the last is the overflow bucket.
    public private(set) var counts = [UInt64](repeating: 0, count: ranges + 1)
    /// The total number of samples.
    public private(set) var count: UInt64 = 0
    /// The sum of all samples, in nanoseconds.
    public private(set) var nanoseconds: UInt64 = 0

    /// Creates an empty histogram.
    public init() {}

    /// Records the time elapsed since `start`.
    public mutating func add(since start: ContinuousClock.Instant) {
        add(nanoseconds: Durations.nanoseconds(since: start))
    }

    static func nanoseconds(since start: ContinuousClock.Instant) -> UInt64 {
        let (seconds, attoseconds) = (ContinuousClock.now - start).components
        return UInt64(max(0, seconds)) * 1_000_000_000 + UInt64(max(0, attoseconds / 1_000_000_000))
    }

    /// Records one sample.
    public mutating func add(nanoseconds time: UInt64) {
        // Bucket 0 ends at 100 µs inclusive, bucket 1 at 200 µs, bucket 2 at 400 µs, and so on.
        let steps = (max(time, 1) - 1) / 100_000
        let range = UInt64.bitWidth - steps.leadingZeroBitCount
        counts[min(range, Durations.ranges)] += 1
        count += 1
        nanoseconds &+= time
    }

    /// Merges the samples of `other` into this histogram.
    public mutating func add(_ other: Durations) {
        for range in counts.indices { counts[range] += other.counts[range] }
        count += other.count
        nanoseconds &+= other.nanoseconds
    }
}
