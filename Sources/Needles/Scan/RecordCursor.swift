internal import Model
internal import Synchronization

/// Reads a part of a data file in order, as verified records and the damage between them.
///
/// A reader can resume at a saved ``position`` until the volume is compacted.
struct RecordCursor: Sendable {
    enum Step {
        case record(ScannedRecord)
        case damage(Damage)

        /// Returns the record, or throws if it is damaged or its seal (metadata checksum) is
        /// broken.
        ///
        /// Use this for records that weed has just written.
        func sealedRecord(in volume: VolumeID) throws(NeedleError) -> ScannedRecord {
            switch self {
            case .damage(let damage): throw damage.error(in: volume)
            case .record(let record):
                guard record.seal == .broken else { return record }
                throw .damaged(
                    volume, offset: record.offset, expected: "a needle",
                    found: "a header or fields that do not match their seal")
            }
        }
    }

    /// A range of bytes that is not a valid record.
    struct Damage {
        enum Kind {
            /// One record with corrupt data, whose header and fields match their seal.
            case sealed(RecordFrame)
            /// Damage that may cover any number of records.
            ///
            /// It ends at the intact record `next`, or at the end of the scanned range if `next` is
            /// `nil`.
            case unknown(next: ScannedRecord?)
            /// Preallocated zeros up to the end.
            case zeros
        }

        let range: Range<UInt64>
        /// A description of the invalid bytes.
        let reason: String
        let kind: Kind

        /// Returns the error to throw if the caller cannot skip this damage.
        func error(in volume: VolumeID, advice: String? = nil) -> NeedleError {
            .damaged(
                volume, offset: range.lowerBound, expected: "a needle",
                found: advice.map { "\(reason); \($0)" } ?? reason)
        }
    }

    /// The maximum number of records in a batch.
    static let recordsPerBatch = 1024
    /// The number of scanned bytes after which a batch ends.
    static let bytesPerBatch: UInt64 = 64 << 20

    private var scanner: RecordScanner
    private let volume: Volume?

    /// Creates a cursor at the offset `start`, or at the first record if `start` is `nil`.
    ///
    /// If `volume` is given, reads fail once the volume is closed, so that a scan cannot delay
    /// shutdown.
    init(_ data: DataFile, from start: UInt64? = nil, to end: UInt64, of volume: Volume? = nil) {
        scanner = RecordScanner(data, from: start ?? data.superBlock.firstRecord, to: end)
        self.volume = volume
    }

    /// The offset of the next record or damaged range.
    var position: UInt64 { scanner.position }
    var isAtEnd: Bool { scanner.position >= scanner.end }

    /// Returns the next record or damaged range and advances past it, or returns `nil` at the end.
    ///
    /// Blocks.
    mutating func next() throws(NeedleError) -> Step? {
        if let volume, volume.state.withLock({ $0.isClosed }) { throw .closed(volume.id) }
        switch try scanner.next() {
        case .end: return nil
        case .record(let record): return .record(record)
        case .damage(let reason):
            let start = position
            let kind = try skipDamage()
            return .damage(Damage(range: start..<position, reason: reason, kind: kind))
        }
    }

    /// Passes the next records and damaged ranges to `keep`, and returns its non-`nil` results.
    ///
    /// The batch ends after `count` results, after `bytes` scanned bytes, or at the end of the
    /// range.
    mutating func batch<Element>(
        count: Int = RecordCursor.recordsPerBatch, bytes: UInt64 = RecordCursor.bytesPerBatch,
        _ keep: (Step) throws(NeedleError) -> Element?
    ) throws(NeedleError) -> [Element] {
        let start = position
        var kept: [Element] = []
        while kept.count < count, position - start < bytes, let step = try next() {
            if let element = try keep(step) { kept.append(element) }
        }
        return kept
    }

    private mutating func skipDamage() throws(NeedleError) -> Damage.Kind {
        let (data, start, end) = (scanner.data, position, scanner.end)
        if let frame = try data.frame(at: start), frame.isSealed {
            scanner.skip(to: start + data.length(size: frame.header.size))
            return .sealed(frame)
        }
        guard try data.isZero(from: start, to: end) else {
            return .unknown(next: try scanner.skipDamage())
        }
        scanner.skip(to: end)
        return .zeros
    }
}
