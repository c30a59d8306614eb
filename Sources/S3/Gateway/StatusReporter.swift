package import BucketMessages
import FoundationEssentials
import HTTPClient
import Locks
package import Log
package import Model
import Platform
import Sockets

/// Tells the leader how a gateway is doing, so that status covers it like any other server.
package final class StatusReporter: Sendable {
    /// What the process around the gateway knows, with its answers to the leader's questions.
    package typealias Source =
        @Sendable ([KeyQuestion]) -> (report: GatewayReport, hasFailedReload: Bool)

    private struct State {
        var clockLead: Int64 = 0
        var failures: [String: String] = [:]
        var metricsGateway: MetricsGateway?
        var questions: [KeyQuestion] = []
        /// When the last report began, and the ``ClientOutcomes/revision`` that it had.
        var last: (at: ContinuousClock.Instant, revision: [UInt64])?
    }

    private static let interval = Duration.seconds(5)
    /// The interval while requests fail, and until the leader knows that they succeed again.
    private static let urgentInterval = Duration.seconds(1)
    /// The interval while a command waits for answers.
    private static let answeringInterval = Duration.milliseconds(250)
    /// How long a stopping gateway waits for the leader to take its last report.
    private static let farewellTimeout = Duration.seconds(1)

    private let address: String
    private let cluster: ClusterLink.OnLoop
    private let outcomes: ClientOutcomes
    private let source: Source
    private let logger: Logger
    /// The number by which the leader tells this process from others.
    package let instance = UInt64.random(in: 1 ... .max)
    private let start = ContinuousClock.now
    private let state = Mutex(State())

    package init(
        _ cluster: ClusterLink.OnLoop, _ outcomes: ClientOutcomes, address: String, logger: Logger,
        source: @escaping Source
    ) {
        self.address = address
        self.cluster = cluster
        self.outcomes = outcomes
        self.source = source
        self.logger = logger.countingRepeats()
    }

    /// The Pushgateway that the leader has named.
    package var metricsGateway: MetricsGateway? { state.withLock { $0.metricsGateway } }

    /// The time until a report may be due.
    var pause: Duration {
        state.withLock { $0.questions.isEmpty } ? Self.urgentInterval : Self.answeringInterval
    }

    /// Returns whether a report is due, which then counts as sent.
    private func claimReport() -> Bool {
        let revision = outcomes.revision
        return state.withLock { state in
            if let last = state.last, last.revision == revision, state.questions.isEmpty,
                .now - last.at < Self.interval
            {
                return false
            }
            state.last = (.now, revision)
            return true
        }
    }

    /// Sends a report, and measures what the next one has to say.
    ///
    /// The result is `nil` if no report is due, or no leader takes it.
    func report() async -> LeaderReply? {
        guard claimReport() else { return nil }
        let before = Int64(clamping: WallClock.seconds)
        let reply: LeaderReply
        do {
            reply = try await cluster.ask(request(isStopping: false))
        } catch {
            state.withLock { $0.questions = [] }
            // An election ends by itself, but a refusal lasts until an operator acts.
            if error.kind != .unavailable {
                logger.warning("the leader refuses this S3 gateway: \(error)")
            }
            return nil
        }
        guard let answer = reply.gateway else { return reply }
        // The leader read its clock at some moment of the call.
        let lead = min(max(answer.time, before), Int64(clamping: WallClock.seconds)) - answer.time
        let failures = await cluster.probe(answer.upServers)
        cluster.noteIsolation(answer.isIsolated == true && !failures.isEmpty)
        state.withLock { state in
            state.clockLead = abs(lead) > ClockTrust.tolerance ? lead : 0
            state.failures = failures
            state.questions = Array((answer.keyQuestions ?? []).prefix(KeyQuestion.limit))
            state.metricsGateway = answer.metricsAddress.flatMap {
                MetricsGateway(address: $0, intervalSeconds: answer.metricsIntervalSeconds ?? 0)
            }
        }
        return reply
    }

    /// Tells the leader that the gateway stops on purpose, but delays the stop only briefly for that.
    package func reportStop() async {
        let asking = cluster.loop.spawn { [self] in
            _ = try? await cluster.ask(request(isStopping: true))
        }
        _ = await asking.value(within: Self.farewellTimeout)
    }

    private func request(isStopping: Bool) -> LeaderRequest {
        let (known, hasFailedReload) = source(state.withLock { $0.questions })
        var report = known
        report.instance = instance
        report.uptimeSeconds = (.now - start) / .seconds(1)
        report.isStopping = isStopping
        (report.gets, report.puts) = outcomes.summary(at: .now)
        report.clockLead = state.withLock { $0.clockLead }
        report.failures = state.withLock { $0.failures }
        report.suspects = Array(
            (report.failures.keys.sorted()
                + cluster.takeSuspects().subtracting(report.failures.keys))
                .prefix(GatewayReport.listLimit))
        var request = LeaderRequest(.report)
        request.gateway = address
        request.hasFailedReload = hasFailedReload
        request.details = String(
            decoding: (try? JSONEncoder().encode(report)) ?? Data(), as: UTF8.self)
        return request
    }
}
