import Locks
import Model

/// Supplies the rows of a ``BlobStore`` from its records, without reading their values.
final class BlobRows: RowSource {
    let volume: Volume
    /// Whether the key of a live record could not be read.
    private(set) var hasLostKey = false

    init(of volume: Volume) { self.volume = volume }

    func isListed(_ key: NeedleKey) -> Bool { true }

    func listed(from first: NeedleKey, limit: Int) throws -> (found: [Listed], next: NeedleKey?) {
        let entries = try volume.repairingIndex { () throws(NeedleError) in
            try volume.page(first...NeedleKey.max, limit: limit, withSummaries: false).entries
        }
        return (
            entries.filter { !$0.entry.isDeleted }.map {
                ($0.key, BlobRow.fingerprint($0.key, $0.entry))
            },
            entries.nextKey(afterPageOf: limit)
        )
    }

    func row(of id: NeedleKey, includeDeleted: Bool) throws -> OrderedIndex.Row? {
        guard let (generation, entry) = try volume.locateRepairing(id),
            includeDeleted || !entry.isDeleted
        else { return nil }
        let frame = try generation.data.skippingBadSectors { data throws(NeedleError) in
            try data.frame(at: entry.offset, size: entry.size)
        }
        guard let frame,
            let key = BlobRecord.key(in: frame.fields?.pairs, cookie: frame.header.cookie)
        else {
            hasLostKey = hasLostKey || !entry.isDeleted
            return nil
        }
        // A damaged record must not seem to have expired.
        let lifetime =
            frame.hasMetaCRC ? StoredNeedle(withoutData: frame).flatMap(Lifetime.init) : nil
        let size = BlobRecord.size(ofData: UInt64(frame.data.count), pairs: frame.fields?.pairs)
        return BlobRow(id: id, size: size, lifetime: lifetime).row(named: key, entry)
    }

    func isLive(_ row: OrderedIndex.Row) throws -> Bool {
        guard let (_, entry) = try volume.locateRepairing(row.key) else { return false }
        return !entry.isDeleted && BlobRow.fingerprint(row.key, entry) == row.fingerprint
    }
}
