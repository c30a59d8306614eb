package import Log
import Model
import PeerCalls
import RPC
package import Sockets

extension MasterService {
    /// Starts a master that serves HTTP on `loops` and gRPC on `remoteLoops`.
    package static func start(
        _ configuration: MasterConfiguration, admin: any MasterAdminHandler.Type, loops: Loops,
        remoteLoops: Loops, logger: Logger,
        ended: @escaping @Sendable (Int32, String) -> Void = { _, _ in }
    ) async throws -> MasterService {
        try await start(configuration, admin: admin, loops: loops, logger: logger, ended: ended) {
            try await GRPCEndpoint.start($0, httpPort: $1, remoteLoops)
        }
    }
}

/// A master's gRPC server and its outgoing channels.
private struct GRPCEndpoint: RPCEndpoint {
    let server: RPCServer
    let channels: PeerChannels
    let surveyor: Surveyor
    /// The task that polls the other masters.
    let polling: Task<Void, Never>

    var port: Int { server.port }
    var locations: any LocationSource { RemoteLocations(channels: channels) }

    static func start(
        _ core: MasterCore, httpPort: Int, _ loops: Loops
    ) async throws -> GRPCEndpoint {
        let wanted = core.configuration.grpcPort
        // If the HTTP port is ephemeral, the default gRPC port is too.
        let usual = core.configuration.port == 0 ? 0 : httpPort + PeerAddress.grpcOffset
        let channels = PeerChannels(
            loops: loops,
            connectionLimit: Topology.serverLimit + PeerChannels.defaultConnectionLimit,
            tls: .masterGRPCClient)
        let surveyor = Surveyor(channels: channels, loops: loops)
        var calls = RemoteCalls(channels)
        calls.surveyor = surveyor
        let server = try await RPCServer.start(
            host: core.configuration.host, port: wanted > 0 ? wanted : usual,
            services: [MasterRPC(core: core, peers: calls)], loops: loops, tls: .masterGRPC,
            maxRequestBytes: RPCSettings.heartbeatBytes, fast: core.fastPath,
            connectionLimit: Topology.serverLimit + RPCServer.connectionLimit, logger: core.logger)
        let polling = Task {
            async let _ = PartnerInquiry(core: core, channels: channels).run()
            await core.followers.run(core, over: channels, surveyor)
        }
        return GRPCEndpoint(
            server: server, channels: channels, surveyor: surveyor, polling: polling)
    }

    func shutdown(grace: Duration) async { await server.shutdown(grace: grace) }

    func close() async {
        polling.cancel()
        surveyor.shutdown()
        await channels.close()
    }
}
