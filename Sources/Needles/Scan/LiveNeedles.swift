internal import Model
internal import Synchronization

/// Every file of a volume, in the order in which they lie in the data file; each as it is now, once.
public struct LiveNeedles: Sendable {
    /// Files that are read at once, and bytes of their records, except for a larger one.
    static let needlesAtOnce = 256
    static let bytesAtOnce: UInt64 = 1 << 20

    private let volume: Volume
    private let generation: Volume.Generation
    private var cursor: RecordCursor
    /// The first place that is no record.
    private var damage: NeedleError?

    /// What the volume has now.
    public init(_ volume: Volume) {
        self.volume = volume
        let end: UInt64
        (generation, end) = volume.state.withLock { ($0.generation, $0.end) }
        cursor = RecordCursor(generation.data, to: end, of: volume)
    }

    /// The next files, their data in memory; none behind the last.
    ///
    /// Blocks. Damage is passed over, and thrown at the end: whoever wants all files has to know that some
    /// are missing.
    public mutating func next() throws(NeedleError) -> [StoredNeedle] {
        var cursor = cursor
        defer { self.cursor = cursor }
        while !cursor.isAtEnd {
            let needles = try cursor.batch(
                count: LiveNeedles.needlesAtOnce, bytes: LiveNeedles.bytesAtOnce
            ) { (step) throws(NeedleError) in try needle(step) }
            if !needles.isEmpty { return needles }
        }
        if let damage { throw damage }
        return []
    }

    private mutating func needle(_ step: RecordCursor.Step) throws(NeedleError) -> StoredNeedle? {
        switch step {
        case .record(let record):
            guard let (current, entry) = try volume.locateRepairing(record.header.id) else {
                return nil
            }
            guard current.data === generation.data else {
                throw .invalid(
                    "volume \(volume.id) was compacted while its files were read: try again")
            }
            guard entry.offset == record.offset, !entry.isDeleted else { return nil }
            return try generation.data.read(record.header.id, entry, inMemory: true)
        case .damage(let found):
            damage = damage ?? found.error(in: volume.id)
            return nil
        }
    }
}
