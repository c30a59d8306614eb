/// The spans of Unix seconds through which some machine of the cluster has kept running.
///
/// Nothing tells a long downtime from a clock that is ahead after a reboot. A *gap* between two
/// spans therefore does not count toward the age of data. Servers exchange their spans, so one
/// machine that has kept running closes the gaps of all others, and a new one learns those that remain.
package struct WitnessedTime: Sendable, Equatable {
    /// The longest downtime that is believed without a witness.
    package static let longestDowntime: Int64 = 7 * 86400
    /// The number of spans above which the second oldest is forgotten, which widens a gap.
    private static let spanLimit = 8
    /// The second that no span reaches, so that sums cannot overflow.
    private static let secondLimit: Int64 = 1 << 48

    /// The spans, oldest first, with more than ``longestDowntime`` between any two; never empty.
    private var spans: [ClosedRange<Int64>]

    package init(from start: Int64, to end: Int64) { spans = [min(start, end)...end] }

    /// The form in messages and files: the first and the last second of each span.
    package var numbers: [Int64] { spans.flatMap { [$0.lowerBound, $0.upperBound] } }

    /// Decodes ``numbers``; returns `nil` if there are none, or if they are malformed.
    package init?(numbers: [Int64]) {
        guard let end = numbers.last, numbers.count.isMultiple(of: 2),
            numbers.count <= 2 * Self.spanLimit, numbers == numbers.sorted(),
            numbers.allSatisfy({ $0.magnitude < Self.secondLimit })
        else { return nil }
        spans = []
        let listed = stride(from: 0, to: numbers.count, by: 2).map { numbers[$0]...numbers[$0 + 1] }
        replace(with: listed, until: end)
    }

    private var last: ClosedRange<Int64> {
        get { spans[spans.count - 1] }
        set { spans[spans.count - 1] = newValue }
    }

    /// The gaps, oldest first.
    var gaps: [TrustedTime.Correction] {
        zip(spans, spans.dropFirst()).map { before, after in
            TrustedTime.Correction(
                end: UInt64(clamping: after.lowerBound),
                seconds: UInt64(after.lowerBound - before.upperBound))
        }
    }

    /// Returns the spans up to the last multiple of `step` seconds, which change only that often.
    package func rounded(to step: Int64) -> WitnessedTime {
        var rounded = self
        let end = last.upperBound - abs(last.upperBound % step)
        rounded.last = last.lowerBound...max(last.lowerBound, end)
        return rounded
    }

    /// Extends the last span to the present `second`, for a machine that has run for `elapsed` more.
    mutating func advance(to second: Int64, after elapsed: Int64) {
        let setBack = last.upperBound + elapsed - second
        guard setBack > ClockTrust.tolerance else {
            last = min(last.lowerBound, second)...second
            return
        }
        // The span has lasted as long as it says, but at an earlier time. Moving it there closes
        // the gap that the wrong clock has opened.
        last = min(max(0, last.lowerBound - setBack), second)...second
        replace(with: spans, until: second)
    }

    /// Continues at `second` after a downtime that nothing has measured.
    mutating func resume(at second: Int64) {
        guard second > last.upperBound else { return advance(to: second, after: 0) }
        replace(with: spans + [second...second], until: second)
    }

    /// Adds what another machine has witnessed, unless its clock is far from this one.
    mutating func add(_ other: WitnessedTime) {
        guard abs(other.last.upperBound - last.upperBound) <= Self.longestDowntime else { return }
        replace(with: spans + other.spans, until: last.upperBound)
    }

    /// Stores the parts of `all` up to `end`, which one of them contains, without the short gaps.
    private mutating func replace(with all: [ClosedRange<Int64>], until end: Int64) {
        spans = []
        for span in all.sorted(by: { $0.lowerBound < $1.lowerBound }) where span.lowerBound <= end {
            let upper = min(span.upperBound, end)
            if !spans.isEmpty, span.lowerBound - last.upperBound <= Self.longestDowntime {
                last = last.lowerBound...max(last.upperBound, upper)
            } else {
                spans.append(span.lowerBound...upper)
            }
        }
        while spans.count > Self.spanLimit { spans.remove(at: 1) }
        assert(spans.last?.upperBound == end, "the last span reaches the present")
    }
}
