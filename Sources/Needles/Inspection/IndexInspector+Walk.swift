import Model

/// Merges the index with the records above its watermark, in key order and bounded memory.
///
/// Each batch of index entries is read in its own transaction, so a slow consumer does not keep an
/// LMDB snapshot open. A running server may checkpoint between batches, so an index entry can be
/// newer than the scanned records. If a key has both an index entry and a scanned record, the one
/// with the higher offset wins.
extension IndexInspector {
    /// The newest state of one key.
    struct Item {
        let key: NeedleKey
        /// The key's entry, or `nil` if the entry in the index has a wrong checksum.
        var entry: IndexEntry?
        var isAboveWatermark = false
    }

    /// The statistics and problems collected during a walk.
    struct Walk {
        var unindexedRecords = 0
        var findings = Verification()
        /// The last damage above the watermark that may hide a record in the walked key range.
        var lastDamage: DamagedRange?
    }

    /// The net effect on one key of the records above the watermark.
    private struct Change {
        /// The key's newest write above the watermark, or its tombstone if there is no write there
        /// (`isDeleteOnly`).
        var entry: IndexEntry
        var isDeleteOnly = false

        func applied(to indexed: Item) -> Item {
            guard let old = indexed.entry else {
                return isDeleteOnly ? indexed : item(indexed.key)
            }
            guard old.offset <= entry.offset else { return indexed }
            var result = item(indexed.key)
            if isDeleteOnly { result.entry = old }
            result.entry?.isDeleted =
                entry.isDeleted || (old.offset == entry.offset && old.isDeleted)
            return result
        }

        func item(_ key: NeedleKey) -> Item { Item(key: key, entry: entry, isAboveWatermark: true) }
    }

    /// The changes above the watermark (the data file's tail) for a key range, in key order.
    private struct Unindexed {
        var changes: ArraySlice<(key: NeedleKey, value: Change)>
        let keys: ClosedRange<NeedleKey>
    }

    /// The number of index entries read in one transaction.
    static let batchSize = 4096

    /// Passes the items of a key range to `body` in batches, until it returns false.
    func walk(
        keys: ClosedRange<NeedleKey>, _ body: ([Item]) throws(NeedleError) -> Bool
    ) throws(NeedleError) -> Walk {
        var walk = Walk()
        if let mismatch { walk.findings.add(mismatch) }
        let expected = try readIndex { () throws(NeedleError) in try index.statistics().entries }
        var seen = 0
        var next = keys.lowerBound
        var unindexed = try readUnindexed(keys: keys, &walk)
        while true {
            let from = next
            let page = try readIndex { () throws(NeedleError) in
                try index.page(from: from, limit: IndexInspector.batchSize)
            }
            var last = unindexed.keys.upperBound
            if page.count == IndexInspector.batchSize { last = min(last, page[page.count - 1].key) }
            if unindexed.changes.count > IndexInspector.batchSize {
                last = min(
                    last, unindexed.changes.dropFirst(IndexInspector.batchSize).first?.key ?? last)
            }
            guard last >= from else { throw .index(data.volume, "\(index.path) is out of order") }
            let entries = page.filter { (from...last).contains($0.key) }
            seen += entries.count
            let batch = merge(entries, &unindexed, through: last, &walk)
            guard try body(batch) else { return walk }
            guard last < keys.upperBound else { break }
            next = last + 1
            if last == unindexed.keys.upperBound {
                var repeated = Walk()
                unindexed = try readUnindexed(keys: next...keys.upperBound, &repeated)
            }
        }
        // LMDB pages have no checksums, so a corrupt branch page could silently hide entries.
        if keys == 0...NeedleKey.max, seen < expected {
            walk.findings.add("\(index.path) counts \(expected) entries, \(seen) were found")
        }
        return walk
    }

    private func merge(
        _ entries: [(key: NeedleKey, entry: IndexEntry?)], _ unindexed: inout Unindexed,
        through last: NeedleKey, _ walk: inout Walk
    ) -> [Item] {
        var batch: [Item] = []
        batch.reserveCapacity(entries.count)
        func takeChanges(while isDue: (NeedleKey) -> Bool) {
            while let (key, change) = unindexed.changes.first, isDue(key) {
                unindexed.changes.removeFirst()
                if !change.isDeleteOnly { batch.append(change.item(key)) }
            }
        }
        for (key, entry) in entries {
            takeChanges { $0 < key }
            var item = Item(key: key, entry: entry)
            if unindexed.changes.first?.key == key {
                item = unindexed.changes.removeFirst().value.applied(to: item)
            }
            if item.entry == nil { walk.findings.add(IndexInspector.wrongChecksum(key)) }
            batch.append(item)
        }
        takeChanges { $0 <= last }
        return batch
    }

    /// Scans the records above the watermark.
    ///
    /// If more than `unindexedLimit` keys have changed, the result covers only a prefix of `keys`.
    private func readUnindexed(
        keys: ClosedRange<NeedleKey>, _ walk: inout Walk
    ) throws(NeedleError) -> Unindexed {
        var keys = keys
        var changes: [NeedleKey: Change] = [:]
        var scanner = try LiveScanner(self, from: checkpoint.watermark)
        while true {
            switch try scanner.next() {
            case nil: return Unindexed(changes: changes.sorted { $0.key < $1.key }[...], keys: keys)
            case .damage(let damage):
                guard !scanner.isUnfinishedWrite(damage) else { continue }
                walk.findings.add(scanner.describe(damage))
                if damage.confirmedRecord.map({ keys.contains($0.header.id) }) ?? true {
                    walk.lastDamage = damage
                }
            case .record(let record):
                walk.unindexedRecords += 1
                let key = record.header.id
                guard keys.contains(key) else { continue }
                let isDelete = record.isDelete
                if isDelete, changes[key]?.isDeleteOnly == false {
                    changes[key]?.entry.isDeleted = true
                } else {
                    let entry = IndexEntry(
                        offset: record.offset, size: record.header.size, isDeleted: isDelete)
                    changes[key] = Change(entry: entry, isDeleteOnly: isDelete)
                }
                guard changes.count > unindexedLimit else { continue }
                let sorted = changes.keys.sorted()
                let kept = (sorted.count - 1) * 3 / 4
                keys = keys.lowerBound...sorted[kept]
                for key in sorted[(kept + 1)...] { changes[key] = nil }
            }
        }
    }
}
