public import Log
import Model
import Platform
public import RPC
public import Sockets

/// The gRPC side of a volume server.
public enum VolumeRPC {
    /// Bytes of the largest request; no method here takes a file.
    static let requestBytes = RPCSettings.requestBytes

    /// Starts answering masters, filers and tools on a port of its own.
    ///
    /// `master` hears when a volume is marked read-only or writable. Who may write over HTTP may
    /// call; others are refused, except the masters.
    public static func start(
        _ service: VolumeService, host: String, port: Int, loops: Loops,
        channels: PeerChannels, master: RemoteMaster?, logger: Logger
    ) async throws(RPCServerError) -> RPCServer {
        let announce = master.map { master -> VolumeRPCService.Announcement in
            { mark in
                try await master.mark(
                    mark.volume, isReadOnly: mark.isReadOnly, at: service.url)
            }
        }
        let rpc = VolumeRPCService(
            service: service, channels: channels, announce: announce,
            wasInCluster: { master?.heartbeat.memory.topologyID.isEmpty == false })
        return try await start(rpc, host: host, port: port, loops: loops, logger: logger) {
            master?.heartbeat.masterHosts ?? []
        }
    }

    /// Starts answering; `masters` are the hosts that may call beside who may write.
    static func start(
        _ rpc: VolumeRPCService, host: String, port: Int, loops: Loops,
        logger: Logger, masters: @escaping @Sendable () -> Set<String>
    ) async throws(RPCServerError) -> RPCServer {
        let access = rpc.service.access
        let hosts = HostTable()
        return try await RPCServer.start(
            host: host, port: port, services: [rpc], loops: loops, tls: .volumeGRPC,
            maxRequestBytes: requestBytes,
            admits: { access.allows($0) },
            admitsAfterLook: { await hosts.contains($0, in: masters()) }, logger: logger)
    }
}
