import Model

/// Key ranges in which scans have found only removed keys, so that later scans can skip them.
///
/// The index keeps a removed key until a vacuum, so a queue has ever more of them before its head.
struct RemovedRuns: Sendable {
    /// The number of ranges that are kept, which is also the number of queues that stay fast.
    static let maximumCount = 64
    /// The number of removed keys from which a new range is worth a place.
    static let shortestRun = 16

    /// The ranges in ascending order; no two overlap or touch.
    private var runs: [ClosedRange<NeedleKey>] = []

    /// Returns the part of `keys` behind the run in which it starts, or `nil` if nothing is left.
    func skipping(_ keys: ClosedRange<NeedleKey>) -> ClosedRange<NeedleKey>? {
        guard let place = place(of: keys.lowerBound) else { return keys }
        let last = runs[place].upperBound
        return last < keys.upperBound ? last + 1...keys.upperBound : nil
    }

    /// Notes that a range has `count` removed keys and no other.
    mutating func note(_ keys: ClosedRange<NeedleKey>, count: Int) {
        let reach = max(keys.lowerBound, 1) - 1...min(keys.upperBound, .max - 1) + 1
        let start = runs.partitionPoint { $0.upperBound >= reach.lowerBound }
        let end = runs.partitionPoint { $0.lowerBound > reach.upperBound }
        guard start < end || count >= Self.shortestRun else { return }
        let joined = runs[start..<end].reduce(keys) {
            min($0.lowerBound, $1.lowerBound)...max($0.upperBound, $1.upperBound)
        }
        replace(start..<end, with: [joined])
    }

    /// Takes a key that has got a value out of its run.
    mutating func exclude(_ key: NeedleKey) {
        guard let place = place(of: key) else { return }
        let run = runs[place]
        var parts: [ClosedRange<NeedleKey>] = []
        if run.lowerBound < key { parts.append(run.lowerBound...key - 1) }
        if key < run.upperBound { parts.append(key + 1...run.upperBound) }
        replace(place..<place + 1, with: parts)
    }

    private func place(of key: NeedleKey) -> Int? {
        let place = runs.partitionPoint { $0.upperBound >= key }
        return place < runs.count && runs[place].lowerBound <= key ? place : nil
    }

    /// Replaces runs, and forgets the narrowest if there are too many.
    private mutating func replace(_ places: Range<Int>, with new: [ClosedRange<NeedleKey>]) {
        runs.replaceSubrange(places, with: new)
        guard runs.count > Self.maximumCount else { return }
        let widths = runs.map { $0.upperBound - $0.lowerBound }
        if let narrowest = widths.min().flatMap(widths.firstIndex) { runs.remove(at: narrowest) }
    }
}
