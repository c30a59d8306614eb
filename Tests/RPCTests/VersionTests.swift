import Log
import Model
import MasterClient
import PeerCalls
import RPC
import Sockets
import Synchronization
import Testing
import WireMessages

@Suite("Versions of the servers in a cluster", .timeLimit(.minutes(2))) struct VersionTests {
    /// A master, and the volume server that it lists.
    private final class Cluster: RPCService {
        let filer: String
        let volumeServer: String
        let port = Atomic(0)

        init(filer: String, volumeServer: String) {
            self.filer = filer
            self.volumeServer = volumeServer
        }

        func register(in routes: inout RPCRoutes) {
            routes.unary(MasterPb_Seaweed.listClusterNodes) { request, _ in
                guard request.clientType == "filer", !self.filer.isEmpty else { return .init() }
                return .with { $0.clusterNodes = [.with { $0.version = self.filer }] }
            }
            routes.unary(MasterPb_Seaweed.volumeList) { request, _ in
                guard request.topologyOnly else { return .init() }
                let nodes: [MasterPb_DataNodeInfo] = [
                    .with { $0.id = "no address" },
                    .with {
                        $0.id = "127.0.0.1:8080"
                        $0.grpcPort = UInt32(self.port.load(ordering: .relaxed))
                    },
                ]
                let rack = MasterPb_RackInfo.with { $0.dataNodeInfos = nodes }
                let center = MasterPb_DataCenterInfo.with { $0.rackInfos = [rack] }
                return .with { $0.topologyInfo = .with { $0.dataCenterInfos = [center] } }
            }
            routes.unary(VolumeServerPb_VolumeServer.volumeServerStatus) { _, _ in
                .with { $0.version = self.volumeServer }
            }
        }
    }

    @Test(
        "The first that means something is found",
        arguments: [("", "", nil), ("30GB", "1.0", "30GB"), ("1.0", "8000GB", "8000GB")])
    func found(filer: String, volumeServer: String, expected: String?) async throws {
        let cluster = Cluster(filer: filer, volumeServer: volumeServer)
        let server = try await Quiet.serve(cluster)
        cluster.port.store(server.port, ordering: .relaxed)
        let channels = PeerChannels(loops: .shared)
        let master = RemoteMaster(
            HeartbeatConfiguration(masters: [Quiet.address(server.port)]), channels: channels,
            logger: .silent)
        // a busy machine may not answer in the time that it has
        var found: String?
        for _ in 0..<(expected == nil ? 1 : 10) where found == nil {
            found = await master.firstVersion { $0.hasSuffix("GB") ? $0 : nil }
        }
        #expect(found == expected)
        await channels.close()
        await server.shutdown(grace: .zero)
    }
}
