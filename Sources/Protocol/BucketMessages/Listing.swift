package import Bytes

/// A request for one page of a bucket's objects, or of its unfinished uploads.
package struct ListQuery: Sendable, FieldCodable {
    package static let pageLimit = 1000

    package var listsUploads = false
    package var prefix: [UInt8] = []
    /// Names that have this after the prefix are combined into one entry, unless it is empty.
    package var delimiter: [UInt8] = []
    /// The name or common prefix after which the page begins.
    package var after: [UInt8] = []
    /// The upload of the name ``after`` after which the page begins, if not after all of them.
    package var afterUpload: UploadID?
    package var limit = ListQuery.pageLimit

    package init() {}

    package func encode(to buffer: inout ByteBuffer) {
        buffer.put(flag: listsUploads)
        for bytes in [prefix, delimiter, after] { buffer.put(bytes: bytes) }
        buffer.put(afterUpload)
        buffer.writeInteger(UInt16(limit))
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        listsUploads = try buffer.flag()
        prefix = try buffer.bytes()
        delimiter = try buffer.bytes()
        after = try buffer.bytes()
        afterUpload = try buffer.take()
        limit = min(Self.pageLimit, Int(try buffer.integer() as UInt16))
    }
}

/// An object, an upload or a common prefix in a listing.
package struct ListedName: Sendable, FieldCodable {
    /// What a listing says about a record.
    package struct Summary: Sendable, FieldCodable {
        package let size: UInt64
        package let modified: UInt64
        package let etag: ETag
        /// The id of an upload that is still open.
        package let upload: UploadID?

        package init(_ record: NameRecord) {
            size = record.contentSize
            modified = record.modified
            etag = record.etag
            upload = record.kind == .openUpload ? record.upload : nil
        }

        package func encode(to buffer: inout ByteBuffer) {
            buffer.put(size)
            buffer.put(modified)
            buffer.put(etag)
            buffer.put(upload)
        }

        package init(from buffer: inout ByteBuffer) throws(BucketError) {
            size = try buffer.take()
            modified = try buffer.take()
            etag = try buffer.take()
            upload = try buffer.take()
        }
    }

    package let name: [UInt8]
    /// The value is `nil` for a common prefix.
    package let summary: Summary?

    package init(_ name: [UInt8], _ summary: Summary?) {
        self.name = name
        self.summary = summary
    }

    package func encode(to buffer: inout ByteBuffer) {
        buffer.put(bytes: name)
        buffer.put(summary)
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        try self.init(buffer.bytes(), buffer.take())
    }
}
