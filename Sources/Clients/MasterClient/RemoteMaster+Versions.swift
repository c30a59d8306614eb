import PeerCalls
import RPC
import Model
import WireMessages

extension RemoteMaster {
    /// The timeout of each version query.
    private static let versionTime = Duration.seconds(1)
    /// The maximum number of volume servers to query.
    private static let askedServers = 32

    /// Returns the versions of the leader's clients of one type, or `nil` if it does not respond.
    ///
    /// A SeaweedFS master lists only the default filer group, and no shells.
    package func versions(ofClients type: String) async -> [String]? {
        guard let master = heartbeat.mastersToAsk.first else { return nil }
        return try? await channels.call(
            master, timeout: RemoteMaster.versionTime, MasterPb_Seaweed.listClusterNodes,
            .with {
                $0.clientType = type
                $0.allGroups = true
            }
        ).clusterNodes.map(\.version)
    }

    /// Calls `body` with the software version of each server, and returns the first result that is
    /// not `nil`.
    ///
    /// The servers are the cluster's SeaweedFS filers and S3 gateways, and a random sample of its
    /// volume servers.
    public func firstVersion<Found: Sendable>(
        _ body: @Sendable (String) -> Found?
    ) async -> Found? {
        guard let master = heartbeat.mastersToAsk.first else { return nil }
        for type in ["filer", "s3"] {
            guard let versions = await versions(ofClients: type) else { return nil }
            for version in versions {
                if let found = body(version) { return found }
            }
        }
        let list = try? await channels.call(
            master, timeout: RemoteMaster.versionTime, MasterPb_Seaweed.volumeList,
            .with { $0.topologyOnly = true })
        let servers = (list?.topologyInfo.dataCenterInfos ?? [])
            .flatMap(\.rackInfos).flatMap(\.dataNodeInfos).compactMap(\.place)
        return await withTaskGroup(of: String?.self) { group in
            for server in servers.shuffled().prefix(RemoteMaster.askedServers) {
                group.addTask { [channels] in
                    try? await channels.call(
                        server, timeout: RemoteMaster.versionTime,
                        VolumeServerPb_VolumeServer.volumeServerStatus, .init()
                    ).version
                }
            }
            for await version in group {
                guard let found = version.flatMap(body) else { continue }
                group.cancelAll()
                return found
            }
            return nil
        }
    }
}

extension MasterPb_DataNodeInfo {
    /// The volume server's address, which older masters send in `id`.
    fileprivate var place: PeerAddress? {
        PeerAddress(address.isEmpty ? id : address).map {
            PeerAddress(host: $0.host, port: $0.port, grpcPort: Int(grpcPort))
        }
    }
}
