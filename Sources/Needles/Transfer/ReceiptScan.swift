import Model
import Platform

/// The first part of a copy, in which every record is intact and has been indexed.
struct IntactPrefix: Sendable {
    var builder: IndexBuilder
    var cursor: RecordCursor

    /// Scans a file up to `end`.
    ///
    /// Returns `nil` after any doubt or error, which only ``CopyCheck`` can judge, since that has
    /// the source's index.
    init?(of file: any DiskFile, end: UInt64, paths: VolumePaths) {
        guard let data = try? DataFile(volume: paths.name.id, opening: file),
            let index = try? CopyCheck.makeIndex(paths)
        else { return nil }
        builder = IndexBuilder(index: index, data: data, kind: paths.kind, from: nil)
        cursor = RecordCursor(data, to: end)
        while !cursor.isAtEnd {
            guard case .record(let record)? = try? cursor.next(), record.doubt == nil,
                (try? CopyScan.index(record, of: cursor, into: &builder, summarizes: true)) != nil
            else {
                index.close()
                return nil
            }
        }
    }
}

/// Verifies and indexes a copy from memory while it arrives, which saves reading it back.
///
/// This proves nothing about the disk, so the copy must be verified before another is deleted.
final class ReceiptScan: Sendable {
    let view: ArrivingFile
    private let result = Completion<IntactPrefix?>()

    /// Starts to scan the first `end` bytes; returns `nil` if no thread can be created.
    init?(of file: any DiskFile, end: UInt64, paths: VolumePaths) {
        view = ArrivingFile(file, end: end)
        let isStarted = SystemThread.detachIfPossible(name: "receipt") { [view, result] in
            let prefix = IntactPrefix(of: view, end: end, paths: paths)
            view.close()
            result.complete(prefix)
        }
        guard isStarted else { return nil }
    }

    deinit { view.close() }

    /// Waits for the scan of what has arrived; call it once.
    func finish() -> IntactPrefix? {
        view.close()
        return result.wait()
    }
}
