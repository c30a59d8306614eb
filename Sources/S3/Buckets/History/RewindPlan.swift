import BucketMessages
import Model

/// Finds the names that have changed since a time, each with the record that it had then and has now.
///
/// Servers send only where each change is in their data file, and the records follow in batches.
struct RewindPlan {
    /// A name that had an object at the time, or may have had one.
    struct Change {
        /// The record of that time, or `nil` if damage has taken or may hide it.
        let then: NameRecord?
        /// The newest record, or `nil` if that is damaged.
        let last: NameRecord?
        let isDeleted: Bool
        /// Whether the name has changed after the rewind had begun.
        let isRecent: Bool
    }

    /// What the witnesses say of one key; an offset of 0 stands for no record.
    private struct Row {
        /// The latest change up to the time.
        var thenTime: UInt64 = 0
        var thenOffset: UInt64 = 0
        var lastOffset: UInt64 = 0
        var thenWitness: UInt8 = 0
        var lastWitness: UInt8 = 0
        var existed = false
        var isDeleted = false
        var hasChanged = false
        var isRecent = false
    }

    private let witnesses: [MemberHistory]
    private let time: UInt64
    private let isApproximate: Bool
    private let prefix: [UInt8]
    private var table: KeyTable<Row>
    /// The offset of the last damage that may hide a change up to the time; only a sole witness has any.
    private var doubtfulEnd: UInt64 = 0
    /// Whether damage may hide all that has happened to a name.
    private(set) var mayMissNames = false
    /// The number of objects whose names had none at the time.
    private(set) var newerCount = 0
    /// Whether the history has any version of a selected name.
    private(set) var hasMatch = false

    init(_ history: BucketHistory, at time: UInt64, keys: ClosedRange<NeedleKey>, prefix: [UInt8])
        throws
    {
        witnesses = try history.witnesses(at: time)
        self.time = time
        isApproximate = history.isApproximate
        self.prefix = prefix
        table = KeyTable(keys, limit: history.limits.names)
    }

    /// Visits the changes in batches, in about the order in which their old chunks were written.
    mutating func forEachBatch(_ visit: ([Change]) async throws -> Void) async throws {
        repeat {
            for (number, witness) in witnesses.enumerated() {
                try await witness.scan(table.keys, prefix: prefix) { entries in
                    for entry in entries { note(entry, of: UInt8(number)) }
                    return table.trim()
                }
            }
            let rows = takeChangedRows()
            for batch in rows.batches(of: BucketHistory.batch) { try await visit(changes(batch)) }
        } while table.advance()
    }

    private mutating func note(_ entry: HistoryPage.Entry, of witness: UInt8) {
        switch entry.kind {
        case .version, .damagedVersion, .delete: break
        case .damage:
            mayMissNames = true
            if entry.time <= time, !isApproximate { doubtfulEnd = entry.offset }
            return
        case .gapBegins, .gapEnds, .complete: return
        }
        let isDelete = entry.kind == .delete
        // A delete has no name, so it counts only after a version that the prefix has selected.
        guard table.keys.contains(entry.key),
            var row = table.rows[entry.key] ?? (isDelete ? nil : Row())
        else { return }
        hasMatch = true
        row.isDeleted = isDelete
        if entry.time > witnesses[Int(witness)].present { row.isRecent = true }
        if !isDelete {
            row.lastOffset = entry.offset
            row.lastWitness = witness
        }
        if entry.time > time {
            row.hasChanged = true
        } else if entry.time >= row.thenTime {
            // A witness that has missed a change unnoticed shows an earlier one, so the latest counts.
            row.thenTime = entry.time
            row.thenOffset = entry.offset
            row.thenWitness = witness
            row.existed = !isDelete
        }
        table.rows[entry.key] = row
    }

    private mutating func takeChangedRows() -> [Row] {
        var changed: [Row] = []
        for row in exchange(&table.rows, with: [:]).values where row.hasChanged {
            if row.existed || row.thenOffset < doubtfulEnd {
                changed.append(row)
            } else if !row.isDeleted {
                newerCount += 1
            }
        }
        changed.sort {
            ($0.thenWitness, $0.thenOffset, $0.lastOffset)
                < ($1.thenWitness, $1.thenOffset, $1.lastOffset)
        }
        return changed
    }

    private func changes(_ rows: ArraySlice<Row>) async throws -> [Change] {
        var offsets = witnesses.map { _ in [UInt64]() }
        for row in rows {
            if row.existed { offsets[Int(row.thenWitness)].append(row.thenOffset) }
            offsets[Int(row.lastWitness)].append(row.lastOffset)
        }
        var records: [[UInt64: NameRecord]] = []
        for (witness, wanted) in zip(witnesses, offsets) {
            records.append(try await witness.pastRecords(at: wanted))
        }
        return rows.map { row in
            Change(
                then: row.thenOffset < doubtfulEnd
                    ? nil : records[Int(row.thenWitness)][row.thenOffset],
                last: records[Int(row.lastWitness)][row.lastOffset], isDeleted: row.isDeleted,
                isRecent: row.isRecent)
        }
    }
}
