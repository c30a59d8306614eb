package import ClusterClient
import HTTPClient
package import Model
package import PeerCalls
import RPC
import Sockets
import ReplicaControl
package import WireMessages

/// An admin command's connection to the leader and the volume servers, of weed or of SeaweedFS.
package struct AdminSession: Sendable {
    private let firstLeader: PeerAddress
    package let channels: PeerChannels
    package let client: ClusterClient

    /// The leader as last found.
    package var leader: PeerAddress { client.knownLeader ?? firstLeader }

    /// How long to wait for a leader; a planned leadership transfer takes much less.
    private static let leaderTimeout = Duration.seconds(10)
    /// The timeout for requests whose duration does not depend on the amount of stored data.
    package static let timeout = Duration.seconds(60)

    /// The maximum response size in bytes, enough for a page of volumes or all jobs.
    private static let responseLimit = 64 << 20

    /// Finds the leader through `masters`, and runs `body` with a session.
    ///
    /// `patience` replaces the usual wait for a leader, and also covers masters that do not respond.
    package static func with<Value: Sendable>(
        _ masters: MasterList, patience: Duration? = nil,
        _ body: @escaping @Sendable (AdminSession) async throws(ClientFailure) -> Value
    ) throws(ClientFailure) -> Value {
        try ClusterClient.with(masters: masters, responseLimit: responseLimit) {
            client async throws(ClientFailure) in
            let channels = PeerChannels(loops: Loops.shared)
            let cluster = AdminSession(
                firstLeader: try await awaitLeader(client, patience), channels: channels,
                client: client)
            let result: Result<Value, ClientFailure>
            do throws(ClientFailure) {
                result = .success(try await body(cluster))
            } catch {
                result = .failure(error)
            }
            await channels.close()
            return try result.get()
        }
    }

    /// Like ``with(_:patience:_:)``, for a `body` that can throw any error.
    package static func running<Value: Sendable>(
        _ masters: MasterList, _ body: @escaping @Sendable (AdminSession) async throws -> Value
    ) throws(ClientFailure) -> Value {
        try with(masters) { cluster async throws(ClientFailure) in
            try await ClientFailure.catching { try await body(cluster) }
        }
    }

    private static func awaitLeader(_ client: ClusterClient, _ patience: Duration?)
        async throws(ClientFailure)
        -> PeerAddress
    {
        let began = ContinuousClock.now
        let end = began + (patience ?? leaderTimeout)
        while true {
            do throws(ClientFailure) {
                if let leader = try await client.findLeader() { return leader }
            } catch {
                guard patience != nil, ContinuousClock.now < end else { throw error }
            }
            guard ContinuousClock.now < end else {
                throw ClientFailure("no leader: run `weed cluster status` for details")
            }
            let isOutage = ContinuousClock.now - began > leaderTimeout
            try? await Task.sleep(for: isOutage ? .seconds(1) : ClusterClient.pause)
        }
    }
}

extension AdminSession {
    /// Throws in a cancelled task, whose call would otherwise be sent before it is abandoned.
    private static func checkCancellation() throws(ClientFailure) {
        if Task.isCancelled { throw ClientFailure("not attempted: the command was stopped") }
    }

    /// Calls a gRPC method on the leader.
    package func ask<Request, Response>(
        _ method: UnaryMethod<Request, Response>, _ request: Request,
        within timeout: Duration? = AdminSession.timeout
    ) async throws(ClientFailure) -> Response {
        try AdminSession.checkCancellation()
        return try await client.withLeader(leader) { leader async throws(ClientFailure) in
            try await ask(leader, method, request, within: timeout)
        }
    }

    package func ask<Request, Response>(
        _ server: PeerAddress, _ method: UnaryMethod<Request, Response>, _ request: Request,
        within timeout: Duration? = AdminSession.timeout
    ) async throws(ClientFailure) -> Response {
        try AdminSession.checkCancellation()
        do throws(PeerError) {
            return try await channels.call(server, timeout: timeout) {
                try await $0.unary(method, request)
            }
        } catch {
            throw ClientFailure("\(error)")
        }
    }
}
