import Bytes
import Glibc
import HTTPClient
import Model
import Platform
import Sockets
import Locks

/// Sends signed requests with the current settings, and decides how long to keep trying.
final class S3Transport: Sendable {
    /// The limits for the attempts of one request.
    struct Patience {
        /// The limits for a request that a client may be waiting for.
        static let brief = Patience(
            tries: 3, total: .seconds(10), silence: .seconds(5), transfer: .seconds(120))
        /// The limits for a part of an upload, whose failure wastes all earlier parts.
        static let long = Patience(
            tries: .max, total: .seconds(300), silence: .seconds(60), transfer: .seconds(3600))

        let tries: Int
        /// The time after which no further attempt begins.
        let total: Duration
        /// How long one attempt may go without progress.
        let silence: Duration
        /// How long one attempt may take altogether.
        let transfer: Duration
    }

    /// The number of requests that may wait for a store which has stopped answering.
    private static let probeLimit = 8
    /// Transfers have their own threads, so that they do not delay the server's other requests.
    private static let loops = Loops(count: 2, name: "s3")

    private struct State {
        var settings: S3Settings?
        var client: HTTPClient?
        var traffic = ObjectTraffic()
        var isClosed = false
        /// The number of requests in progress.
        var waiting = 0
        var answeredAt: ContinuousClock.Instant?
        /// The error of a slow attempt, if the store has answered nothing since that attempt began.
        ///
        /// While it is set, requests beyond `probeLimit` fail with it at once.
        var silence: ObjectError?
    }

    /// The client has its own TLS endpoint, so that it never shows the cluster's certificates to
    /// the store.
    private let tls = TLSEndpoint("tier_client", .client)
    private let state = Mutex(State())

    var settings: S3Settings? { state.withLock { $0.settings } }
    var traffic: ObjectTraffic { state.withLock { $0.traffic } }

    func apply(_ settings: S3Settings?) {
        state.withLock { state in
            state.settings = settings
            state.silence = nil
            guard let settings else { return }
            tls.apply(settings.tls.map { .required($0) } ?? .plaintext)
            state.client = state.client ?? HTTPClient(loops: Self.loops, tls: tls)
        }
    }

    func close() { state.withLock { $0.isClosed = true } }

    /// Sends a request, and retries it while the store is unavailable.
    ///
    /// `accept` converts a successful response, or throws if it is not what was asked for.
    func send<Value>(
        _ request: S3Request, _ patience: Patience = .brief, isCancelled: () -> Bool = { false },
        accept: (BlockingCall.Response, BucketURL) throws(ObjectError) -> Value
    ) throws(ObjectError) -> Value {
        let deadline = ContinuousClock.now + patience.total
        var tries = 0
        var pause = Duration.milliseconds(100)
        func isOver() -> Bool { state.withLock { $0.isClosed } || isCancelled() }
        while true {
            do throws(ObjectError) {
                let (response, url) = try attempt(request, patience, isOver: isOver)
                guard response.head.status < 300 else {
                    throw ObjectError(status: response.head.status, body: response.body, from: url)
                }
                return try accept(response, url)
            } catch {
                state.withLock { $0.traffic.failures += 1 }
                let next = ContinuousClock.now + pause * Double.random(in: 0.5...1)
                tries += 1
                pause = min(pause * 4, .seconds(10))
                guard error.kind == .unavailable, tries < patience.tries, next < deadline else {
                    throw error
                }
                while ContinuousClock.now < next {
                    if isOver() { throw error }
                    usleep(20_000)
                }
            }
        }
    }

    /// Signs and sends a request once, and returns the response with the bucket that it came from.
    private func attempt(_ request: S3Request, _ patience: Patience, isOver: () -> Bool)
        throws(ObjectError) -> (BlockingCall.Response, BucketURL)
    {
        let (settings, client) = try state.withLock { state throws(ObjectError) in
            guard !state.isClosed else { throw ObjectError(.refused, "this server is stopping") }
            guard let settings = state.settings, let client = state.client else {
                throw .unconfigured
            }
            if let silence = state.silence, state.waiting >= Self.probeLimit { throw silence }
            state.waiting += 1
            state.traffic.requests += 1
            return (settings, client)
        }
        defer { state.withLock { $0.waiting -= 1 } }
        let url = settings.url
        let began = ContinuousClock.now
        var (target, headers) = settings.signer.sign(request, for: url, at: Int(WallClock.seconds))
        if request.method == "PUT" { headers.append(("content-length", "\(request.body.count)")) }
        do throws(ClientError) {
            let response = try BlockingCall(
                to: "\(url.server)", responseLimit: request.responseLimit
            ).run(
                head: ClientRequest.head(request.method, target, to: url.host, headers: headers),
                body: request.body,
                timeout: patience.silence, with: client, on: Self.loops.next()
            ) { isOver() || ContinuousClock.now - began > patience.transfer }
            state.withLock { state in
                state.answeredAt = .now
                state.silence = nil
                state.traffic.uploadedBytes += UInt64(request.body.count)
                state.traffic.downloadedBytes += UInt64(response.body.count)
            }
            return (response, url)
        } catch {
            let failure = ObjectError(.unavailable, "the object store failed: \(error)")
            // A quick failure, such as a refused connection, ties up no threads.
            if ContinuousClock.now - began > .seconds(2) {
                state.withLock { state in
                    let hasAnsweredSince = state.answeredAt.map { $0 > began } ?? false
                    if !hasAnsweredSince { state.silence = failure }
                }
            }
            throw failure
        }
    }
}
