import Model

/// Carries entries over from an earlier index to a rebuilt one, if their records are lost.
///
/// An entry is marked as deleted if the data file has a later tombstone for its key. The new index
/// cannot show those deletes, because it keeps no offset of a tombstone. Remembering them all would
/// take unbounded memory, so the data file is read again for each batch.
struct LostEntries {
    /// The maximum number of entries in memory.
    private static let batchSize = 1 << 20

    private var entries: [NeedleKey: IndexEntry] = [:]

    mutating func add(
        _ key: NeedleKey, _ entry: IndexEntry, _ walk: inout Recovery.Walk,
        into builder: inout IndexBuilder
    ) throws(NeedleError) {
        entries[key] = entry
        if entries.count >= Self.batchSize { try flush(&walk, into: &builder) }
    }

    mutating func flush(_ walk: inout Recovery.Walk, into builder: inout IndexBuilder)
        throws(NeedleError)
    {
        // The data file is scanned only if a live entry lies before the last tombstone.
        let mayBeDeleted = entries.values.contains { !$0.isDeleted && $0.offset < walk.lastDelete }
        var cursor = walk.origin
        while mayBeDeleted, cursor.position <= walk.lastDelete, let step = try cursor.next() {
            guard let record = step.indexed, record.isDelete,
                let entry = entries[record.header.id], entry.offset < record.offset
            else { continue }
            entries[record.header.id]?.isDeleted = true
        }
        for (key, entry) in entries.ascending {
            try builder.set(key, entry)
            if !entry.isDeleted { walk.noteLost(key, at: entry.offset) }
        }
        entries = [:]
    }
}
