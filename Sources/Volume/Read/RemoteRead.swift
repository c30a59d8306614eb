import ReplicaControl
import Bytes
import HTTPClient
import HTTPServer
import Model
import Needles
import Replication
import Sockets

extension ReadMisses {
    /// The header in which a replica that is out of touch with the leader names its stored epoch.
    static let epochHeader: StaticString = "x-stored-epoch"

    /// Returns whether a response with this status is a reason to try another server.
    static func isMiss(_ status: Int) -> Bool { status == 404 || status >= 500 }

    /// Returns these misses plus one more; `head` is `nil` if the server did not respond.
    func adding(_ head: ResponseHead?) -> ReadMisses {
        var misses = self
        let epoch = head.flatMap { $0.withHeader(ReadMisses.epochHeader, MemberMessage.number) }
        misses.add(status: head?.status, storedEpoch: epoch)
        if head?.header("retry-after") != nil { misses.isTemporary = true }
        return misses
    }
}

extension ReadResponse {
    /// A 503 response that asks the client to retry after a second.
    static var unavailable: ReadResponse {
        var response = ReadResponse.failure(503)
        response.extras = [("Retry-After", "1")]
        return response
    }
}

/// The error that is logged when a local volume is unusable, or a volume lookup at the master
/// fails.
private struct VolumeUnusable: Error, CustomStringConvertible {
    let reason: String
    var description: String { "its volume is unavailable: \(reason)" }
}

/// Serves reads of volumes that are not open here, by proxying or redirecting them.
enum RemoteRead {
    /// Serves a read of a volume that is not open here, according to the configured ``ReadMode``.
    ///
    /// If the local replica has failed or is still opening, other servers are tried in every mode.
    /// To prevent loops, a request from another server is forwarded only if the volume has just
    /// moved away.
    static func serve(
        _ request: HTTPRequest, _ exchange: Exchange, fileID: FileID, context: ReadContext
    ) {
        let ask = ReadRequest(request, urlName: nil)
        let job = ReadJob(
            request: request, ask: ask, exchange: exchange, fileID: fileID, context: context)
        guard let volume = context.store.withdrawnVolume(fileID.volume) else { return forward(job) }
        // A failed directory may still yield the file, but only a last member is known to be current.
        let tryHere = {
            var local = job
            local.isLastResort = true
            local.perform(.readLocally(isConfirmed: false), in: volume)
        }
        guard let locationCache = context.locationCache else { return tryHere() }
        locationCache.find(volume.id, copies: 1, on: exchange.loop) { result in
            let isLast =
                switch result {
                case .success(let others): others.isEmpty && locationCache.isNamed(volume.id)
                case .failure: volume.replication.copies == 1
                }
            if isLast { tryHere() } else { forward(job) }
        }
    }

    private static func forward(_ job: ReadJob) {
        let request = job.request
        let exchange = job.exchange
        let fileID = job.fileID
        let missing = missing(job)
        guard let locationCache = job.context.locationCache else { return giveUp(job, missing) }
        guard locationCache.mayForward(request, for: fileID.volume) else {
            return giveUpIfUnknown(job, missing, locationCache)
        }
        let mode = remoteMode(job)
        guard mode != nil || missing.status == 404 else { return giveUp(job, missing) }
        locationCache.find(fileID.volume, copies: 1, on: exchange.loop) { result in
            switch result {
            case .success(let locations):
                if locations.isEmpty, missing.status == 404, locationCache.isNamed(fileID.volume) {
                    return giveUpIfUnknown(job, missing, locationCache)
                }
                guard let mode else { return giveUp(job, missing) }
                respond(job, locations, mode, else: missing)
            case .failure(let error):
                // Do not log while the volume is opening, because the master may not be known yet.
                if missing.status != 503 {
                    let reason = error.message(for: fileID.volume, copies: 1)
                    job.context.failures.report(fileID, VolumeUnusable(reason: reason))
                }
                job.send(missing.status == 404 ? .failure(503) : missing)
            }
        }
    }

    /// Returns how to reach the file on another server, or `nil` if the read must stay local.
    private static func remoteMode(_ job: ReadJob) -> ReadMode? {
        let context = job.context
        var mode = context.readMode
        if mode == .local {
            switch context.store.lookup(job.fileID.volume) {
            case _ where context.store.withdrawnVolume(job.fileID.volume) != nil: mode = .proxy
            case .absent, .outOfReach: return nil
            case .open, .opening, .failed: mode = .proxy
            }
        }
        return mode == .redirect || context.forwarder != nil ? mode : nil
    }

    /// Returns the response to send if no other server has the volume.
    ///
    /// An unusable local volume never yields 404, because its files may still exist.
    private static func missing(_ job: ReadJob) -> ReadResponse {
        switch job.context.store.lookup(job.fileID.volume) {
        case .absent: return .failure(404)
        case .outOfReach:
            guard let unserved = job.context.store.unservedVolume(job.fileID.volume) else {
                return .failure(500)
            }
            return .failure(
                501, message: "volume \(unserved.id) is not served here: \(unserved.reason)\n")
        case .open, .opening: return .unavailable
        case .failed(let reason):
            job.context.failures.report(job.fileID, VolumeUnusable(reason: reason))
            return .failure(500)
        }
    }

    /// Sends the error response `missing`, and logs if the volume may be in an unusable directory.
    private static func giveUp(_ job: ReadJob, _ missing: ReadResponse) {
        if case .outOfReach(let reason) = job.context.store.lookup(job.fileID.volume) {
            job.context.failures.report(job.fileID, VolumeUnusable(reason: reason))
        }
        job.send(missing)
    }

    /// Sends the error response `missing`, but first confirms a 404 with the master.
    ///
    /// Unless the master says that the volume does not exist, 503 replaces the 404, because a peer
    /// would take a 404 as proof that the file does not exist.
    private static func giveUpIfUnknown(
        _ job: ReadJob, _ missing: ReadResponse, _ locationCache: LocationCache
    ) {
        guard missing.status == 404 else { return giveUp(job, missing) }
        let volume = job.fileID.volume
        let finish = job.exchange.loop.returning { (isUnknown: Bool) in
            job.send(isUnknown ? missing : .failure(503))
        }
        Task { finish(await locationCache.isUnknown(volume)) }
    }

    private static func respond(
        _ job: ReadJob, _ locations: [String], _ mode: ReadMode, else missing: ReadResponse
    ) {
        guard !locations.isEmpty else { return giveUp(job, missing) }
        guard mode != .proxy else { return proxy(job, locations, mayRetry: true, else: missing) }
        let servers = job.context.locationCache?.publicURLs(job.fileID.volume).compactMap {
            // Do not force a plaintext client of a public port to HTTPS: it may not trust the
            // cluster's CA.
            job.exchange.isEncrypted || locations.contains($0)
                ? PublicURL(server: $0) : PublicURL($0)
        }
        guard let server = servers?.randomElement() else { return giveUp(job, missing) }
        var response = ReadResponse()
        response.status = 301
        response.body = .bytes(ByteBuffer())
        // Forbid caching of the permanent redirect, because the volume may move back.
        response.extras = [
            ("Cache-Control", "no-store"), ("Location", location(of: job.request, at: server)),
        ]
        job.send(response)
    }

    private static func proxy(
        _ job: ReadJob, _ locations: [String], mayRetry: Bool, else missing: ReadResponse
    ) {
        let context = job.context
        let volume = job.fileID.volume
        guard let forwarder = context.forwarder, let locationCache = context.locationCache else {
            return giveUp(job, missing)
        }
        forwarder.forward(job, to: locations.shuffled()) { misses in
            guard misses.isUncertain else {
                // All peers returned 404. Trust them even if an unusable local directory may hold a
                // replica.
                guard case .outOfReach = context.store.lookup(volume) else {
                    return job.send(missing)
                }
                return job.send(.failure(404))
            }
            let unreachable: ReadResponse = misses.isTemporary ? .unavailable : .failure(502)
            let failure = missing.status == 404 ? unreachable : missing
            guard mayRetry else { return job.send(failure) }
            locationCache.find(volume, besides: locations, on: job.exchange.loop) { others in
                guard !others.isEmpty else { return job.send(failure) }
                proxy(job, others, mayRetry: false, else: missing)
            }
        }
    }

    /// Returns the redirect URL on another server, marked with `proxied=true`.
    static func location(of request: HTTPRequest, at server: PublicURL) -> String {
        let query = request.hasQuery ? "\(request.rawQuery)&proxied=true" : "proxied=true"
        return server.url(path: request.path, query: query)
    }
}
