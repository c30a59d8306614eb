internal import HTTPClient
internal import Model
internal import RPC
internal import Sockets
internal import Wire
internal import WireMessages

/// The cluster as its leading master knows it, and the servers in it; masters and servers may be of either kind.
struct Cluster: Sendable {
    /// Who leads.
    let leader: PeerAddress
    let channels: PeerChannels
    let client: ClusterClient

    /// How long masters may have no leader: one that ends hands over in far less.
    private static let election = Duration.seconds(10)
    /// How long a question may take, and a change that does not depend on how much is stored.
    static let timeout = Duration.seconds(60)

    /// Bytes of the longest answer: a page of volumes, or all jobs.
    private static let answerLimit = 64 << 20

    /// Runs `body` with the cluster that one of these masters belongs to.
    static func with<Value: Sendable>(
        _ masters: MasterList,
        _ body: @escaping @Sendable (Cluster) async throws(CommandFailure) -> Value
    ) throws(CommandFailure) -> Value {
        try ClusterClient.with(masters: masters, answerLimit: answerLimit) {
            client async throws(CommandFailure) in
            let channels = PeerChannels(loops: Loops.shared)
            let cluster = Cluster(
                leader: try await awaitLeader(masters, client), channels: channels, client: client)
            let result: Result<Value, CommandFailure>
            do throws(CommandFailure) {
                result = .success(try await body(cluster))
            } catch {
                result = .failure(error)
            }
            await channels.close()
            return try result.get()
        }
    }

    private static func awaitLeader(
        _ masters: MasterList, _ client: ClusterClient
    ) async throws(CommandFailure) -> PeerAddress {
        let end = ContinuousClock.now + election
        while true {
            if let leader = try await findLeader(masters, client) { return leader }
            guard ContinuousClock.now < end else {
                throw CommandFailure("no leader: run `weed cluster status` for details")
            }
            try? await Task.sleep(for: ClusterClient.pause)
        }
    }

    /// Who leads; `nil` when masters answer and nobody does.
    static func findLeader(
        _ masters: MasterList, _ client: ClusterClient
    ) async throws(CommandFailure) -> PeerAddress? {
        var reasons: [String] = []
        for master in masters.masters {
            let answer: ClusterClient.Answer
            do throws(ClusterError) {
                answer = try await client.ask(
                    "finding the leader", ClusterRequest(master.http, "/cluster/status"))
            } catch {
                reasons.append(error.why)
                continue
            }
            guard answer.status == 200, let status = answer.decoded(MasterStatus.self) else {
                reasons.append(
                    answer.status == 400 && answer.text == PlaintextRefusal.body
                        ? "\(master.http) requires TLS: set [https.client] in security.toml"
                        : "\(master.http) is not a master: it returned status \(answer.status)")
                continue
            }
            guard let leader = status.leader.flatMap({ PeerAddress($0) }) else { continue }
            guard status.isLeader == true else { return leader }
            // where it was asked it is reached from here
            let isUsual = master.grpcPort == master.port + PeerAddress.grpcOffset
            return PeerAddress(
                host: master.host, port: master.port,
                grpcPort: isUsual ? leader.grpcPort : master.grpcPort)
        }
        guard reasons.count < masters.masters.count else {
            throw CommandFailure("\(ClusterError.noMaster(reasons))")
        }
        return nil
    }
}

extension Cluster {
    /// Asks the leading master.
    func ask<Request, Response>(
        _ method: UnaryMethod<Request, Response>, _ request: Request,
        within timeout: Duration? = Cluster.timeout
    ) async throws(CommandFailure) -> Response {
        try await ask(leader, method, request, within: timeout)
    }

    /// Asks a server.
    func ask<Request, Response>(
        _ server: PeerAddress, _ method: UnaryMethod<Request, Response>, _ request: Request,
        within timeout: Duration? = Cluster.timeout
    ) async throws(CommandFailure) -> Response {
        do throws(PeerError) {
            return try await channels.call(server, timeout: timeout) {
                try await $0.unary(method, request)
            }
        } catch {
            throw CommandFailure("\(error)")
        }
    }
}
