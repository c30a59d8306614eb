import BucketMessages
package import Buckets
package import HTTPServer
import Locks
package import Log
import Platform
import Sockets

/// Serves S3 requests: it checks each one's signature and permission, and passes it to its handler.
package final class S3Gateway: RequestHandler {
    /// How long a stop waits for the deletion of replaced chunks.
    private static let cleanupGrace = Duration.seconds(3)

    private let cluster: ClusterLink
    private let cache: BucketCache
    private let domains: [String]
    private let logger: Logger
    private let keys: Mutex<KeyRing>
    private let memory = TransferMemory()

    /// Creates a gateway; a request to a host below one of `domains` names its bucket there.
    package init(
        _ cluster: ClusterLink, _ cache: BucketCache, keys: KeyRing, domains: [String],
        logger: Logger
    ) {
        self.cluster = cluster
        self.cache = cache
        self.keys = Mutex(keys)
        self.domains = domains.map { $0.lowercased() }.sorted { $0.count > $1.count }
        self.logger = logger.countingRepeats()
    }

    package func replaceKeys(with new: KeyRing) { keys.withLock { $0 = new } }

    /// Closes the connections to the cluster, once no more requests arrive.
    package func stop() async {
        let deadline = ContinuousClock.now + Self.cleanupGrace
        while cache.cleanups > 0, .now < deadline { try? await Task.sleep(for: .milliseconds(10)) }
        cluster.close()
    }

    package func handle(_ request: HTTPRequest, _ exchange: Exchange) {
        exchange.loop.spawn { [self] in
            let stream = BodyStream(exchange)
            let response: S3Response
            do {
                response = try await serve(request, stream, on: exchange.loop)
            } catch {
                let error = S3Error(error)
                if error.status >= 500, error.status != 501 {
                    logger.warning(
                        "an S3 request has failed",
                        metadata: ["code": error.code, "error": error.message])
                }
                response = .failure(error)
            }
            exchange.respond(HTTPStatus(response.status), body: response.body) {
                for header in response.headers { $0.add(name: header.name, header.value) }
            }
            stream.release()
        }
    }

    private func serve(_ request: HTTPRequest, _ stream: BodyStream, on loop: Loop) async throws
        -> S3Response
    {
        let call = try S3Call(request, domains: domains)
        let keys = keys.withLock { $0 }
        let signature = try Signature(call, keys, now: Int64(WallClock.seconds))
        let operation = try Operation(call)
        // SeaweedFS's gateway has the same health checks.
        if signature == nil, [.listObjects, .headBucket].contains(operation), !request.hasQuery,
            ["/healthz", "/status"].contains(request.path)
        {
            return S3Response()
        }
        let identity = signature?.identity ?? keys.anonymous
        try identity.authorize(operation, call)
        return try await perform(
            operation,
            CallContext(
                call: call, identity: identity, signature: signature, stream: stream,
                memory: TransferMemory.Share(of: memory), cluster: cluster.on(loop), cache: cache))
    }

    private func perform(_ operation: Operation, _ context: CallContext) async throws -> S3Response
    {
        guard let bucket = context.call.bucket.map(context.bucket) else {
            return try await BucketCalls.listAll(context)
        }
        var buckets: BucketCalls { BucketCalls(context: context, bucket: bucket) }
        var listings: ListingCalls { ListingCalls(call: context.call, bucket: bucket) }
        var objects: ObjectCalls {
            ObjectCalls(context: context, object: BucketObject(context.call.name, in: bucket))
        }
        var uploads: UploadCalls { UploadCalls(context: context, object: objects.object) }
        return switch operation {
        case .listBuckets: preconditionFailure("the list of buckets names none")
        case .createBucket: try await buckets.create()
        case .headBucket: try await buckets.head()
        case .deleteBucket: try await buckets.delete()
        case .getSetting: try await buckets.setting()
        case .deleteObjects: try await buckets.deleteObjects()
        case .listObjects: try await listings.objects()
        case .listVersions: try await listings.versions()
        case .listUploads: try await listings.uploads()
        case .getObject: try await objects.get()
        case .getTags: try await objects.tags()
        case .putObject: try await objects.put()
        case .deleteObject: try await objects.delete()
        case .beginUpload: try await uploads.begin()
        case .putPart: try await uploads.putPart()
        case .listParts: try await uploads.listParts()
        case .completeUpload: try await uploads.complete()
        case .abortUpload: try await uploads.abort()
        }
    }
}
