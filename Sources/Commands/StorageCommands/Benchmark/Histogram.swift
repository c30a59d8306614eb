/// A log-linear histogram with about three significant digits of precision.
///
/// Values up to 2047 have a bucket each. Above that, each power of two has 1024 buckets.
struct Histogram: Sendable {
    private static let steps = 1024

    private var counts: [Int] = []
    /// The number of recorded values.
    private(set) var count = 0
    private(set) var min = UInt64.max
    private(set) var max: UInt64 = 0
    private var sum = 0.0
    private var squares = 0.0

    mutating func record(_ value: UInt64) {
        let place = Histogram.place(of: value)
        if place >= counts.count {
            counts += [Int](repeating: 0, count: place + 1 - counts.count)
        }
        counts[place] += 1
        count += 1
        min = Swift.min(min, value)
        max = Swift.max(max, value)
        sum += Double(value)
        squares += Double(value) * Double(value)
    }

    /// Merges another histogram into this one.
    mutating func add(_ other: Histogram) {
        if other.counts.count > counts.count {
            counts += [Int](repeating: 0, count: other.counts.count - counts.count)
        }
        for (place, number) in other.counts.enumerated() { counts[place] += number }
        count += other.count
        min = Swift.min(min, other.min)
        max = Swift.max(max, other.max)
        sum += other.sum
        squares += other.squares
    }

    var mean: Double { sum / Double(Swift.max(count, 1)) }

    /// The standard deviation.
    var deviation: Double {
        Swift.max(0, squares / Double(Swift.max(count, 1)) - mean * mean).squareRoot()
    }

    /// Returns the value at a percentile from 0 to 100.
    func value(atPercentile percentile: Double) -> UInt64 {
        let wanted = Swift.max(1, Int((percentile / 100 * Double(count)).rounded()))
        var seen = 0
        for (place, number) in counts.enumerated() {
            seen += number
            if seen >= wanted { return Swift.min(Histogram.last(at: place), max) }
        }
        return max
    }

    private static func place(of value: UInt64) -> Int {
        // Keep the 11 most significant bits.
        let dropped = Swift.max(0, 53 - value.leadingZeroBitCount)
        return steps * dropped + Int(value >> UInt64(dropped))
    }

    /// Returns the largest value in the bucket at index `place`.
    private static func last(at place: Int) -> UInt64 {
        let dropped = Swift.max(0, place / steps - 1)
        return (UInt64(place - steps * dropped + 1) << UInt64(dropped)) &- 1
    }
}
