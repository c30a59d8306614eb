import BucketMessages
import Buckets
import Bytes
import HTTPServer
import Model
import Sockets

/// The calls for one object.
struct ObjectCalls {
    let context: CallContext
    let object: BucketObject

    private var call: S3Call { context.call }

    func put() async throws -> S3Response {
        guard call.query["partNumber"] == nil else {
            throw S3Error.invalidArgument("a part needs its uploadId")
        }
        guard call["content-range"] == nil else {
            throw S3Error.notImplemented("Content-Range in a put")
        }
        if call["x-amz-copy-source"] != nil { return .copied(try await copy(), "CopyObjectResult") }
        return .stored(
            try await object.put(
                context.content(), headers: call.objectHeaders(), if: Conditions(call).require))
    }

    private func copy() async throws -> NameRecord {
        let directive = call["x-amz-metadata-directive"] ?? "COPY"
        guard ["COPY", "REPLACE"].contains(directive) else {
            throw S3Error.invalidArgument("x-amz-metadata-directive must be COPY or REPLACE")
        }
        let replacement = directive == "REPLACE" ? try call.objectHeaders() : nil
        func headers(_ source: NameRecord) -> [ObjectHeader] {
            replacement.map { source.headers.filter(\.isChecksum) + $0 } ?? source.headers
        }
        let isOntoItself =
            try call.copySource().map { $0 == (object.bucket.name, object.name) } == true
        if !isOntoItself, let source = try await context.copySource() {
            return try await object.put(
                source, headers: headers(source.record), if: Conditions(call).require)
        }
        guard replacement != nil || call["x-amz-storage-class"] != nil else {
            throw S3Error.invalidRequest("a copy onto itself must replace the object's metadata")
        }
        return try await object.setHeaders(headers) {
            try context.sourceConditions.require($0)
            try Conditions(call).require($0)
        }
    }

    func delete() async throws -> S3Response {
        try await object.delete(if: Conditions(call).require)
        return .noContent
    }

    func tags() async throws -> S3Response {
        _ = try await object.head()
        return .document("Tagging") { $0.group("TagSet") { _ in } }
    }

    func get() async throws -> S3Response {
        var response = S3Response()
        let reader = try await object.get { record in
            guard try Conditions(call).isModified(record) else {
                response = S3Response(
                    status: 304, headers: try headers(of: record, isWhole: false), body: .none)
                return 0..<0
            }
            let part = try range(of: record)
            let range = part ?? 0..<record.size
            response = S3Response(
                headers: try headers(of: record, isWhole: part == nil),
                body: .omitted(length: UInt64(range.count)))
            if let part, !part.isEmpty {
                response.status = 206
                response.headers.append(
                    ObjectHeader(
                        "Content-Range",
                        "bytes \(part.lowerBound)-\(part.upperBound - 1)/\(record.size)"))
            }
            guard call.http.method == .get else { return 0..<0 }
            try context.reserve(forContent: UInt64(range.count))
            return range
        }
        guard reader.length > 0 else { return response }
        if reader.isFetched, reader.length <= Download.smallSize,
            let bytes = try await reader.next()
        {
            response.body = .bytes(bytes)
        } else {
            response.body = .stream(length: reader.length, source: Download(reader, context))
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
            return try call["range"].flatMap(RangeRequest.init)?.resolve(in: record.size)
        }
        guard call["range"] == nil else {
            throw S3Error.invalidRequest("ask for a range or for a part, but not both")
        }
        guard number <= max(1, record.etag.parts) else {
            throw S3Error(416, "InvalidPartNumber", "the object has no part \(number)")
        }
        func start(_ part: Int) -> UInt64 {
            record.extents.reduce(0) { $0 + ($1.part < part ? UInt64($1.size) : 0) }
        }
        return start(number)..<start(number + 1)
    }

    private func headers(of record: NameRecord, isWhole: Bool) throws -> [ObjectHeader] {
        let showsChecksum = isWhole && call["x-amz-checksum-mode"] == "ENABLED"
        var headers = record.headers.filter { showsChecksum || !$0.isChecksum }
        for name in S3Call.contentHeaders where !call.query.items.isEmpty {
            guard let value = call.query["response-\(name)"] else { continue }
            guard context.signature != nil else {
                throw S3Error.invalidRequest("only a signed request can set response-\(name)")
            }
            headers = headers.filter { $0.name != name } + [ObjectHeader(name, value)]
        }
        if !headers.contains(where: { $0.name == "content-type" }) {
            headers.append(ObjectHeader("Content-Type", "binary/octet-stream"))
        }
        if record.etag.parts > 0, call.query["partNumber"] != nil {
            headers.append(ObjectHeader("x-amz-mp-parts-count", "\(record.etag.parts)"))
        }
        return headers + [
            ObjectHeader("ETag", record.etag.quoted), ObjectHeader("Accept-Ranges", "bytes"),
            ObjectHeader(
                "Last-Modified", HTTPDate.format(unixSeconds: Int64(record.modified / 1000))),
        ]
    }
}

/// Sends an object chunk by chunk, and keeps its memory reserved until the end.
private final class Download: BodySource {
    /// The size up to which a response goes out with its head, and needs no reservation meanwhile.
    static let smallSize: UInt64 = 64 << 10

    private let reader: ObjectReader
    private let loop: Loop
    private var memory: TransferMemory.Share?

    init(_ reader: ObjectReader, _ context: CallContext) {
        self.reader = reader
        loop = context.cluster.loop
        memory = context.memory
    }

    func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void) {
        let work = OnLoop((reader: reader, then: then), on: loop)
        loop.spawn {
            do {
                let piece = try await work.here.reader.next()
                work.here.then(.success(piece))
            } catch {
                work.here.then(.failure(error))
            }
        }
    }

    func finished() { memory = nil }
}
