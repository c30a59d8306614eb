import Backup
import Bytes
import ClusterClient
import CommandSupport
import Glibc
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
    static func text(_ seconds: UInt64) -> String {
        var time = time_t(clamping: seconds)
        var fields = unsafe tm()
        unsafe localtime_r(&time, &fields)
        var text = [CChar](repeating: 0, count: 32)
        let count = unsafe strftime(&text, text.count, "%Y-%m-%dT%H:%M:%S", &fields)
        return String(decoding: text[..<count].map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Parses a time to Unix seconds, or returns `nil` if it is invalid; times before 1970 give 0.
    static func parse(_ text: String) -> UInt64? {
        guard let match = text.wholeMatch(of: /(\d{4})-(\d\d)-(\d\d)T(\d\d):([0-5]\d):([0-5]\d)/)
        else { return nil }
        let parts = [match.1, match.2, match.3, match.4, match.5, match.6].compactMap { CInt($0) }
        guard parts.count == 6 else { return nil }
        var fields = unsafe tm()
        unsafe fields.tm_year = parts[0] - 1900
        unsafe fields.tm_mon = parts[1] - 1
        unsafe fields.tm_mday = parts[2]
        unsafe fields.tm_hour = parts[3]
        unsafe fields.tm_min = parts[4]
        unsafe fields.tm_sec = parts[5]
        unsafe fields.tm_isdst = -1
        let seconds = unsafe mktime(&fields)
        // Reject dates such as February 30, which `mktime` moves to the next month.
        guard unsafe fields.tm_mday == parts[2], unsafe fields.tm_mon == parts[1] - 1 else {
            return nil
        }
        return UInt64(clamping: seconds)
    }
}
