internal import Glibc
internal import Model
internal import Platform

/// Walks a data file that a server may be appending to, and skips damage.
///
/// Above the watermark, invalid bytes may be a write in progress, or preallocated zeros that have
/// been overwritten since they were read. They are read again before they count as damage.
struct LiveScanner {
    enum Step {
        case record(ScannedRecord)
        case damage(Damage)
        case end
    }

    /// A range of bytes that is not a valid record.
    struct Damage {
        let offset: UInt64
        /// A description of the invalid bytes.
        let reason: String
        /// The full message, with path and offset.
        let text: String
        /// The key of the damaged needle, if it is certain that no other needle is affected.
        let key: NeedleKey?
        /// Whether the bytes may be a partly written last record, which was never acknowledged.
        let isTorn: Bool
    }

    /// How long the file must be unmodified before its last write is considered abandoned.
    private static let quietSeconds = 3
    /// The maximum wait for an incomplete last record while the file keeps changing.
    private static let timeout = Duration.seconds(60)

    private let data: DataFile
    private let mark: Checkpoint
    private let waitsForWriter: Bool
    private var scanner: RecordScanner

    /// Creates a scanner that, with `waitsForWriter`, waits for the server to finish writing an
    /// incomplete last record.
    init(_ scanner: RecordScanner, checkpoint: Checkpoint, waitsForWriter: Bool = false) {
        data = scanner.data
        mark = checkpoint
        self.scanner = scanner
        self.waitsForWriter = waitsForWriter
    }

    /// Returns whether the file was modified within the last `seconds`.
    static func wasModified(_ path: String, within seconds: Int) -> Bool {
        var status = stat()
        guard unsafe stat(PathText.path(path), &status) == 0 else { return false }
        return abs(Int(WallClock.seconds) - status.st_mtim.tv_sec) <= seconds
    }

    mutating func next() throws(NeedleError) -> Step {
        let reason: String
        switch try scanner.next() {
        case .end: return .end
        case .record(let record): return .record(record)
        case .damage(let found): reason = found
        }
        let place = scanner.position
        let isTail = place >= mark.watermark
        if let step = try rescan(at: place, isTail: isTail) { return step }
        // Append times increase above the watermark. Bytes there that look like an older record
        // must be part of a stored file's content.
        let since = isTail ? mark.counts.lastAppend : RecordScanner.earliestTime
        let damaged = try scanner.identify()
        let next = try scanner.resynchronise(since: since)
        var isTorn = false
        if next == nil {
            if isTail { isTorn = try scanner.mayBeTorn() }
            scanner.skip(to: scanner.end)
        }
        var key: NeedleKey?
        if let damaged, damaged.evidence == .seal,
            next == nil || next?.offset == damaged.end,
            try data.isZero(from: damaged.end, to: next?.offset ?? scanner.end)
        {
            key = damaged.header.id
        }
        let deadline = ContinuousClock.now + LiveScanner.timeout
        while isTail {
            if let step = try rescan(at: place, isTail: true) { return step }
            guard next == nil, waitsForWriter, ContinuousClock.now < deadline,
                LiveScanner.wasModified(data.file.path, within: LiveScanner.quietSeconds)
            else { break }
            usleep(100_000)
        }
        let text =
            "at offset \(place) of \(data.file.path) expected a needle, found \(reason)"
            + (next.map { "; the next one is at \($0.offset)" } ?? "; nothing follows")
        return .damage(Damage(offset: place, reason: reason, text: text, key: key, isTorn: isTorn))
    }

    /// Reads the invalid bytes at `place` again; `isTail` says that they are above the watermark.
    ///
    /// Returns the record if a write above the watermark has completed meanwhile. Returns `.end` if
    /// only zeros follow, and `nil` if the bytes are still invalid.
    private mutating func rescan(at place: UInt64, isTail: Bool) throws(NeedleError) -> Step? {
        let (end, isStrict) = (scanner.end, scanner.rejectsBrokenSeals)
        if isTail {
            let length = try disk { () throws(DiskError) in try data.file.length() }
            var fresh = RecordScanner(data, from: place, to: length, rejectsBrokenSeals: isStrict)
            if case .record(let record) = try fresh.next() {
                scanner = RecordScanner(
                    data, from: record.end, to: end, rejectsBrokenSeals: isStrict)
                return .record(record)
            }
        }
        guard try data.isZero(from: place, to: end) else { return nil }
        scanner.skip(to: end)
        return .end
    }
}
