import BucketMessages
import Buckets
import Bytes
import HTTPServer
import Images
import Model
import Sockets

/// The calls that get an object, or its head.
struct ReadCall {
    /// The content type of an object that was stored without one.
    static let defaultType = "binary/octet-stream"

    let context: CallContext
    let object: BucketObject

    private var call: S3Call { context.call }

    private var resize: Resize? { call.http.hasQuery ? Resize(call.query.items) : nil }

    /// Returns the response of ``get()`` if it needs no wait, as for a small object in the page cache.
    func getAtOnce() throws -> S3Response? {
        guard resize == nil,
            let settings = context.shared.settings.cachedEntry(
                of: object.bucket.name, now: context.cluster.now,
                lifetime: SettingsCache.announcedLifetime),
            let (record, content) = object.getAtOnce(expectsContent: call.http.method == .get),
            content != nil || call.http.method == .head
        else { return nil }
        var (response, range) = try head(of: record)
        settings.announceExpiry(of: record, to: &response)
        guard !range.isEmpty else { return response }
        // The bytes go out with the head during this call, so they need no reservation.
        guard let bytes = content?.part(range) else { return nil }
        response.body = .bytes(bytes)
        return response
    }

    /// Serves GetObject and HeadObject, with a thumbnail if the query has image parameters.
    func get() async throws -> S3Response {
        guard var resize, let images = context.shared.images else { return try await getAsStored() }
        resize.mayEnlarge = context.signer != nil && context.presignedURL?.coversQuery != false
        let record = try await object.head()
        let claimant = context.memory.claimant
        let caller = ImageCaller(
            group: claimant.group, client: claimant, isPublic: claimant.isPublic
        ) { [inputEnd = context.exchange.inputEnd] in inputEnd.isReached }
        switch try await Thumbnail(
            of: record, in: object.bucket, resize, images, for: caller, on: context.cluster.loop)
        {
        case .made(let description, let bytes):
            var (response, range) = try head(of: description)
            if !range.isEmpty {
                // Even a short range keeps the whole image in memory.
                try context.memory.take(UInt64(bytes.readableBytes))
                var part = bytes.part(range)
                response.body = .stream(
                    length: UInt64(range.count), source: Download(context) { part.take() })
            }
            return response
        case .asStored(let isTemporary):
            var response = try await getAsStored()
            // A cache must not keep the full image under the thumbnail's URL.
            if isTemporary {
                response.headers =
                    response.headers.filter { $0.name != "cache-control" } + [
                        ObjectHeader("Cache-Control", "no-store")
                    ]
            }
            return response
        }
    }

    /// Returns the response without its body, and the range that the body has to have.
    private func head(of record: NameRecord) throws -> (S3Response, Range<UInt64>) {
        guard try Conditions(call).isModified(record) else {
            return (
                S3Response(
                    status: 304, headers: try headers(of: record, isWhole: false), body: .none),
                0..<0
            )
        }
        let part = try range(of: record)
        let range = part ?? 0..<record.contentSize
        var response = S3Response(
            headers: try headers(of: record, isWhole: part == nil),
            body: .omitted(length: UInt64(range.count)))
        if let part, !part.isEmpty {
            response.status = 206
            response.headers.append(
                ObjectHeader(
                    "Content-Range",
                    "bytes \(part.lowerBound)-\(part.upperBound - 1)/\(record.contentSize)"))
        }
        return (response, call.http.method == .get ? range : 0..<0)
    }

    /// Sends the stored bytes; ``BucketObject/get(pieceLimit:expectsContent:_:)`` has the steps.
    private func getAsStored() async throws -> S3Response {
        var response = S3Response()
        let pieceLimit = context.memory.pieceLimit
        // The head is made anew for each version that the get tries, so it fits the bytes that follow.
        let reader = try await object.get(
            pieceLimit: pieceLimit, expectsContent: call.http.method == .get
        ) { record in
            let range: Range<UInt64>
            (response, range) = try head(of: record)
            try context.reserve(forContent: min(pieceLimit, UInt64(range.count)))
            return range
        }
        await context.announceExpiry(of: reader.record, in: object.bucket, to: &response)
        guard reader.length > 0 else { return response }
        if reader.isFetched, reader.length <= Download.smallSize,
            let bytes = try await reader.next()
        {
            response.body = .bytes(bytes)
        } else {
            response.body = .stream(length: reader.length, source: Download(context, reader.next))
        }
        return response
    }

    /// Returns the range that the call asks for, or `nil` for the whole object.
    private func range(of record: NameRecord) throws -> Range<UInt64>? {
        guard let number = try call.number("partNumber", in: MultipartUpload.partNumbers) else {
            // A resumed download must not continue with another version.
            if let version = call["if-range"], !record.etag.isNamed(by: version[...]),
                HTTPDate.parse(version) != Int64(record.modified / 1000)
            {
                return nil
            }
            return try call["range"].flatMap(RangeRequest.init)?.resolve(in: record.contentSize)
        }
        guard call["range"] == nil else {
            throw S3Error(.invalidRequest, "ask for a range or for a part, but not both")
        }
        guard number <= max(1, record.etag.parts) else {
            throw S3Error(.invalidPartNumber, "the object has no part \(number)")
        }
        // A part begins after the extents of all earlier parts.
        func start(_ part: Int) -> UInt64 {
            record.extents.reduce(0) { $0 + ($1.part < part ? UInt64($1.size) : 0) }
        }
        return start(number)..<start(number + 1)
    }

    /// Returns the response's headers; the stored checksum describes only a whole object.
    private func headers(of record: NameRecord, isWhole: Bool) throws -> [ObjectHeader] {
        var headers: [ObjectHeader] = []
        headers.reserveCapacity(record.metadata.clientHeaders.count + 8)
        headers += record.metadata.clientHeaders
        if let tags = record.metadata.tags,
            context.identity.mayReadTags(object.bucket.name, object.name)
        {
            // By this extension of MinIO's, `mc mirror --preserve` gets the tags that it copies.
            if call["x-amz-tagging-directive"] == "ACCESS" {
                headers.append(ObjectHeader(ObjectMetadata.tagsHeader, tags))
            }
            let count = tags.split(separator: "&").count
            headers.append(ObjectHeader("x-amz-tagging-count", "\(count)"))
        }
        if isWhole, call["x-amz-checksum-mode"]?.uppercased() == "ENABLED" {
            headers += record.metadata.checksum?.headers ?? []
        }
        for name in S3Call.contentHeaders where !call.query.items.isEmpty {
            guard let value = call.query["response-\(name)"] else { continue }
            guard context.signer != nil else {
                throw S3Error(.invalidRequest, "only a signed request can set response-\(name)")
            }
            headers = headers.filter { $0.name != name } + [ObjectHeader(name, value)]
        }
        if !headers.contains(where: { $0.name == "content-type" }) {
            headers.append(ObjectHeader("Content-Type", Self.defaultType))
        }
        if record.etag.parts > 0, call.query["partNumber"] != nil {
            headers.append(ObjectHeader("x-amz-mp-parts-count", "\(record.etag.parts)"))
        }
        headers += [
            ObjectHeader("ETag", record.etag.quoted), ObjectHeader("Accept-Ranges", "bytes"),
            ObjectHeader(
                "Last-Modified", HTTPDate.format(unixSeconds: Int64(record.modified / 1000))),
        ]
        return headers
    }
}

/// Sends an object chunk by chunk, and keeps its memory reserved until the end.
private final class Download: BodySource {
    /// The size up to which a response goes out with its head, and needs no reservation meanwhile.
    static let smallSize: UInt64 = 128 << 10

    private let read: () async throws -> ByteBuffer?
    private let loop: Loop
    private var memory: TransferMemory.Share?
    /// Logs and counts a failure, of which the client sees only the broken connection.
    private let report: (S3Error) -> Void

    init(_ context: CallContext, _ read: @escaping () async throws -> ByteBuffer?) {
        self.read = read
        loop = context.cluster.loop
        memory = context.memory
        report = {
            [
                shared = context.shared, request = context.call.http, signer = context.signer,
                bucket = context.call.bucket
            ] in
            shared.failures.note($0, of: request, by: signer, isLate: true)
            shared.metrics.count(.getObject, status: $0.status)
            if let bucket { shared.outcomes.noteBrokenGet(from: bucket, status: $0.status) }
        }
    }

    func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
        let work = OnLoop((read: read, report: report, then: then), on: loop)
        loop.spawn {
            do {
                let piece = try await work.here.read()
                work.here.then(.success(piece))
            } catch {
                work.here.report(S3Error(error))
                work.here.then(.failure(error))
            }
        }
    }

    func finished() { memory = nil }
}
