import Bytes
import Model

/// Reads the small records of many index entries with one system call for each run of neighbours.
///
/// Clients get their keys in ascending order, so entries in key order are mostly in file order.
enum RecordRuns {
    private static let longestRun: UInt64 = 1 << 20
    /// The unused bytes that a run may have, in addition to as many as it uses.
    private static let slack: UInt64 = 16 << 10

    /// Calls `body` for each entry in order, with its record unless `body` has to read that itself.
    ///
    /// Records in the base of a thin replica are left to `body`.
    static func forEach(
        _ entries: ArraySlice<KeyedEntry>, in data: DataFile,
        _ body: (KeyedEntry, ByteBuffer?) throws(NeedleError) -> Void
    ) throws(NeedleError) {
        var rest = entries
        while !rest.isEmpty {
            let (count, range) = firstRun(of: rest, in: data)
            // A failure may concern only a neighbour, so each record's own read decides.
            let run =
                count > 1
                ? try? readBuffer(data.file, at: range.lowerBound, count: range.count) : nil
            for file in rest.prefix(count) {
                let bytes = run?.getSlice(
                    at: Int(file.entry.offset - range.lowerBound),
                    length: Int(data.length(size: file.entry.size)))
                try body(file, bytes)
            }
            rest = rest.dropFirst(count)
        }
    }

    /// Returns the number of entries in the first run, which is at least one, and the run's bytes.
    static func firstRun(
        of entries: ArraySlice<KeyedEntry>, in data: DataFile, limit: UInt64 = longestRun
    ) -> (count: Int, range: Range<UInt64>) {
        var count = 0
        var used = UInt64(0)
        var start = UInt64.max
        var end = UInt64.min
        for (_, entry) in entries {
            let length = data.length(size: entry.size)
            let first = min(start, entry.offset)
            let last = max(end, entry.offset + length)
            guard entry.size <= UInt32(Volume.largeBodyBytes), !entry.isDeleted,
                !data.isInBase(entry),
                last - first <= min(limit, 2 * (used + length) + slack)
            else { break }
            count += 1
            used += length
            start = first
            end = last
        }
        return count == 0 ? (1, 0..<0) : (count, start..<end)
    }
}
