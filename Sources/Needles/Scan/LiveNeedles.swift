internal import Model
internal import Synchronization

/// Every file of a volume, in the order in which they lie in the data file; each as it is now, once.
public struct LiveNeedles: Sendable {
    /// Files that are read at once, and bytes of their records, except for a larger one.
    static let needlesAtOnce = 256
    static let bytesAtOnce: UInt64 = 1 << 20

    private let volume: Volume
    private let generation: Volume.Generation
    private let end: UInt64
    private var scanner: RecordScanner
    /// The first place that is no record.
    private var damage: NeedleError?

    /// What the volume has now.
    public init(_ volume: Volume) {
        self.volume = volume
        (generation, end) = volume.state.withLock { ($0.generation, $0.end) }
        let data = generation.data
        scanner = RecordScanner(data, from: data.superBlock.firstRecord, to: end)
    }

    /// The next files, their data in memory; none behind the last.
    ///
    /// Blocks. Damage is passed over, and thrown at the end: whoever wants all files has to know that some
    /// are missing.
    public mutating func next() throws(NeedleError) -> [StoredNeedle] {
        var needles: [StoredNeedle] = []
        let start = scanner.position
        while needles.count < LiveNeedles.needlesAtOnce,
            scanner.position - start < LiveNeedles.bytesAtOnce || needles.isEmpty
        {
            switch try scanner.next() {
            case .end:
                if needles.isEmpty, let damage { throw damage }
                return needles
            case .record(let record):
                let key = record.header.id
                guard let (current, entry) = try volume.locateRepairing(key) else { continue }
                guard current.data === generation.data else {
                    throw .invalid(
                        "volume \(volume.id) was compacted while its files were read: try again")
                }
                guard entry.offset == record.offset, !entry.isDeleted else { continue }
                needles.append(try generation.data.read(key, entry, inMemory: true))
            case .damage(let reason):
                if damage == nil {
                    damage = .damaged(
                        volume.id, offset: scanner.position, expected: "a needle", found: reason)
                }
                try scanner.skipDamage()
            }
        }
        return needles
    }
}
