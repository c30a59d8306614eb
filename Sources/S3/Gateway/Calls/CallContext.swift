import Images
import BucketMessages
import Buckets
import Bytes
import Digests
import HTTPServer
import Log
import Model
import S3Client

/// What the handler of a call works with; it is confined to the request's event loop.
final class CallContext {
    /// What all calls of a gateway use.
    final class Shared: Sendable {
        let cache: BucketCache
        let images: ImageProcessor?
        let settings = SettingsCache()
        let memory: TransferMemory
        let failures: FailureLog
        let metrics = GatewayMetrics()
        let outcomes = ClientOutcomes()
        let ignoredACLs: IgnoredACLs

        init(cache: BucketCache, images: ImageProcessor?, memory: TransferMemory, logger: Logger) {
            self.memory = memory
            failures = FailureLog(logger)
            ignoredACLs = IgnoredACLs(logger)
            self.cache = cache
            self.images = images
        }
    }

    /// The size limit of one put, part or copy.
    static let contentLimit: UInt64 = 5 << 30
    private static let documentLimit: UInt64 = 4 << 20

    let call: S3Call
    private let keys: KeyRing
    let shared: Shared
    let memory: TransferMemory.Share
    let cluster: ClusterLink.OnLoop
    private let stream: BodyStream
    /// Who has signed the request, in whichever way.
    private(set) var signer: Identity?
    /// What the signature covers, if it is in the URL.
    private(set) var presignedURL: PresignedURL?
    /// Whether the request claims no signature, not even a wrong one.
    private(set) var isAnonymous = false
    /// Decides the CORS headers of a request from a web page.
    var crossOrigin: CrossOrigin?
    /// The response that begins if a copy or completion takes long.
    private(set) var early: EarlyResponse?
    /// The verified signature, to which those of a body's chunks are chained.
    private var signature: Signature?
    /// A form that has been read up to its file, and the sizes that its policy allows.
    private var form: (body: FormBody, lengths: ClosedRange<UInt64>)?

    init(
        _ call: S3Call, _ stream: BodyStream, _ keys: KeyRing, _ cluster: ClusterLink.OnLoop,
        _ shared: Shared
    ) {
        self.call = call
        self.stream = stream
        self.keys = keys
        self.cluster = cluster
        self.shared = shared
        memory = TransferMemory.Share(
            of: shared.memory, for: Claimant(address: stream.exchange.remoteIP))
    }

    var exchange: Exchange { stream.exchange }
    var identity: Identity { signer ?? anonymous }
    /// What a request without a signature may do.
    var anonymous: Identity { keys.anonymous(at: now) }
    private var now: Int64 { Int64(cluster.wallClock / 1000) }

    /// Verifies the signature in the request's head, if it has one and that is not yet done.
    func authenticate() throws {
        guard signer == nil else { return }
        let now = now
        signature = try Signature(call, keys, now: now)
        if let signature {
            try accept(signature.identity, isPresigned: signature.isPresigned, now: now)
            if signature.isPresigned { presignedURL = PresignedURL(verified: call) }
        } else if let legacy = try LegacySignature(call, now: now) {
            try accept(legacy.signer(of: call, keys), isPresigned: legacy.isPresigned, now: now)
            if legacy.isPresigned { presignedURL = .legacy }
        } else {
            // With an empty header, a page would pass the preflight of a signed request.
            guard call["authorization"] == nil || call["origin"] == nil else {
                throw S3Error(.accessDenied, "the Authorization header is empty")
            }
            isAnonymous = true
        }
    }

    /// Takes the owner of a verified signature for the caller, unless its key has expired.
    private func accept(_ owner: Identity, isPresigned: Bool, now: Int64) throws {
        guard now < owner.expiresAt else {
            throw S3Error(
                .invalidAccessKeyId, "the access key has expired, as the gateway's key file says")
        }
        signer = owner
        memory.claimant.group = isPresigned ? .presigned(owner.keyID) : .signed(owner.keyID)
    }

    /// Reads a form up to its file, and verifies its policy, if it has one.
    func authenticateForm(for bucket: BucketName) async throws {
        let body = try await FormBody(
            stream, type: call["content-type"] ?? "",
            waitingIn: TransferMemory.Share(of: shared.memory, for: memory.claimant))
        try call.adopt(body.fields, fileType: body.fileType)
        let policy = try FormPolicy(body.fields, for: bucket, keys, now: now)
        isAnonymous = policy == nil
        if let policy { try accept(policy.identity, isPresigned: true, now: now) }
        form = (body, policy?.lengths ?? 0...Self.contentLimit)
    }

    func bucket(_ name: BucketName) -> BucketHandle {
        BucketHandle(name, cluster, shared.cache, spare: shared.memory)
    }

    func settings(of name: BucketName) async throws -> SettingsCache.Entry {
        try await shared.settings.entry(of: bucket(name), now: cluster.now)
    }

    /// Throws unless the call's bucket or object exists.
    func requireSubject(in bucket: BucketHandle) async throws {
        if call.name.isEmpty {
            _ = try await BucketLife(bucket).creationTime()
        } else {
            _ = try await BucketObject(call.name, in: bucket).head()
        }
    }

    /// Adds the date at which a lifecycle rule removes the object, if one does.
    func announceExpiry(
        of record: NameRecord, in bucket: BucketHandle, to response: inout S3Response
    )
        async
    {
        // The header decides nothing, so a failure to read the rules fails no request.
        let entry = try? await shared.settings.entry(
            of: bucket, now: cluster.now, lifetime: SettingsCache.announcedLifetime)
        entry?.announceExpiry(of: record, to: &response)
    }

    /// Keeps the connection alive from now on, until the response's document is ready.
    func keepAlive() {
        let cors = crossOrigin?.headers(for: S3Response(), isAnonymous: isAnonymous)
        early = EarlyResponse(exchange, headers: cors ?? [])
    }

    /// Throws once nobody waits for the response, so that a change does not appear long afterwards.
    func requireClient() throws {
        guard exchange.isConnected else { throw S3Error.clientHasLeft }
    }

    /// The URL of the object, as the client reaches it.
    var location: String {
        let isSecure = exchange.isEncrypted || call.sentHeaders["x-forwarded-proto"] == "https"
        let bucket = call.isVirtualHost ? "" : "/\(call.bucket?.description ?? "")"
        return
            "\(isSecure ? "https" : "http")://\(call.sentHeaders["host"] ?? "")\(bucket)/"
            + PercentEncoding.path(call.name)
    }

    /// Takes the memory for passing on stored content of this length, which is about to be fetched.
    func reserve(forContent length: UInt64) throws {
        try memory.take(min(length, shared.cache.settings.chunkSize))
    }

    /// Returns the content of a put, which is the body or the file of a form.
    func content() throws -> CheckedBody {
        try form.map { try CheckedBody($0.body, of: call, lengths: $0.lengths, in: memory) }
            ?? CheckedBody(stream, of: call, signature, limit: Self.contentLimit, in: memory)
    }

    /// Reads a body that is an XML document with one of these roots.
    func document(_ roots: String...) async throws -> XMLTree {
        try XMLTree(await body(limit: Self.documentLimit), roots: roots)
    }

    /// Reads and verifies a whole body that is a document.
    func body(limit: UInt64) async throws -> [UInt8] {
        let body = try CheckedBody(stream, of: call, signature, limit: limit, in: memory)
        let buffer = try await body.read(Int(body.length))
        // The copy and the parsed document take about three times as much again.
        try memory.take(3 * UInt64(buffer.readableBytes))
        let bytes = Array(buffer.readableBytesView)
        _ = try await body.verify(md5: HashFunction.md5.digest(bytes))
        return bytes
    }

    /// Opens the source of a copy, or returns `nil` if the call is none.
    func copySource(allowsRange: Bool = false) async throws -> CopySource? {
        guard let source = try call.copySource() else { return nil }
        let conditions = try Conditions(ofSource: call)
        keepAlive()
        let reader = try await BucketObject(source.name, in: bucket(source.bucket)).get { record in
            try conditions.require(record)
            var range = 0..<record.contentSize
            if let text = call["x-amz-copy-source-range"] {
                guard allowsRange, let asked = RangeRequest(text), let first = asked.first,
                    let last = asked.last
                else {
                    throw S3Error(
                        .invalidArgument,
                        "x-amz-copy-source-range is for parts, and must be bytes=first-last")
                }
                guard last < record.contentSize else {
                    // AWS has 416 only for the range of a get.
                    var error = S3Error(.invalidRange, "the source has \(record.contentSize) bytes")
                    error.status = 400
                    throw error
                }
                range = first..<last + 1
            }
            guard range.count <= Self.contentLimit else {
                throw S3Error(.invalidRequest, "copy more than 5 GiB in parts")
            }
            // One chunk is read while another is filled.
            for _ in 0..<2 { try reserve(forContent: UInt64(range.count)) }
            return range
        }
        return CopySource(reader, until: exchange.inputEnd)
    }
}
