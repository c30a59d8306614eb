import Bytes
import Glibc
import HTTPClient
import Model
import Platform
import Sockets
import Locks

/// Sends signed requests with the current settings, and repeats them by a ``RetryPolicy``.
final class S3Transport: Sendable {
    /// How long a body is held back after a broken connection.
    ///
    /// A store may refuse an upload by its headers and close at once, which loses the refusal while the
    /// body is being sent.
    private static let refusalWait = Duration.seconds(1)
    /// The number of requests that may wait for a store which has stopped answering.
    private static let probeLimit = 8
    /// A wait for the store is reported once it is so long, but only once in each `reportPause`.
    private static let notableWait = Duration.seconds(10)
    private static let reportPause = Duration.seconds(60)
    /// Transfers have their own threads, so that they do not delay the server's other requests.
    private static let loops = Loops(count: 2, name: "s3")

    private struct State {
        var settings: S3Settings?
        var version = 0
        var client: HTTPClient?
        var traffic = TierTraffic()
        var isClosed = false
        var reportedWaitAt: ContinuousClock.Instant?
        /// The number of requests in progress.
        var waiting = 0
        var answeredAt: ContinuousClock.Instant?
        /// The error of a slow attempt, if the store has answered nothing since that attempt began.
        ///
        /// While it is set, requests beyond `probeLimit` fail with it at once.
        var silence: FailedAttempt?
    }

    /// The client has its own TLS endpoint, so that it never shows the cluster's certificates to
    /// the store.
    private let tls = TLSEndpoint("tier_client", .client)
    private let state = Mutex(State())
    private let onWait: @Sendable (String) -> Void

    init(onWait: @escaping @Sendable (String) -> Void) { self.onWait = onWait }

    var settings: S3Settings? { state.withLock { $0.settings } }
    var settingsVersion: Int { state.withLock { $0.version } }
    var traffic: TierTraffic { state.withLock { $0.traffic } }

    func apply(_ settings: S3Settings?) {
        state.withLock { state in
            let previous = exchange(&state.settings, with: settings)
            state.version += 1
            state.silence = nil
            guard let settings else { return }
            tls.apply(settings.tls.map { .required($0) } ?? .plaintext)
            var limits = HTTPClient.Limits()
            limits.tunnel = try? settings.tunnel.get()
            if let previous, (try? previous.tunnel.get()) == limits.tunnel { return }
            state.client = HTTPClient(loops: Self.loops, limits: limits, tls: tls)
        }
    }

    func close() { state.withLock { $0.isClosed = true } }

    /// Sends a request, and retries it while the store is unavailable.
    ///
    /// `accept` converts a successful response, or throws if it is not what was asked for.
    func send<Value>(
        _ request: S3Request, _ policy: RetryPolicy,
        accept: (BlockingCall.Response, S3Settings) throws(TierError) -> Value
    ) throws(TierError) -> Value {
        let began = ContinuousClock.now
        var tries = 0
        var bodyDelay = Duration.zero
        while true {
            do throws(FailedAttempt) {
                let (response, settings) = try attempt(request, policy, bodyDelay: bodyDelay)
                policy.noteAnswer()
                guard response.head.status < 300 else {
                    throw FailedAttempt(
                        error: TierError(
                            status: response.head.status, body: response.body, from: settings.url,
                            folder: settings.folder,
                            to: request),
                        cause: .busy,
                        retryAfter: FailedAttempt.pause(
                            in: response.head.header("retry-after"), now: Int64(WallClock.seconds)))
                }
                do throws(TierError) { return try accept(response, settings) } catch {
                    throw FailedAttempt(error: error)
                }
            } catch let failure {
                state.withLock { $0.traffic.failures += 1 }
                tries += 1
                bodyDelay = failure.cause == .brokenConnection ? Self.refusalWait : .zero
                guard let pause = policy.pause(after: failure, tries: tries, elapsed: .now - began)
                else { throw failure.error }
                let next = ContinuousClock.now + pause
                if next - began > Self.notableWait { reportWait(after: failure.error) }
                while ContinuousClock.now < next {
                    if isOver(policy) { throw failure.error }
                    usleep(20_000)
                }
            }
        }
    }

    private func reportWait(after error: TierError) {
        let isDue = state.withLock { state in
            if let last = state.reportedWaitAt, .now - last < Self.reportPause { return false }
            state.reportedWaitAt = .now
            return true
        }
        if isDue { onWait("waiting for the object store: \(error)") }
    }

    private func isOver(_ policy: RetryPolicy) -> Bool {
        state.withLock { $0.isClosed } || policy.isCancelled
    }

    /// Signs and sends a request once, and returns the response with the settings that were used.
    private func attempt(_ request: S3Request, _ policy: RetryPolicy, bodyDelay: Duration)
        throws(FailedAttempt) -> (BlockingCall.Response, S3Settings)
    {
        let (settings, client) = try state.withLock { state throws(FailedAttempt) in
            guard !state.isClosed else {
                throw FailedAttempt(error: TierError(.refused, "this server is stopping"))
            }
            guard let settings = state.settings, let client = state.client else {
                throw FailedAttempt(error: .unconfigured)
            }
            if case .failure(let error) = settings.tunnel { throw FailedAttempt(error: error) }
            if let silence = state.silence, state.waiting >= Self.probeLimit { throw silence }
            state.waiting += 1
            state.traffic.requests += 1
            return (settings, client)
        }
        defer { state.withLock { $0.waiting -= 1 } }
        let url = settings.url
        let began = ContinuousClock.now
        let timeouts = policy.timeouts
        var (target, headers) = settings.signer.sign(
            request.inside(settings.folder), for: url, at: Int(WallClock.seconds))
        if request.method == "PUT" { headers.append(("content-length", "\(request.body.count)")) }
        do throws(ClientError) {
            let response = try BlockingCall(
                to: "\(url.server)", responseLimit: request.responseLimit
            ).run(
                head: ClientRequest.head(request.method, target, to: url.host, headers: headers),
                body: request.body, after: bodyDelay, timeout: timeouts.silence, with: client,
                on: Self.loops.next()
            ) { isOver(policy) || ContinuousClock.now - began > timeouts.transfer }
            state.withLock { state in
                state.answeredAt = .now
                state.silence = nil
                state.traffic.uploadedBytes += UInt64(request.body.count)
                state.traffic.downloadedBytes += UInt64(response.body.count)
            }
            return (response, settings)
        } catch {
            let failure = FailedAttempt(error)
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
