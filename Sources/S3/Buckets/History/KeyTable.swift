import Model

/// A row for each key of a range, which gives up the upper half of that range whenever it is too full.
struct KeyTable<Row> {
    var rows: [NeedleKey: Row] = [:]
    private(set) var keys: ClosedRange<NeedleKey>
    private let last: NeedleKey
    private let limit: Int

    init(_ keys: ClosedRange<NeedleKey>, limit: Int) {
        self.keys = keys
        self.limit = limit
        last = keys.upperBound
    }

    private var width: UInt64 { keys.upperBound - keys.lowerBound }

    /// Returns the keys that are left once the rows are within the limit.
    mutating func trim() -> ClosedRange<NeedleKey> {
        while rows.count > limit, width > 0 {
            keys = keys.lowerBound...keys.lowerBound + width / 2
            for key in rows.keys.filter({ $0 > keys.upperBound }) { rows[key] = nil }
        }
        return keys
    }

    /// Empties the table for the next range of keys, or returns `false` after the last.
    mutating func advance() -> Bool {
        guard keys.upperBound < last else { return false }
        let first = keys.upperBound + 1
        // Keys are hashes, so the next range of this width has about as many rows.
        keys = first...first + min(width, last - first)
        rows = [:]
        return true
    }
}
