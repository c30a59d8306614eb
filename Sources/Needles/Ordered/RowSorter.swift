import Bytes
import LMDB

/// Stores any number of rows that come in random order, in bounded memory.
///
/// Each batch of such rows would rewrite most pages of a large table. So they are first spread over
/// ranges of names in a scratch table, and then stored range by range. Of rows with the same name,
/// the last one stays.
final class RowSorter {
    private let table: NameTable
    private let scratchPath: String
    private let batchBytes: Int
    private let expectedRows: Int
    private var rows: [NameTable.Row] = []
    private var bytes = 0
    private var scratch: NameTable?
    /// The first name of every range but the first; the first batch is a sample for them.
    private var bounds: [[UInt8]] = []
    private var batches: UInt32 = 0

    init(into table: NameTable, scratchPath: String, expectedRows: Int, batchBytes: Int = 24 << 20)
    {
        self.table = table
        self.scratchPath = scratchPath
        self.expectedRows = expectedRows
        self.batchBytes = batchBytes
        OrderedIndex.remove(at: scratchPath)
    }

    deinit {
        scratch?.close()
        OrderedIndex.remove(at: scratchPath)
    }

    func add(_ row: NameTable.Row) throws {
        rows.append(row)
        // Each of the two arrays also has a header.
        bytes += row.name.count + row.value.count + 96
        if bytes >= batchBytes { try spill() }
    }

    private func takeSorted() -> [NameTable.Row] {
        let all = exchange(&rows, with: [])
        return all.indices.sorted {
            all[$0].name.precedes(all[$1].name) || ($0 < $1 && all[$0].name == all[$1].name)
        }.map { all[$0] }
    }

    /// Moves the rows in memory to the scratch table, as one block for each range.
    private func spill() throws {
        let rows = takeSorted()
        if scratch == nil {
            scratch = try NameTable(path: scratchPath)
            // A range should get about one batch of all rows, so it takes that share of this sample.
            let step = max(1, rows.count * rows.count / max(1, expectedRows))
            bounds = stride(from: step, to: rows.count, by: step).map { rows[$0].name }
        }
        var rest = rows[...]
        let blocks = (0...bounds.count).map { range in
            var block = ByteBuffer()
            while let row = rest.first,
                range == bounds.count || row.name.precedes(bounds[range])
            {
                for field in [row.name, row.value] {
                    block.writeInteger(UInt16(field.count))
                    block.writeBytes(field)
                }
                rest.removeFirst()
            }
            // The range comes first in the name, so that its blocks of all batches lie together.
            return NameTable.Row(
                name: Self.name(UInt32(range)) + Self.name(batches),
                value: Array(block.readableBytesView))
        }
        try scratch?.apply(blocks)
        batches += 1
        bytes = 0
    }

    private static func name(_ number: UInt32) -> [UInt8] {
        Array(ByteBuffer(integer: number).readableBytesView)
    }

    /// Stores all rows; `proceed` is called between batches, and may throw to stop.
    func finish(proceed: () throws -> Void) throws {
        guard let scratch else { return try table.apply(takeSorted()) }
        try spill()
        for range in 0...bounds.count {
            try proceed()
            let prefix = Self.name(UInt32(range))
            try scratch.scan(from: prefix) { row in
                guard row.name.starts(with: prefix) else { return false }
                var block = ByteBuffer(bytes: row.value)
                func field() -> [UInt8]? {
                    block.readInteger(as: UInt16.self).flatMap { block.readBytes(length: Int($0)) }
                }
                while let name = field(), let value = field() {
                    rows.append(NameTable.Row(name: name, value: value))
                }
                return true
            }
            try table.apply(takeSorted())
        }
    }
}
