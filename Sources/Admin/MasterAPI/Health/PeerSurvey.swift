import Bytes
import FoundationEssentials
import HTTPClient
import Master
import Model
import Locks

/// What the other masters and the volume servers answered to a ``PeerSurvey``.
struct PeerVersions: Sendable {
    /// The versions of the masters that responded, by address; empty if a response had none.
    var masters: [String: String] = [:]
    /// The versions of the volume servers, by heartbeat connection.
    var servers: [ConnectionID: String] = [:]

    /// The maximum length of a version in bytes.
    private static let lengthLimit = 64

    /// Returns a version for display; SeaweedFS reports its own as `30GB 4.48 <commit>`.
    static func shown(_ version: String) -> String {
        let text = String(decoding: version.utf8.prefix(lengthLimit), as: UTF8.self)
        let words = text.split(separator: " ")
        return words.count > 1 && words[0].hasSuffix("GB") ? "SeaweedFS \(words[1])" : text
    }
}

/// Asks the other masters and the volume servers for their versions.
///
/// Heartbeats and Raft messages carry no version, so the survey uses calls that SeaweedFS and every
/// release serve. It runs only for a report or a page, and so costs an idle cluster nothing. The
/// responses also tell a follower which masters are up, which Raft tracks only on the leader.
final class PeerSurvey: Sendable {
    /// How long a request waits for responses, and how long those of masters are reused.
    private static let patience = Duration.seconds(1)
    private static let serverTimeout = Duration.seconds(5)
    /// The time after which a volume server that did not respond is asked again.
    private static let retryDelay = Duration.seconds(15)
    /// The maximum number of concurrent calls to volume servers.
    private static let concurrency = 32

    /// One round of calls, which concurrent requests share.
    private struct Round {
        var isRunning = false
        var deadline = ContinuousClock.now

        static var started: Round { Round(isRunning: true, deadline: .now + PeerSurvey.patience) }
        var timeLeft: Duration { isRunning ? deadline - .now : .zero }
    }

    private struct State {
        var versions = PeerVersions()
        var masters = Round()
        var servers = Round()
        var retries: [ConnectionID: ContinuousClock.Instant] = [:]

        var timeLeft: Duration { max(masters.timeLeft, servers.timeLeft) }
    }

    private struct Statistics: Decodable {
        var version: String

        enum CodingKeys: String, CodingKey { case version = "Version" }
    }

    private let client: HTTPClient
    private let state = Mutex(State())
    private let roundEnded = Broadcast()

    init(client: HTTPClient) { self.client = client }

    /// Returns the versions that are known after a wait of at most ``patience``.
    func versions(_ core: MasterCore) async -> PeerVersions {
        let masters = MemberRow.rows(core, core.currentMasters).filter { !$0.isOwn && !$0.isSilent }
        ask(masters: Dictionary(masters.map { ($0.address, $0.id) }) { first, _ in first })
        ask(servers: core.topology.servers.values.filter { !$0.isSilent }.map(\.link))
        let deadline = ContinuousClock.now + Self.patience
        while true {
            let left = min(state.withLock { $0.timeLeft }, deadline - .now)
            guard left > .zero, !Task.isCancelled else { return state.withLock { $0.versions } }
            await roundEnded.wait(within: left) { state.withLock { $0.timeLeft <= .zero } }
        }
    }

    /// Asks the masters, which are given as node ids by address.
    private func ask(masters: [String: String]) {
        let isDue = state.withLock { state in
            guard !state.masters.isRunning, state.masters.deadline <= .now else { return false }
            state.masters = .started
            return true
        }
        guard isDue else { return }
        Task {
            await withDiscardingTaskGroup { group in
                for (address, id) in masters {
                    group.addTask {
                        let version = await self.version(ofMaster: id, at: address)
                        self.state.withLock { $0.versions.masters[address] = version }
                    }
                }
            }
            state.withLock { state in
                state.versions.masters = state.versions.masters.filter { masters[$0.key] != nil }
                state.masters.isRunning = false
            }
            roundEnded.notifyAll()
        }
    }

    /// Returns `nil` if the master does not respond.
    private func version(ofMaster id: String, at address: String) async -> String? {
        let host = PeerAddress(address)?.http ?? address
        let response = try? await client.send {
            // This route has the version, and stays on with `-disableHttp`.
            var request = ClientRequest(
                address: host, head: ClientRequest.head("GET", "/stats/tls", to: host))
            // The call fails before the waiting request gives up and uses an older response.
            request.timeout = PeerSurvey.patience * 0.8
            request.identity = id
            return request
        }
        guard let response else { return nil }
        let body = Data(response.body.readableBytesView)
        let statistics = try? JSONDecoder().decode(Statistics.self, from: body)
        return statistics.map { PeerVersions.shown($0.version) } ?? ""
    }

    /// Asks once per connection, because a server cannot change its version without reconnecting.
    private func ask(servers: [ServerLink]) {
        let current = Set(servers.map(\.connection))
        let now = ContinuousClock.now
        let due = state.withLock { state -> [ServerLink] in
            guard !state.servers.isRunning else { return [] }
            let known = state.versions.servers.filter { current.contains($0.key) }
            let retries = state.retries.filter { $0.value > now }
            let due = servers.filter {
                known[$0.connection] == nil && retries[$0.connection] == nil
            }
            state.versions.servers = known
            state.retries = retries
            if !due.isEmpty { state.servers = .started }
            return due
        }
        guard !due.isEmpty else { return }
        Task {
            await Window.run(due, width: Self.concurrency) { await self.ask(server: $0) }
            state.withLock { $0.servers.isRunning = false }
            roundEnded.notifyAll()
        }
    }

    private func ask(server link: ServerLink) async {
        if let version = await link.peer.version(timeout: Self.serverTimeout), !version.isEmpty {
            state.withLock { $0.versions.servers[link.connection] = PeerVersions.shown(version) }
        } else {
            state.withLock { $0.retries[link.connection] = .now + Self.retryDelay }
        }
    }
}
