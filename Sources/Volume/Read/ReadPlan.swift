import Bytes
import HTTPServer
import Images
import Model
import Needles
import Platform

/// Builds the response for a stored file: status, headers and byte ranges.
enum ReadPlan {
    /// The maximum compressed size that is decompressed on the event loop, which takes
    /// microseconds.
    static let inlineStoredBytes = 16 << 10
    /// The maximum output of decompression on the event loop; larger files restart on a worker.
    static let inlineUnpackedBytes = 128 << 10
    /// The maximum decompressed size that is buffered.
    ///
    /// Larger files are decompressed twice: once to find the length, and once while sending.
    static let heldBytes = 1 << 20

    /// Returns the response for a file, or for its `resized` image.
    ///
    /// Without `mayBlock`, returns `nil` if the work is too slow for an event loop; the caller then
    /// retries on a worker thread. With `isLean`, a decompressed file is streamed unless it is tiny.
    ///
    /// - Throws: `InflateError`, `ChunkManifestError` or `NeedleError` when the file is unreadable.
    static func response(
        for needle: StoredNeedle, id: FileID, _ ask: ReadRequest, mayBlock: Bool,
        isLean: Bool = false, resized: ResizedImage? = nil
    ) throws -> ReadResponse? {
        let isEmpty = needle.body.length == 0
        let checksum = isEmpty ? 0 : needle.checksum
        let lastModified = lastModified(of: needle)
        let hasTwoForms = needle.isCompressed && resized == nil
        let isPacked = hasTwoForms && sendsGzip(checksum, ask)
        let tag =
            resized.map { EntityTag(checksum, variant: $0.image.checksum) }
            ?? EntityTag(checksum, isPacked: isPacked)
        var response = ReadResponse()
        response.dependsOnCodings = hasTwoForms
        response.tag = tag
        response.lastModified = lastModified
        switch ask.conditions.verdict(tag: tag, lastModified: lastModified) {
        case .met: break
        case .notModified:
            addStored(needle, ask, to: &response)
            response.becomeNotModified()
            return response
        case .failed:
            response.become(412, message: "")
            return response
        }
        guard
            let source = try resized.map(Source.init)
                ?? Source(
                    needle, id: id, ask, isPacked: isPacked, mayBlock: mayBlock, isLean: isLean)
        else { return nil }
        response.acceptsRanges = true
        describe(needle, source, ask, in: &response)
        var range: String?
        if !ask.isHead,
            ask.conditions.allowsRange(
                tag: tag, lastModified: lastModified, now: WallClock.seconds)
        {
            range = ask.range
        }
        choose(source.content, range, in: &response)
        return response
    }

    /// Returns whether the response for a file depends on more than its metadata and first bytes.
    static func needsContent(of needle: StoredNeedle, _ ask: ReadRequest) -> Bool {
        let isPacked = needle.isCompressed && sendsGzip(needle.checksum, ask)
        let tag = EntityTag(needle.checksum, isPacked: isPacked)
        guard ask.conditions.verdict(tag: tag, lastModified: lastModified(of: needle)) == .met
        else { return false }
        return !ask.isHead || needle.isChunkManifest || (needle.isCompressed && !isPacked)
    }

    private static func lastModified(of needle: StoredNeedle) -> UInt64? {
        needle.lastModified == 0 ? nil : needle.lastModified
    }

    /// Returns whether a file that is stored compressed is sent as gzip, rather than decompressed.
    ///
    /// The two encodings have different entity tags. If the client accepts both, and a conditional
    /// header names one of the tags, the client gets that encoding. Otherwise it gets gzip, except
    /// in a range request, because few clients can use a fragment of a gzip stream.
    private static func sendsGzip(_ checksum: UInt32, _ ask: ReadRequest) -> Bool {
        guard ask.codings.acceptsGzip else { return false }
        guard ask.codings.acceptsIdentity else { return true }
        if ask.conditions.names(EntityTag(checksum, isPacked: true)) { return true }
        return ask.range == nil && !ask.conditions.names(EntityTag(checksum))
    }

    /// Sets the content type, file name, encoding and custom headers.
    private static func describe(
        _ needle: StoredNeedle, _ source: Source, _ ask: ReadRequest,
        in response: inout ReadResponse
    ) {
        var name = HeaderText(ask.name)
        var mime: HeaderText
        if let manifest = source.manifest {
            response.isChunked = true
            if name.isNone { name = HeaderText(manifest.name) }
            mime = HeaderText(manifest.mime)
        } else {
            if name.isNone { name = HeaderText(needle.name) }
            mime = HeaderText(needle.mime)
        }
        var newName = HeaderText.none
        if let format = source.format {
            mime = .text(format.mediaType)
            let old = name.withSpan { span in span.indices.map { span[$0] } }
            if case let new = format.renamed(old), new != old, !old.isEmpty {
                name = .bytes(ByteBuffer(bytes: new))
                newName = name
            }
        }
        if mime.withSpan(ContentType.isOpaque) { mime = .none }
        if mime.isNone, let implied = name.withSpan(ContentType.forName) { mime = .text(implied) }
        response.contentType = mime
        if !name.isNone {
            response.naming = .named(name, isAttachment: ask.query?.isDownload ?? false)
        }
        if source.isGzip { response.encoding = .text("gzip") }
        addStored(needle, ask, renamed: newName, to: &response)
    }

    /// Adds the headers stored with the file and those that the query overrides; `renamed` is the
    /// new file name if an image was converted to another format.
    private static func addStored(
        _ needle: StoredNeedle, _ ask: ReadRequest, renamed: HeaderText = .none,
        to response: inout ReadResponse
    ) {
        if needle.pairs != nil { apply(ReadPairs.parse(needle.pairs), to: &response) }
        // A stored `Content-Disposition` still has the old extension, so replace its file name.
        if !renamed.isNone, case .verbatim(let stored) = response.naming {
            let isAttachment = stored.lowercased().hasPrefix("attachment")
            response.naming = .named(
                renamed, isAttachment: isAttachment || ask.query?.isDownload == true)
        }
        if let query = ask.query, !query.overrides.isEmpty { apply(query.overrides, to: &response) }
    }

    /// Adds the custom headers that were stored with the file to the response.
    ///
    /// `Content-Type` and `Content-Encoding` apply only if the response has none yet.
    /// `Content-Disposition` replaces the response's value.
    private static func apply(
        _ pairs: [(name: String, value: String)], to response: inout ReadResponse
    ) {
        for pair in pairs {
            switch pair.name.lowercased() {
            case "content-type":
                if response.contentType.isNone { response.contentType = .text(pair.value) }
            case "content-encoding":
                if response.encoding.isNone { response.encoding = .text(pair.value) }
            case "content-disposition": response.naming = .verbatim(pair.value)
            default: response.pairs.append(pair)
            }
        }
    }

    private static func apply(
        _ overrides: [(header: StaticString, value: String)], to response: inout ReadResponse
    ) {
        for (header, value) in overrides {
            switch "\(header)" {
            case "Content-Type": response.contentType = .text(value)
            case "Content-Encoding": response.encoding = .text(value)
            case "Content-Disposition": response.naming = .verbatim(value)
            case let name:
                response.pairs.removeAll { $0.name.lowercased() == name.lowercased() }
                response.extras.append((header, value))
            }
        }
    }

    /// Sets the status and body according to the `Range` header.
    private static func choose(
        _ content: ReadContent, _ range: String?, in response: inout ReadResponse
    ) {
        let size = content.length
        func refuse(_ message: String) {
            response.become(416, message: message)
            response.acceptsRanges = true
            response.contentRange = "bytes */\(size)"
        }
        switch range.map({ RangeHeader.parse($0.utf8.span, size: size) }) ?? .whole {
        case .whole: send(content, ByteRange(start: 0, length: size), in: &response)
        case .single(let range):
            response.status = 206
            response.contentRange = "bytes \(range.text(of: size))"
            send(content, range, in: &response)
        case .several(let ranges): send(content, ranges, in: &response)
        case .unsatisfiable: refuse("invalid range: failed to overlap\n")
        case .invalid: refuse("invalid range\n")
        }
    }

    private static func send(
        _ content: ReadContent, _ range: ByteRange, in response: inout ReadResponse
    ) {
        guess(content, in: &response)
        if case .bytes(let buffer) = content {
            response.body = .bytes(slice(buffer, range))
        } else {
            response.body = range.length == 0 ? .bytes(ByteBuffer()) : .content(content, range)
        }
    }

    /// Sniffs a missing content type from the start of the file, so that all ranges get the same
    /// type.
    private static func guess(_ content: ReadContent, in response: inout ReadResponse) {
        guard response.contentType.isNone, response.encoding.isNone, content.length > 0 else {
            return
        }
        if case .bytes(let buffer) = content {
            response.contentType = .text(ContentType.sniff(buffer.readableBytesUInt8Span))
        } else {
            response.needsSniff = true
        }
    }

    private static func send(
        _ content: ReadContent, _ ranges: [ByteRange], in response: inout ReadResponse
    ) {
        guess(content, in: &response)
        response.needsSniff = false
        var generator = SystemRandomNumberGenerator()
        let type = response.contentType.withSpan {
            $0.isEmpty ? "application/octet-stream" : text($0)
        }
        let frame = RangeMultipart(size: content.length, contentType: type, using: &generator)
        var parts: [ReadPart] = []
        var length: UInt64 = 0
        func literal(_ text: String) {
            parts.append(.literal(ByteBuffer(string: text)))
            length += UInt64(text.utf8.count)
        }
        for (i, range) in ranges.enumerated() {
            literal(frame.opening(range, isFirst: i == 0))
            parts.append(.content(range))
            length += range.length
        }
        literal(frame.closing)
        response.status = 206
        response.contentType = .text(frame.header)
        guard case .bytes(let buffer) = content else {
            response.body = .parts(content, parts, length: length)
            return
        }
        var joined = ByteBuffer(capacity: Int(clamping: length))
        for part in parts {
            switch part {
            case .literal(let bytes): joined.writeImmutableBuffer(bytes)
            case .content(let range): joined.writeImmutableBuffer(slice(buffer, range))
            }
        }
        response.body = .bytes(joined)
    }

    private static func text(_ bytes: Span<UInt8>) -> String {
        unsafe bytes.withUnsafeBufferPointer { unsafe String(decoding: $0, as: UTF8.self) }
    }

    private static func slice(_ buffer: ByteBuffer, _ range: ByteRange) -> ByteBuffer {
        if range.start == 0, range.length == UInt64(buffer.readableBytes) { return buffer }
        let start = buffer.readerIndex + Int(range.start)
        return buffer.getSlice(at: start, length: Int(range.length)) ?? ByteBuffer()
    }
}
