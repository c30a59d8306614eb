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
    private let options: GatewayOptions
    private let readiness: Readiness
    private let keys: Mutex<KeyRing>

    package init(
        _ cluster: ClusterLink, _ cache: BucketCache, keys: KeyRing, options: GatewayOptions,
        images: ImageProcessor?, transferBytes: UInt64, logger: Logger
    ) {
        self.cluster = cluster
        shared = CallContext.Shared(
            cache: cache, images: images, memory: TransferMemory(limit: transferBytes),
            logger: logger)
        readiness = Readiness(cache)
        self.keys = Mutex(keys)
        self.options = options
    }

    package func replaceKeys(with new: KeyRing) { keys.withLock { $0 = new } }

    /// The keys in effect.
    package var keyRing: KeyRing { keys.withLock { $0 } }

    /// How the gets and puts of clients have ended lately.
    package var outcomes: ClientOutcomes { shared.outcomes }

    package func writeMetrics(to text: inout MetricsText) {
        shared.metrics.write(to: &text)
        shared.memory.write(to: &text)
        shared.images?.write(to: &text, prefix: "weed_s3_image")
    }

    /// Serves one request on its event loop; every outcome, also a refusal, is counted.
    package func handle(_ request: HTTPRequest, _ exchange: Exchange) {
        let start = ContinuousClock.now
        // The stream takes a body that has come with the head, which is possible only during this call.
        let stream = BodyStream(exchange, hasBody: request.hasBody)
        let parsed = Result {
            let call = try S3Call(
                request, domains: options.domains, dropsLeadingSlashes: options.dropsLeadingSlashes)
            return CallContext(call, stream, keyRing, cluster.on(exchange.loop), shared)
        }
        if case .success(let context) = parsed, let response = try? answerAtOnce(context) {
            return finish(.getObject, with: response, to: exchange, context, since: start)
        }
        // `OnLoop` lets the task have these, because both run on the same thread.
        let begun = OnLoop((stream, parsed), on: exchange.loop)
        exchange.loop.spawn { [self] in
            let (stream, parsed) = begun.here
            var operation: Operation?
            let response: S3Response
            do {
                let context = try parsed.get()
                if request.hasHeader("origin") || request.method == .options {
                    context.crossOrigin = try await CrossOrigin(context, allowed: options.origins)
                }
                let chosen = try Operation(context.call)
                operation = chosen
                response = try await serve(chosen, context)
            } catch {
                let context = try? parsed.get()
                // An unknown call is refused before its signature is read, but the logs name its sender.
                if operation == nil { try? context?.authenticate() }
                let refusal = S3Error(error)
                response = failure(refusal, request, context, id: exchange.fixRequestID())
                let isSigned = context.map { !$0.isAnonymous } ?? request.hasHeader("authorization")
                if isSigned, request.hasBody {
                    await stream.discardRest(of: request, isUrgent: refusal.code == .slowDown)
                }
            }
            finish(operation, with: response, to: exchange, try? parsed.get(), since: start)
            stream.release()
        }
    }

    /// Serves a signed get that needs no wait, which spares it the cost of a task.
    ///
    /// It changes nothing and refuses nothing: after `nil` or an error, the request goes the usual way.
    private func answerAtOnce(_ context: CallContext) throws -> S3Response? {
        let call = context.call
        guard call.http.method == .get || call.http.method == .head, cluster.hasNeighbor,
            !call.http.hasBody, !call.http.hasHeader("origin"), let bucket = call.bucket,
            try Operation(call) == .getObject
        else { return nil }
        try context.authenticate()
        guard context.signer != nil else { return nil }
        try admit(.getObject, context)
        let object = BucketObject(call.name, in: context.bucket(bucket))
        return try ReadCall(context: context, object: object).getAtOnce()
    }

    /// Counts a request, tells the access log about it, and sends its response.
    private func finish(
        _ operation: Operation?, with response: S3Response, to exchange: Exchange,
        _ context: CallContext?, since start: ContinuousClock.Instant
    ) {
        shared.metrics.count(operation, status: response.status, since: start)
        if let operation, let context {
            shared.outcomes.note(operation, context.call, status: response.status, since: start)
        }
        if let signer = context?.signer { exchange.noteUser(signer.name) }
        // The access log shows the path, which does not name the object of these requests.
        if let call = context?.call, let bucket = call.bucket,
            call.isVirtualHost || operation == .postObject
        {
            exchange.noteObject(S3Call.loggedPath(bucket, call.name))
        }
        if context?.early?.finish(with: response) != true { send(response, to: exchange, context) }
    }

    private func send(_ response: S3Response, to exchange: Exchange, _ context: CallContext?) {
        var cors: [ObjectHeader] = []
        if let context, let page = context.crossOrigin, context.call.http.method != .options {
            cors = page.headers(for: response, isAnonymous: context.isAnonymous)
        }
        exchange.respond(HTTPStatus(response.status), body: response.body) {
            for header in response.headers { $0.add(name: header.name, header.value) }
            for header in cors { $0.add(name: header.name, header.value) }
            // A cached response without CORS headers would fail a script's later request.
            if cors.isEmpty { $0.add("Vary", "Origin") }
        }
    }

    /// Logs a failure, and returns its response.
    private func failure(
        _ error: S3Error, _ request: HTTPRequest, _ context: CallContext?, id: String?
    ) -> S3Response {
        var error = error
        // MinIO's own API lies below a name that can also be a bucket's, so only its failures tell.
        if [.noSuchBucket, .notImplemented, .accessDenied].contains(error.code),
            ["/minio/admin/v", "/minio/v2/metrics", "/minio/metrics/v"].contains(
                where: request.path.hasPrefix)
        {
            error = .notImplemented(
                "MinIO's admin API: use `weed key`, `weed bucket`, `weed status` and -metricsPort")
        }
        shared.failures.note(
            error, of: request, by: context?.signer, isLate: context?.early?.hasBegun == true)
        return .failure(error, of: context?.call, id: id)
    }

    /// Authenticates and authorizes a call, refuses missing features, and then performs it.
    private func serve(_ operation: Operation, _ context: CallContext) async throws -> S3Response {
        let request = context.call.http
        switch (operation, context.call.bucket) {
        // The signature in a preflight's URL is that of the request which follows.
        case (.preflight, _): return S3Response(headers: try context.crossOrigin?.preflight() ?? [])
        case (.postObject, let bucket?): try await context.authenticateForm(for: bucket)
        default: try context.authenticate()
        }
        if context.signer == nil, let probe = try HealthProbe(operation, context.call) {
            guard probe == .readiness, await !readiness.isReady(context.cluster) else {
                return S3Response()
            }
            throw S3Error(
                .serviceUnavailable,
                "this gateway cannot read from any bucket or disk, or its site is fenced: see `weed status`"
            )
        }
        let call = context.call
        do {
            try admit(operation, context)
        } catch let error as S3Error where error.code == .accessDenied {
            // Only a call that its key does not allow has to wait for a policy. Policies grant only
            // reading, so the one that counts is that of the bucket which a get or a copy reads.
            let isReading = request.method == .get || request.method == .head
            guard let read = isReading ? call.bucket : try call.copySource()?.bucket else {
                throw error
            }
            try admit(operation, context, everyone: await context.settings(of: read).everyone)
        }
        guard operation.takesACL, try ACLCalls.asksForPublic(call), let bucket = call.bucket else {
            return try await perform(operation, context)
        }
        let response = try await perform(operation, context)
        await ACLCalls(context: context, bucket: context.bucket(bucket)).noteRequestForPublic()
        return response
    }

    /// Throws unless the authenticated caller may make the call, and the gateway has its features.
    private func admit(_ operation: Operation, _ context: CallContext, everyone: Identity = .nobody)
        throws
    {
        try context.presignedURL?.requireCover(of: operation, context.call)
        try context.identity.authorize(operation, context.call, everyone: everyone)
        try Features.check(operation, context.call)
    }

    /// Passes an authorized call to its handler, which is created only when it is needed.
    private func perform(_ operation: Operation, _ context: CallContext) async throws -> S3Response
    {
        // ``Operation`` allows no other call without a bucket.
        guard let bucket = context.call.bucket.map(context.bucket) else {
            return try await BucketCalls.listAll(context)
        }
        let ticket = shared.outcomes.begin(operation, context.call)
        defer { shared.outcomes.end(ticket) }
        var buckets: BucketCalls { BucketCalls(context: context, bucket: bucket) }
        var listings: ListingCalls { ListingCalls(context: context, bucket: bucket) }
        var objects: ObjectCalls {
            var object = BucketObject(context.call.name, in: bucket)
            object.keepsExisting = context.identity.mayOnlyCreate(bucket.name, object.name)
            return ObjectCalls(context: context, object: object)
        }
        var uploads: UploadCalls { UploadCalls(context: context, object: objects.object) }
        var settings: SettingCalls { SettingCalls(context: context, bucket: bucket) }
        var tags: TagCalls {
            TagCalls(context: context, object: BucketObject(context.call.name, in: bucket))
        }
        var acls: ACLCalls { ACLCalls(context: context, bucket: bucket) }
        return switch operation {
        case .listBuckets, .preflight: preconditionFailure("the call has been answered")
        case .createBucket: try await buckets.create()
        case .headBucket: try await buckets.head()
        case .deleteBucket: try await buckets.delete()
        case .getDefault, .getObjectDefault: try await settings.getDefault()
        case .getSetting: try await settings.get()
        case .putSetting: try await settings.put()
        case .deleteSetting: try await settings.delete()
        case .putDefault: try await settings.putDefault()
        case .deleteDefault: try await settings.deleteDefault()
        case .getACL: try await acls.get()
        case .putACL: try await acls.put()
        case .getTags: try await tags.get()
        case .putTags: try await tags.put()
        case .deleteTags: try await tags.delete()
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
