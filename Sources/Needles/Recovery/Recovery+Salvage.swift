import Model

/// Recovers entries from an earlier index for records that are damaged or missing in the data file.
extension Recovery {
    /// Adds the entries of `old` whose write or delete records are damaged or truncated.
    ///
    /// Reading such a file then remains an error, and a deleted file stays deleted.
    ///
    /// - Returns: Whether `old` belongs to this data file. If not, nothing was added.
    mutating func salvage(
        _ old: NeedleIndex, _ walk: inout Walk, into builder: inout IndexBuilder
    ) throws(NeedleError) -> Bool {
        var agreeing = 0
        var disagreeing = 0
        try Recovery.forEachReadable(old) { (key, entry) throws(NeedleError) in
            guard !walk.isUnreadable(entry.offset) else { return }
            if let known = try builder.entry(key), known.offset >= entry.offset {
                agreeing += 1
            } else {
                disagreeing += 1
            }
        }
        guard 2 * disagreeing <= agreeing else { return false }
        var lost = LostEntries()
        try Recovery.forEachReadable(old) { (key, entry) throws(NeedleError) in
            let known = try builder.entry(key)
            if let known, known.offset >= entry.offset {
                guard known.offset == entry.offset, !known.isDeleted else { return }
                if entry.isDeleted {
                    try builder.set(key, entry)
                } else if known.check.contradicts(entry.check),
                    // Another replica's record at this offset would match its own metadata CRC.
                    try builder.data.frame(at: entry.offset)?.hasMetaCRC != true
                {
                    try builder.set(key, entry)
                }
                return
            }
            try lost.add(key, entry, &walk, into: &builder)
        }
        try lost.flush(&walk, into: &builder)
        return true
    }

    /// Calls `body` for each entry with a valid checksum, and stops at the first unreadable page.
    private static func forEachReadable(
        _ index: NeedleIndex, _ body: (NeedleKey, IndexEntry) throws(NeedleError) -> Void
    ) throws(NeedleError) {
        var from: NeedleKey = 0
        while true {
            let found: [(key: NeedleKey, entry: IndexEntry?)]
            do {
                found = try index.page(from: from, limit: 4096)
            } catch {
                guard case .index = error else { throw error }
                return
            }
            for case (let key, let entry?) in found { try body(key, entry) }
            // A corrupt key must not send the iteration backwards.
            guard found.count == 4096, let last = found.last(where: { $0.entry != nil }),
                last.key >= from, last.key < .max
            else { return }
            from = last.key + 1
        }
    }

    /// Adds the entries of the `.idx` that the scan of the data file did not find.
    ///
    /// A needle with a damaged record stays indexed, so that a read fails instead of returning "not
    /// found" or an older version. A delete whose record is lost stays in effect.
    mutating func addLegacy(
        _ legacy: LegacyIndex, _ walk: inout Walk, into builder: inout IndexBuilder
    ) throws(NeedleError) {
        var lastRows: [NeedleKey: LegacyIndex.Row] = [:]
        try legacy.forEachRow { (row) throws(NeedleError) in
            let known = try builder.entry(row.key)
            let agrees =
                row.isDelete
                ? known?.isDeleted ?? true
                : known.map { $0.offset >= row.offset } ?? false
            // Collect only the `.idx` entries that disagree with the data file.
            if agrees { lastRows[row.key] = nil } else { lastRows[row.key] = row }
        }
        var lost = LostEntries()
        for (key, row) in lastRows.sorted(by: { $0.key < $1.key }) {
            let known = try builder.entry(key)
            if row.isDelete {
                // The offset of an `.idx` delete entry is that of the deleted file's record if weed
                // wrote the entry, and that of the tombstone if SeaweedFS did.
                guard var known, row.offset == 0 || row.offset >= known.offset else { continue }
                known.isDeleted = true
                try builder.set(key, known)
            } else {
                if known != nil, try !isLost(row, walk, builder.data) { continue }
                let entry = IndexEntry(offset: row.offset, size: UInt32(row.size))
                try lost.add(key, entry, &walk, into: &builder)
                note("needle \(hex(key)) is in .idx but has no complete record in the data file")
            }
        }
        try lost.flush(&walk, into: &builder)
    }

    /// Returns whether an `.idx` entry that the scan did not find refers to a damaged record.
    ///
    /// If not, the entry itself is presumed corrupt.
    private func isLost(
        _ row: LegacyIndex.Row, _ walk: Walk, _ data: DataFile
    ) throws(NeedleError) -> Bool {
        if walk.isUnreadable(row.offset) { return true }
        // SeaweedFS records have no checksum over the key, so the scan may have indexed this record
        // under a corrupt key. A matching size suggests that the `.idx` entry is right.
        return try data.header(at: row.offset)?.size == UInt32(row.size)
    }
}
