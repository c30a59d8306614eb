package import Bytes

/// What a record says about an object, an upload or a part, apart from its content.
package struct ObjectMetadata: Sendable, Equatable {
    /// The header of a request that has tags, under which a record also stores them.
    package static let tagsHeader = "x-amz-tagging"
    private static let createOnlyHeader = "create-only"

    /// The user's metadata and the standard headers, which are the only ones that a get passes on.
    package var clientHeaders: [ObjectHeader] = []
    /// The tags as a query string, such as `owner=shop&year=2026`, which a get need not parse.
    package var tags: String?
    package var checksum: StoredChecksum?
    /// The kind of checksum that an open upload's object is to get.
    package var uploadChecksum: UploadChecksum?
    /// Whether an open upload may replace no object.
    package var isCreateOnly = false

    package init(clientHeaders: [ObjectHeader] = [], tags: String? = nil) {
        self.clientHeaders = clientHeaders
        self.tags = tags
    }
}

/// Format 1 stores all fields as one list of headers.
///
/// A reader of that format sends every header that it does not know to clients. A new field
/// therefore needs a new format.
extension ObjectMetadata: FieldCodable {
    private func forEachStoredHeader(_ visit: (ObjectHeader) -> Void) {
        if let checksum { visit(checksum.header) }
        for header in clientHeaders { visit(header) }
        if let tags { visit(ObjectHeader(Self.tagsHeader, tags)) }
        for header in uploadChecksum?.headers ?? [] { visit(header) }
        if isCreateOnly { visit(ObjectHeader(Self.createOnlyHeader, "true")) }
    }

    package func encode(to buffer: inout ByteBuffer) {
        // Every get and put encodes a record, so the list is never built in memory.
        var count: UInt32 = 0
        forEachStoredHeader { _ in count += 1 }
        buffer.writeInteger(count)
        forEachStoredHeader { buffer.put($0) }
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        self.init()
        var headers: [ObjectHeader] = try buffer.take()
        var algorithm: ChecksumAlgorithm?
        var type: String?
        headers.removeAll { header in
            switch header.name {
            case Self.tagsHeader: tags = header.value
            case Self.createOnlyHeader: isCreateOnly = true
            case UploadChecksum.typeHeader: type = header.value
            case UploadChecksum.algorithmHeader:
                algorithm = ChecksumAlgorithm(rawValue: header.value.lowercased())
            case let name where name.hasPrefix(ChecksumAlgorithm.headerPrefix):
                let suffix = String(name.dropFirst(ChecksumAlgorithm.headerPrefix.count))
                checksum = ChecksumAlgorithm(rawValue: suffix).map {
                    StoredChecksum($0, value: header.value)
                }
            default: return false
            }
            return true
        }
        clientHeaders = headers
        if let algorithm, let type { uploadChecksum = UploadChecksum(algorithm, type: type) }
    }
}
