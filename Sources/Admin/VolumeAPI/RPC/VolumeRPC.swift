import Access
package import Log
package import MasterClient
import Model
package import PeerCalls
import Platform
package import RPC
package import Sockets
package import Volume

/// The gRPC side of a volume server.
package enum VolumeRPC {
    /// The maximum size of a request message, in bytes.
    static let requestBytes = RPCSettings.requestBytes

    /// Starts the gRPC server for masters, filers and tools.
    ///
    /// `master` is notified when a volume is marked read-only or writable. Calls are accepted only
    /// from masters and from callers that the access policy trusts; JSON Web Tokens are ignored.
    package static func start(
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
            topologyID: { master?.heartbeat.memory.topologyID ?? "" })
        return try await start(rpc, host: host, port: port, loops: loops, logger: logger) {
            master?.heartbeat.masterHosts ?? []
        }
    }

    /// Starts the server; `masters` returns the masters' hosts, which need no allow list entry.
    static func start(
        _ rpc: VolumeRPCService, host: String, port: Int, loops: Loops,
        logger: Logger, masters: @escaping @Sendable () -> Set<String>
    ) async throws(RPCServerError) -> RPCServer {
        var rpc = rpc
        rpc.masterHosts = masters
        return try await RPCServer.start(
            host: host, port: port, services: [rpc], loops: loops, tls: .volumeGRPC,
            maxRequestBytes: requestBytes,
            fast: ShardRPCService(shards: rpc.service.shards).fastPath, logger: logger)
    }
}

extension VolumeRPCService {
    /// Applies the access policy to calls.
    var gate: RPCGate {
        let hosts = HostTable()
        return RPCGate(
            refusal: { permission, caller in
                let policy = service.policy
                guard !policy.grants(permission, to: caller) else { return nil }
                return RPCError(
                    code: .permissionDenied,
                    message: policy.refusal(of: caller, on: "volume server"))
            },
            admitsAfterLookup: { permission, caller in
                let isMaster = await hosts.contains(caller.address, in: masterHosts())
                return service.policy.grants(permission, to: caller) { isMaster }
            })
    }
}
