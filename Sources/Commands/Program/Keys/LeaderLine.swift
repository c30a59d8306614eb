import AdminDocuments
import BucketMessages
import ClusterClient
import Model

/// Sends a key command's requests to a cluster's leader, each within a few seconds.
///
/// Unlike other commands, a key command does its work without a cluster, so it never waits for one here.
struct LeaderLine: Sendable {
    /// Why a request has no reply.
    enum Failure: Error, Sendable {
        /// No master has taken a connection.
        case absent(String)
        /// A later attempt may succeed, as after an election.
        case passing(String)
        /// The masters do not admit this machine.
        case forbidden(String)
        /// The server does not know the request.
        case unsupported(String)

        var reason: String {
            switch self {
            case .absent(let text), .passing(let text), .forbidden(let text),
                .unsupported(let text):
                text
            }
        }
    }

    /// How long one master may stay silent.
    private static let timeout = Duration.seconds(3)

    private let client: ClusterClient
    /// The masters, of which the one that has responded last is first.
    private var masters: [String]

    init(_ masters: MasterList, _ client: ClusterClient) {
        self.client = client
        self.masters = masters.addresses
    }

    /// Returns the leader's reply; after the `deadline`, no further master is tried.
    mutating func ask(_ request: LeaderRequest, until deadline: ContinuousClock.Instant)
        async throws(Failure) -> LeaderReply
    {
        var reasons: [String] = []
        var isAbsent = true
        for master in masters where reasons.isEmpty || ContinuousClock.now < deadline {
            let response: ClusterClient.Response
            do throws(ClusterError) {
                response = try await send("POST", request.target, to: master)
            } catch {
                if case .unreachable(_, _, let why, let wasSent) = error {
                    isAbsent = isAbsent && !wasSent
                    reasons.append("\(master): \(why)")
                    continue
                }
                throw .unsupported("\(error)")
            }
            let reason = "\(master): \(response.failure)"
            guard response.status < 500 else {
                isAbsent = false
                reasons.append(reason)
                continue
            }
            masters = [master] + masters.filter { $0 != master }
            guard !response.isRefusalOrFault, !response.requiresTLS else {
                throw .forbidden(reason)
            }
            guard response.status == 200, let reply = response.decoded(LeaderReply.self) else {
                throw .unsupported("\(master) is no master of this release")
            }
            if let failure = reply.failure { throw .passing("\(master): \(failure)") }
            return reply
        }
        let reason = reasons.listed(3, separator: "; ")
        throw isAbsent ? .absent(reason) : .passing(reason)
    }

    /// Returns the gateways that status lists and that may be running, or `nil` without a status.
    func listedGateways() async -> [String]? {
        guard let response = try? await send("GET", "/cluster/report", to: masters[0]),
            let report = response.decoded(ClusterReport.self)
        else { return nil }
        let running = report.gatewayServers?.filter {
            $0.state != KeyAnswers.State.stopped.rawValue
        }
        return running?.map(\.address) ?? report.gateways ?? []
    }

    private func send(_ method: String, _ target: String, to master: String)
        async throws(ClusterError) -> ClusterClient.Response
    {
        var request = ClusterRequest(master, target, method: method)
        request.timeout = Self.timeout
        return try await client.ask("asking the leader", request)
    }
}
