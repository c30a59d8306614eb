import Backup
import Bytes
import ClusterClient
import CommandSupport
import Model
import Needles
import ReplicaControl

/// The file list that `weed export` prints, in SeaweedFS's columns or as JSON Lines.
final class ExportListing: ExportList {
    private let format: OutputFormat
    private var output = StandardOutput()

    init(_ format: OutputFormat) {
        self.format = format
        guard format == .text else { return }
        output.line("key\tname\tsize\tgzip\tmime\tmodified\tttl\tdeleted\tstart\tstop")
    }

    var isOpen: Bool { output.isOpen }

    func add(
        _ needle: StoredNeedle, id: FileID, at range: Range<UInt64>, isDeleted: Bool,
        isTombstone: Bool
    ) {
        let name = isTombstone ? "*tombstone" : needle.name.map { String(buffer: $0) } ?? ""
        let mime = needle.mime.map { String(buffer: $0) } ?? ""
        guard format == .json else {
            let columns: [any CustomStringConvertible] = [
                id, Terminal.line(name), needle.length, needle.isCompressed, Terminal.line(mime),
                ExportTime.text(needle.lastModified ?? 0), needle.ttl, isDeleted, range.lowerBound,
                range.upperBound,
            ]
            return output.line(columns.map(\.description).joined(separator: "\t"))
        }
        var json = JSONWriter()
        json.object {
            $0.field("fid", "\(id)")
            $0.field("name", name)
            $0.field("size", needle.length)
            $0.field("gzip", needle.isCompressed)
            $0.field("chunked", needle.isChunkManifest)
            $0.field("mime", mime)
            $0.field("modified", needle.lastModified ?? 0)
            $0.field("ttl", "\(needle.ttl)")
            $0.field("deleted", isDeleted)
            $0.field("start", range.lowerBound)
            $0.field("stop", range.upperBound)
        }
        output.line(json.text)
    }

    func finish() throws(CommandFailure) { try output.finish() }
}

/// Formats and parses times such as `2006-01-02T15:04:05`, in the local time zone.
enum ExportTime {
    private static let layout = "YYYY-MM-DDThh:mm:ss"

    static func text(_ seconds: UInt64) -> String { Timestamp(seconds: seconds).localText(layout) }

    /// Parses a time to Unix seconds, or returns `nil` if it is invalid; times before 1970 give 0.
    static func parse(_ text: String) -> UInt64? {
        Timestamp(local: text, layout: layout).map { UInt64(clamping: $0.seconds) }
    }
}
