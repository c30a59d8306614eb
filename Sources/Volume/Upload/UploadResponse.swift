import Bytes
import HTTPServer
import ReplicaControl

/// The response to a client's successful upload.
struct UploadResponse {
    let name: String
    let mime: String
    /// The uncompressed size in bytes.
    let size: UInt64
    let checksum: UInt32
    /// The verified MD5 that the client sent; empty if it sent none.
    var contentMD5 = ""
    var ignored: [IgnoredPart] = []

    /// Flags the bytes that `JSONWriter` may escape; 0xE2 begins U+2028 and U+2029.
    private static let escaped = ByteFlags {
        $0 < 0x20 || $0 == 0xe2 || "\"&<>\\".utf8.contains($0) ? 1 : 0
    }

    /// Counts the upload and sends the response; called on the event loop.
    func send(to request: HTTPRequest, _ exchange: Exchange, from handler: WriteHandler) {
        handler.counters.count(handler.counters.writes)
        let tag = EntityTag(checksum)
        let isPretty = request.wantsPretty
        var buffer = exchange.takeRecordBuffer(capacity: 256)
        if isPretty || !tag.withSpan({ writePlainJSON(tag: $0, into: &buffer) }) {
            buffer.writeBytes(json(pretty: isPretty).bytes)
        }
        let body = buffer.readerIndex..<buffer.writerIndex
        let lines =
            request.hasHeader("origin") ? handler.crossOriginUploadLines : handler.uploadLines
        exchange.respond(201, record: consume buffer, body: body) { headers, _ in
            headers.add(lines: lines)
            tag.withSpan { headers.add("Etag", formatted: $0) }
            guard contentMD5.isEmpty else { return headers.add("Content-Md5", contentMD5) }
            headers.add("Content-Md5", formatted: Span())
        }
    }

    /// Returns the body of the response.
    func json(pretty: Bool) -> JSONWriter {
        var json = JSONWriter(pretty: pretty)
        json.object {
            if !name.isEmpty { $0.field("name", name) }
            if size > 0 { $0.field("size", size) }
            $0.field("eTag", PreparedUpload.eTag(checksum))
            if !mime.isEmpty { $0.field("mime", mime) }
            if !contentMD5.isEmpty { $0.field("contentMd5", contentMD5) }
            $0.field("ignoredFields", unlessEmpty: ignored.filter { !$0.isFile }.map(\.name))
            $0.field("ignoredFiles", unlessEmpty: ignored.filter(\.isFile).map(\.name))
        }
        return json
    }

    /// Writes the same bytes as ``json(pretty:)`` without allocating; `tag` is the quoted ETag.
    ///
    /// Returns `false` and writes nothing if a text needs escaping or the fields are unusual.
    func writePlainJSON(tag: Span<UInt8>, into json: inout ByteBuffer) -> Bool {
        writePlainJSON(name: name.utf8.span, mime: mime.utf8.span, tag: tag, into: &json)
    }

    private func writePlainJSON(
        name: Span<UInt8>, mime: Span<UInt8>, tag: Span<UInt8>, into json: inout ByteBuffer
    ) -> Bool {
        guard size > 0, contentMD5.isEmpty, ignored.isEmpty, Self.escaped.union(of: name) == 0,
            Self.escaped.union(of: mime) == 0
        else { return false }
        if name.isEmpty {
            json.writeStaticString(#"{"size":"#)
        } else {
            json.writeStaticString(#"{"name":""#)
            unsafe json.writeBytes(name.bytes)
            json.writeStaticString(#"","size":"#)
        }
        json.writeDecimal(size)
        json.writeStaticString(#","eTag":"#)
        unsafe json.writeBytes(tag.bytes)
        if mime.isEmpty {
            json.writeStaticString("}")
        } else {
            json.writeStaticString(#","mime":""#)
            unsafe json.writeBytes(mime.bytes)
            json.writeStaticString(#""}"#)
        }
        return true
    }
}
