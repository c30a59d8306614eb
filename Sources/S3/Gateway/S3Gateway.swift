package import Metrics
import Model
package import Images
import BucketMessages
package import Buckets
package import HTTPServer
import Locks
package import Log
import Sockets

/// Serves S3 requests: it checks each one's signature and permission, and passes it to its handler.
package final class S3Gateway: RequestHandler {
    private let cluster: ClusterLink
    private let shared: CallContext.Shared
    private let domains: [String]
    private let metrics = GatewayMetrics()
    private let readiness: Readiness
    private let keys: Mutex<KeyRing>

    /// Creates a gateway; a request to a host below one of `domains` names its bucket there.
    package init(
        _ cluster: ClusterLink, _ cache: BucketCache, keys: KeyRing, domains: [String],
        images: ImageProcessor?, transferBytes: UInt64, logger: Logger
    ) {
        self.cluster = cluster
        shared = CallContext.Shared(
            cache: cache, images: images, memory: TransferMemory(limit: transferBytes),
            failures: FailureLog(logger))
        readiness = Readiness(cache)
        self.keys = Mutex(keys)
        self.domains = domains.map { $0.lowercased() }.sorted { $0.count > $1.count }
    }

    package func replaceKeys(with new: KeyRing) { keys.withLock { $0 = new } }

    /// The keys in effect.
    package var keyRing: KeyRing { keys.withLock { $0 } }

    package func writeMetrics(to text: inout MetricsText) {
        metrics.write(to: &text)
        shared.memory.write(to: &text)
        shared.images?.write(to: &text, prefix: "weed_s3_image")
    }

    /// Serves one request on its event loop; every outcome, also a refusal, is counted.
    package func handle(_ request: HTTPRequest, _ exchange: Exchange) {
        // The stream takes a body that has come with the head, which is possible only during this call.
        // `OnLoop` lets the task have it, because both run on the same thread.
        let body = OnLoop(BodyStream(exchange, hasBody: request.hasBody), on: exchange.loop)
        exchange.loop.spawn { [self] in
            let start = ContinuousClock.now
            let stream = body.here
            var context: CallContext?
            var operation: Operation?
            var cors: [ObjectHeader] = []
            let response: S3Response
            do {
                let begun = CallContext(
                    try S3Call(request, domains: domains), stream, keyRing,
                    cluster.on(exchange.loop), shared)
                context = begun
                if request.hasHeader("origin") || request.method == .options {
                    cors = try await corsHeaders(begun)
                }
                let chosen = try Operation(begun.call)
                operation = chosen
                response = try await serve(chosen, begun)
            } catch {
                // An unknown call is refused before its signature is read, but the logs name its sender.
                if operation == nil { try? context?.authenticate() }
                response = failure(S3Error(error), request, context, id: exchange.fixRequestID())
            }
            metrics.count(operation, status: response.status, since: start)
            if let signer = context?.signer { exchange.noteUser(signer.name) }
            // The access log shows the path, which does not name the object of these requests.
            if let call = context?.call, let bucket = call.bucket,
                call.isVirtualHost || operation == .postObject
            {
                exchange.noteObject(S3Call.loggedPath(bucket, call.name))
            }
            exchange.respond(HTTPStatus(response.status), body: response.body) {
                for header in response.headers { $0.add(name: header.name, header.value) }
                for header in cors { $0.add(name: header.name, header.value) }
                // A cached response without CORS headers would fail a script's later request.
                if cors.isEmpty { $0.add("Vary", "Origin") }
            }
            stream.release()
        }
    }

    /// Logs a failure, and returns its response.
    private func failure(
        _ error: S3Error, _ request: HTTPRequest, _ context: CallContext?, id: String?
    ) -> S3Response {
        var error = error
        shared.failures.note(error, of: request, by: context?.signer)
        // The text names the cluster's servers, which an anonymous caller must not learn.
        if error.isOutage, context?.signer == nil {
            error.message = "the gateway's log has the reason"
        }
        return .failure(error, of: context?.call, id: id)
    }

    /// Returns the headers that a browser needs, also on an error, or throws for a refused preflight.
    private func corsHeaders(_ context: CallContext) async throws -> [ObjectHeader] {
        let call = context.call
        let isPreflight = call.http.method == .options
        guard
            !isPreflight || (call["origin"] != nil && call["access-control-request-method"] != nil)
        else {
            throw S3Error(.badRequest, "a preflight needs Origin and Access-Control-Request-Method")
        }
        if let bucket = call.bucket,
            let headers = try await context.settings(of: bucket).cors?.headers(for: call)
        {
            return headers + [CORSRules.vary]
        }
        guard isPreflight else { return [] }
        throw S3Error(
            .accessForbidden,
            "no CORS rule of the bucket allows this origin, method and headers")
    }

    /// Authenticates and authorizes a call, refuses missing features, and then performs it.
    private func serve(_ operation: Operation, _ context: CallContext) async throws -> S3Response {
        let request = context.call.http
        switch (operation, context.call.bucket) {
        // The signature in a preflight's URL is that of the request which follows.
        case (.preflight, _): return S3Response()
        case (.postObject, let bucket?): try await context.authenticateForm(for: bucket)
        default: try context.authenticate()
        }
        // SeaweedFS's gateway has the same health checks.
        if context.signer == nil, [.listObjects, .headBucket].contains(operation),
            !request.hasQuery, ["/healthz", "/status", "/readyz"].contains(request.path)
        {
            guard request.path == "/readyz", await !readiness.isReady(context.cluster) else {
                return S3Response()
            }
            throw S3Error(
                .serviceUnavailable, "this gateway reaches neither the leader nor a current replica"
            )
        }
        let call = context.call
        do {
            try context.identity.authorize(operation, call)
        } catch {
            // Only a call that its key does not allow has to wait for a policy. Policies grant only
            // reading, so the one that counts is that of the bucket which a get or a copy reads.
            let isReading = request.method == .get || request.method == .head
            guard let read = isReading ? call.bucket : try call.copySource()?.bucket else {
                throw error
            }
            try context.identity.authorize(
                operation, call, everyone: await context.settings(of: read).everyone)
        }
        try Operation.checkFeatures(of: call)
        return try await perform(operation, context)
    }

    /// Passes an authorized call to its handler, which is created only when it is needed.
    private func perform(_ operation: Operation, _ context: CallContext) async throws -> S3Response
    {
        // ``Operation`` allows no other call without a bucket.
        guard let bucket = context.call.bucket.map(context.bucket) else {
            return try await BucketCalls.listAll(context)
        }
        var buckets: BucketCalls { BucketCalls(context: context, bucket: bucket) }
        var listings: ListingCalls { ListingCalls(call: context.call, bucket: bucket) }
        var objects: ObjectCalls {
            ObjectCalls(context: context, object: BucketObject(context.call.name, in: bucket))
        }
        var uploads: UploadCalls { UploadCalls(context: context, object: objects.object) }
        var settings: SettingCalls { SettingCalls(context: context, bucket: bucket) }
        // Any call can carry a canned ACL, which must agree with the bucket's policy. Reading that may
        // take a request, so this is no part of the check of features.
        if let acl = context.call["x-amz-acl"], !acl.isEmpty {
            try await settings.require(acl: acl)
        }
        return switch operation {
        case .listBuckets, .preflight: preconditionFailure("the call has been answered")
        case .createBucket: try await buckets.create()
        case .headBucket: try await buckets.head()
        case .deleteBucket: try await buckets.delete()
        case .getDefault, .getObjectDefault: try await settings.getDefault()
        case .getSetting: try await settings.get()
        case .putSetting: try await settings.put()
        case .deleteSetting: try await settings.delete()
        case .getACL: try await settings.getACL()
        case .putACL: try await settings.putACL()
        case .deleteObjects: try await buckets.deleteObjects()
        case .listObjects: try await listings.objects()
        case .listVersions: try await listings.versions()
        case .listUploads: try await listings.uploads()
        case .getObject: try await ReadCall(context: context, object: objects.object).get()
        case .postObject: try await objects.post()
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
