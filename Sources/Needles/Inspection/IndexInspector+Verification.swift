import Model

extension IndexInspector {
    /// Checks the index and the data file against each other.
    ///
    /// Every entry must point to a valid record, and every record must be indexed or superseded.
    /// Reads the data file up to the length it had when the inspector was created.
    public func verify() throws(NeedleError) -> Verification {
        var entries = 0
        var result = try list(keys: 0...NeedleKey.max) { rows in
            entries += rows.count
            return true
        }
        result.entries = entries
        try data.thin?.table.forEach { row in
            result.records += 1
            compare(row.record, &result)
        }
        var scanner = try LiveScanner(self, from: data.firstLocalRecord, waitsForWriter: true)
        while true {
            switch try scanner.next() {
            case nil: return result
            case .record(let record):
                result.records += 1
                if record.offset < checkpoint.watermark { compare(record, &result) }
            case .damage(let damage):
                // Avoid duplicates: the call to `list` has already reported damage above the
                // watermark.
                let text = scanner.describe(damage)
                if !result.problems.contains(text) { result.add(text) }
            }
        }
    }

    private func compare(_ record: ScannedRecord, _ result: inout Verification) {
        let key = record.header.id
        let isDelete = record.isDelete
        let found = try? readIndex { () throws(NeedleError) in try index.lookup(key) }
        guard let entry = found else {
            if !isDelete {
                result.add("needle \(hex(key)) at offset \(record.offset) is not in the index")
            }
            return
        }
        if entry.offset < record.offset, !isDelete || !entry.isDeleted {
            result.add(
                "the index has needle \(hex(key)) at offset \(entry.offset), a newer "
                    + "\(isDelete ? "delete" : "record") is at \(record.offset)")
        }
    }
}
