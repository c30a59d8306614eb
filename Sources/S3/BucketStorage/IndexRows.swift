import BucketMessages
import Bytes
import Model
import Needles

/// The rows of an ordered index, each of which has a record's key, fingerprint and summary.
extension OrderedIndex.Row {
    /// A byte that sorts after every name, because UTF-8 never has it.
    fileprivate static let last = UInt8.max

    /// Returns the row of an object or upload; the uploads of one name sort by their ids.
    init(_ needle: StoredNeedle, in volume: Volume) throws {
        try self.init(
            NameRecord(stored: needle), key: needle.id, fingerprint: volume.fingerprint(of: needle))
    }

    /// The row's name begins with 0 for an object and 1 for an upload, which keeps the listings apart.
    init(_ record: NameRecord, key: NeedleKey, fingerprint: UInt64) {
        var value = ByteBuffer(capacity: 80)
        value.writeInteger(key)
        value.writeInteger(fingerprint)
        ListedName.Summary(record).encode(to: &value)
        self.init(
            name: record.kind == .object
                ? [0] + record.name : [1] + record.name + Self.suffix(record.upload),
            value: Array(value.readableBytesView))
    }

    /// Returns what follows the name in an upload's row; without an id, it sorts after all of that name.
    fileprivate static func suffix(_ upload: UploadID?) -> [UInt8] {
        [0] + (upload.map { Array($0.description.utf8) } ?? [last])
    }
}

extension OrderedIndex {
    /// Returns one page of a listing, whose cost does not depend on the names that it skips.
    func list(_ query: ListQuery) throws -> HostReply {
        let space: [UInt8] = [query.listsUploads ? 1 : 0]
        let prefix = space + query.prefix
        let isWithinName = query.listsUploads && !query.after.isEmpty
        // Appending a zero gives the first possible name after the marker.
        let after = space + query.after + (isWithinName ? Row.suffix(query.afterUpload) : []) + [0]
        var next: [UInt8]? = prefix.lexicographicallyPrecedes(after) ? after : prefix
        var reply = HostReply()
        reply.names.reserveCapacity(query.limit)
        var fields = ByteBuffer()
        // The entry after a full page is not added, and only proves that more follow.
        func add(_ entry: ListedName) -> Bool {
            reply.isTruncated = reply.names.count == query.limit
            if !reply.isTruncated { reply.names.append(entry) }
            return !reply.isTruncated
        }
        while query.limit > 0, let first = next.take() {
            try scan(from: first) { row in
                guard row.name.starts(with: prefix) else { return false }
                let name = row.name.dropFirst().dropLast(
                    query.listsUploads ? UploadID.textLength + 1 : 0)
                fields.clear()
                fields.writeBytes(row.value[16...])
                let summary = try ListedName.Summary(from: &fields)
                // A closed upload has no id in its summary. A prefix may also have matched beyond a
                // shorter name, into its id.
                if query.listsUploads, summary.upload == nil || name.count < query.prefix.count {
                    return true
                }
                guard let common = query.commonPrefix(of: name) else {
                    return add(ListedName(Array(name), summary))
                }
                // The scan begins anew after all names of the common prefix, which an earlier page
                // has listed if the marker lies within it.
                if query.after.starts(with: common) || add(ListedName(common, nil)) {
                    next = space + common + [Row.last]
                }
                return false
            }
        }
        return reply
    }
}

extension ListQuery {
    /// Returns the name up to and with the first delimiter after the prefix, if it has one.
    fileprivate func commonPrefix(of name: ArraySlice<UInt8>) -> [UInt8]? {
        guard let byte = delimiter.first else { return nil }
        return name.indices.dropFirst(prefix.count)
            .first { name[$0] == byte && name[$0...].starts(with: delimiter) }
            .map { Array(name[..<($0 + delimiter.count)]) }
    }
}
