import BucketMessages
import Bytes
import Model
import Needles
import ReplicaControl

/// Reads the earlier records of a names volume from its data file; all its methods block.
///
/// The server keeps nothing between two requests, and judges nothing: see `BucketHistory`.
struct HistoryScan {
    /// The bytes of the data file after which a page ends; an entry is smaller than its record.
    private static let pageBytes: UInt64 = 4 << 20
    /// The size of records after which a reply ends.
    private static let replyBytes: UInt64 = 2 << 20

    let volume: Volume
    let openID: OpenID

    /// Returns the log with the number of its file, unless the caller's offsets are of another file.
    private func log(from offset: UInt64 = 0, of expected: UInt64?) throws -> (VolumeLog, UInt64) {
        let log = VolumeLog(volume, from: offset)
        let file = openID &+ log.file &* 0x9e37_79b9_7f4a_7c15
        guard expected ?? file == file else {
            throw BucketError(
                .conflict, "volume \(volume.id) was vacuumed or reopened meanwhile: try again")
        }
        return (log, file)
    }

    /// Returns the next changes; `now` is in Unix nanoseconds.
    func page(_ query: HistoryQuery, now: UInt64) throws -> HistoryPage {
        var page = HistoryPage()
        var log: VolumeLog
        (log, page.file) = try self.log(from: query.offset, of: query.file)
        page.now = now
        page.lastChange = log.lastAppend
        page.completeSince = log.completeSince
        var latest: UInt64 = 0
        let start = log.next ?? 0
        while let step = try log.read() {
            func add(_ kind: HistoryPage.Entry.Kind, _ key: NeedleKey = 0, at time: UInt64) {
                page.entries.append(.init(kind, key: key, time: time, offset: step.offset))
            }
            latest = max(latest, step.time)
            switch step.content {
            case .file(let key):
                guard query.keys.contains(key),
                    query.prefix.isEmpty
                        || log.data(of: step).flatMap(NameRecord.name(in:))?.starts(
                            with: query.prefix)
                            != false
                else { break }
                add(.version, key, at: step.time)
            case .delete(let key): if query.keys.contains(key) { add(.delete, key, at: step.time) }
            case .damagedFile(let key): add(.damagedVersion, key, at: step.time)
            case .gap: add(.damage, at: latest)
            case .mark(.copied): add(.gapBegins, at: step.time)
            case .mark(.misdated): add(.gapBegins, at: 0)
            case .mark(.witnessed): add(.gapEnds, at: step.time)
            case .mark(.complete): add(.complete, at: step.time)
            }
            page.next = log.next
            guard let next = page.next, next - start < min(query.byteLimit, Self.pageBytes) else {
                break
            }
        }
        return page
    }

    /// Returns the intact records at the first offsets, under those offsets; `next` counts the offsets read.
    func pastRecords(at offsets: [UInt64], of file: UInt64) throws -> HostReply {
        let (log, _) = try log(of: file)
        var reply = HostReply()
        var bytes: UInt64 = 0
        for (position, offset) in offsets.enumerated() {
            guard bytes < Self.replyBytes else {
                reply.next = UInt64(position)
                break
            }
            guard let needle = try log.file(at: offset, limit: HostRequest.byteLimit / 2),
                let record = try? NameRecord(stored: needle)
            else { continue }
            reply.keys.append(offset)
            reply.records.append(record)
            bytes += needle.length
        }
        return reply
    }
}
