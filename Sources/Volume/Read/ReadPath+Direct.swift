import Access
import Bytes
import HTTPServer
import Model
import Needles
import Replication
import Sockets

extension ReadPath {
    /// The initial capacity of the record buffer, which grows for larger records.
    private static let recordBytes = 4 << 10
    /// The maximum number of retries while a record is being loaded into the page cache.
    static let retryLimit = 4

    /// The fast path for a plain read of a small, cached file; called on the event loop.
    ///
    /// The response head is written in front of the data in the record buffer, so both are sent in
    /// one write without a copy. A cache miss starts the disk read and is retried in the next few
    /// loop iterations, which avoids waking a thread if the disk is fast.
    ///
    /// - Returns: `false` if the caller must use ``serve(_:_:fileID:urlName:context:)``. Both paths
    ///   produce identical responses.
    static func serveDirectly(
        _ request: HTTPRequest, _ exchange: Exchange, fileID: FileID, context: ReadContext,
        retries: Int = retryLimit
    ) -> Bool {
        guard isPlain(request), let volume = context.store.volume(fileID.volume),
            case .files = volume.kind, case .local = context.replicas.reads.rule(of: volume)
        else { return false }
        var record = exchange.takeRecordBuffer(capacity: recordBytes)
        var isOnItsWay = false
        guard
            let found = volume.readRanges(
                fileID.key, cookie: fileID.cookie, into: &record, headroom: record.readerIndex,
                isOnItsWay: &isOnItsWay),
            !found.isCompressed
        else {
            exchange.giveBack(record)
            guard isOnItsWay, retries > 0 else { return false }
            exchange.loop.later {
                if serveDirectly(
                    request, exchange, fileID: fileID, context: context, retries: retries - 1)
                {
                    return
                }
                serve(request, exchange, fileID: fileID, urlName: nil, context: context)
            }
            return true
        }
        exchange.respond(200, record: record, body: found.data) { headers, record in
            headers.add(lines: context.directLines)
            if context.access.guardsReads {
                ReadResponse.protect(&headers, under: context.access.policy)
            }
            describe(found, record, &headers)
        }
        return true
    }

    /// Whether the request has no query or header that affects the response.
    private static func isPlain(_ request: HTTPRequest) -> Bool {
        !request.hasQuery && !request.hasHeader("range") && !request.hasHeader("if-none-match")
            && !request.hasHeader("if-modified-since") && !request.hasHeader("if-match")
            && !request.hasHeader("if-unmodified-since") && !request.hasHeader("origin")
    }

    /// Writes the file's headers, in the same order as `ReadResponse.write`.
    private static func describe(
        _ found: NeedleRanges, _ record: ByteBuffer, _ headers: inout HeaderWriter
    ) {
        let bytes = record.readableBytesUInt8Span
        let base = record.readerIndex
        let name = bytes.extracting(found.name.lowerBound - base..<found.name.upperBound - base)
        if !name.isEmpty {
            Disposition.withValue(name: name, isAttachment: false) {
                headers.add("Content-Disposition", formatted: $0)
            }
        }
        let mime = bytes.extracting(found.mime.lowerBound - base..<found.mime.upperBound - base)
        if !mime.isEmpty, !ContentType.isOpaque(mime) {
            headers.add("Content-Type", bytes: mime)
        } else if let implied = ContentType.forName(name) {
            headers.add("Content-Type", implied)
        } else {
            let data = bytes.extracting(
                found.data.lowerBound - base..<found.data.upperBound - base)
            headers.add("Content-Type", ContentType.sniff(data))
        }
        EntityTag(found.checksum).withSpan { headers.add("Etag", formatted: $0) }
        if found.lastModified > 0 {
            let second = Int64(clamping: min(found.lastModified, headers.second))
            headers.add("Last-Modified", dateUnixSeconds: second)
        }
    }
}
