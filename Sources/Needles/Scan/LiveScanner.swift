import Glibc
import Model
import Platform

/// Walks a data file that a server may be appending to, and skips damage.
///
/// Above the watermark, invalid bytes may be a write in progress, or preallocated zeros that have
/// been overwritten since they were read. They are read again before they count as damage.
struct LiveScanner {
    /// How long the file must be unmodified before its last write is considered abandoned.
    private static let quietSeconds = 3
    /// The maximum wait for an incomplete last record while the file keeps changing.
    private static let timeout = Duration.seconds(60)

    private let watermark: UInt64
    private let waitsForWriter: Bool
    private var cursor: RecordCursor

    /// Creates a scanner that, with `waitsForWriter`, waits for the server to finish writing an
    /// incomplete last record.
    init(
        _ volume: IndexInspector, from start: UInt64, waitsForWriter: Bool = false
    ) throws(NeedleError) {
        cursor = try RecordCursor(
            volume.data, from: start, to: volume.length, indexedTo: volume.checkpoint, volume.paths,
            on: PosixDisk())
        watermark = volume.checkpoint.watermark
        self.waitsForWriter = waitsForWriter
    }

    /// Returns whether the file was modified within the last `seconds`.
    static func wasModified(_ path: String, within seconds: Int) -> Bool {
        var status = stat()
        guard unsafe stat(PathText.path(path), &status) == 0 else { return false }
        return abs(Int(WallClock.seconds) - status.st_mtim.tv_sec) <= seconds
    }

    /// Returns the next record or damaged range, or `nil` if nothing but zeros follows.
    mutating func next() throws(NeedleError) -> RecordCursor.Step? {
        let step = try cursor.next()
        guard case .damage(let damage) = step else { return step }
        let data = cursor.data
        let range = damage.range
        let deadline = ContinuousClock.now + LiveScanner.timeout
        while range.lowerBound >= watermark {
            if let record = try cursor.retry(damage) { return .record(record) }
            if case .zeros = damage.kind { break }
            // The server truncates a write that has failed.
            if try data.isZero(from: range.lowerBound, to: cursor.end) { return nil }
            guard waitsForWriter, ContinuousClock.now < deadline,
                try data.isZero(from: range.upperBound, to: cursor.end),
                LiveScanner.wasModified(data.file.path, within: LiveScanner.quietSeconds)
            else { break }
            usleep(100_000)
        }
        return if case .zeros = damage.kind { nil } else { step }
    }

    /// Returns whether `damage` may be a partly written last record, which was never acknowledged.
    func isUnfinishedWrite(_ damage: DamagedRange) -> Bool {
        if case .torn = damage.kind { damage.range.lowerBound >= watermark } else { false }
    }

    /// Returns the full message for `damage`, with path and offset.
    func describe(_ damage: DamagedRange) -> String {
        let data = cursor.data
        let range = damage.range
        let file = damage.record.map { "it is a record of file \($0.file(in: data.volume))" }
        let next =
            range.upperBound < cursor.end
            ? "the next one is at \(range.upperBound)" : "nothing follows"
        return "at offset \(range.lowerBound) of \(data.file.path) expected a needle, found "
            + "\(damage.reason); \(file ?? next)"
    }
}
