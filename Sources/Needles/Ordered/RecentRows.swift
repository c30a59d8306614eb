import Model

/// The rows that an ``OrderedIndex`` has not stored yet, sorted by name.
///
/// The rows are in short runs, so that an insert moves few of them, and copies few if a scan holds a copy.
struct RecentRows: Sendable {
    typealias Row = OrderedIndex.Row

    private static let runLength = 128

    /// No run is empty.
    private var runs: [[Row]] = []
    private(set) var count = 0

    var all: [Row] { Array(runs.joined()) }

    /// Returns the place of the first row from `name` on, which may be the end of the last run.
    private func place(of name: [UInt8]) -> (run: Int, row: Int) {
        guard !runs.isEmpty else { return (0, 0) }
        let run = min(runs.partitionPoint { !$0[$0.count - 1].name.precedes(name) }, runs.count - 1)
        return (run, runs[run].partitionPoint { !$0.name.precedes(name) })
    }

    private func row(at place: (run: Int, row: Int)) -> Row? {
        runs.indices.contains(place.run) && runs[place.run].indices.contains(place.row)
            ? runs[place.run][place.row] : nil
    }

    subscript(name: [UInt8]) -> Row? {
        row(at: place(of: name)).flatMap { $0.name == name ? $0 : nil }
    }

    mutating func set(_ new: Row) {
        let place = place(of: new.name)
        guard row(at: place)?.name != new.name else { return runs[place.run][place.row] = new }
        count += 1
        guard !runs.isEmpty else { return runs.append([new]) }
        runs[place.run].insert(new, at: place.row)
        guard runs[place.run].count > Self.runLength else { return }
        runs.insert(Array(runs[place.run].suffix(Self.runLength / 2)), at: place.run + 1)
        runs[place.run].removeLast(Self.runLength / 2)
    }

    /// Returns the rows from `bound` on, or in reverse those before it.
    func rows(from bound: [UInt8]?, isReversed: Bool) -> AnyIterator<Row> {
        var (run, index) = bound.map(place) ?? (isReversed ? (runs.count, 0) : (0, 0))
        return AnyIterator {
            if isReversed {
                if index == 0, run > 0 {
                    run -= 1
                    index = runs[run].count
                }
                index -= 1
                return row(at: (run, index))
            }
            if run < runs.count, index == runs[run].count {
                run += 1
                index = 0
            }
            defer { index += 1 }
            return row(at: (run, index))
        }
    }
}
