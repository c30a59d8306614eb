import BucketMessages
import Model
import Needles

/// Supplies the rows of a names volume: one for each object and upload.
struct NameRows: RowSource {
    let volume: Volume

    /// Computes the volume's fingerprints if it has none yet; blocks.
    init(of volume: Volume) throws {
        if volume.digest == nil { try volume.prepareFingerprints() }
        self.volume = volume
    }

    func isListed(_ key: NeedleKey) -> Bool { RecordKey.isListed(key) }

    func listed(from first: NeedleKey, limit: Int) throws -> (found: [Listed], next: NeedleKey?) {
        let states = try volume.keyStates(
            from: max(first, RecordKey.uploads.lowerBound), through: .max, limit: limit)
        let last = states.count == limit ? states.last?.key : nil
        return (
            states.filter { !$0.isDeleted && isListed($0.key) }.map { ($0.key, $0.fingerprint) },
            last.flatMap { $0 < .max ? $0 + 1 : nil }
        )
    }

    func row(of key: NeedleKey, includeDeleted: Bool) throws -> OrderedIndex.Row? {
        let needle =
            try includeDeleted
            ? volume.read(key, cookie: RecordKey.cookie, includeDeleted: true) : volume.record(key)
        return try needle.map { try OrderedIndex.Row($0, in: volume) }
    }

    func isLive(_ row: OrderedIndex.Row) throws -> Bool { try volume.isLive(row.key) }
}
