import Log
import Model
import MasterClient
import PeerCalls
import RPC
import Sockets
import Locks
import Testing
import ReplicaControl

/// A master on a free port, and a client that was told of it.
struct HeartbeatPair {
    let master = ScriptedMaster()
    let server: RPCServer
    let address: PeerAddress
    let channels = PeerChannels(loops: .shared)
    let remembered = Remembered()
    let client: HeartbeatClient

    init(
        topologyID: String = "", memory: ClusterMemory = ClusterMemory(), id: String = "",
        isOrphan: Bool = false, interval: Duration = .seconds(600),
        refuse: (@Sendable (ForeignMaster) -> Void)? = nil
    ) async throws {
        server = try await Quiet.serve(master)
        address = Quiet.address(server.port)
        master.lead(address.long, topologyID: topologyID)
        let lost = ClusterMemory(masters: [address.long], topologyID: "mine")
        var configuration = HeartbeatConfiguration(
            masters: [address], memory: isOrphan ? lost : memory
        ) {
            [remembered] in remembered.add($0)
        }
        configuration.id = id
        configuration.interval = interval
        configuration.refuse = refuse
        client = HeartbeatClient(configuration, channels: channels, logger: .silent)
    }

    func end() async {
        await client.stop(within: .seconds(5))
        await channels.close()
        await server.shutdown(grace: .seconds(1))
    }
}

final class Remembered: Sendable {
    private let memories = Mutex<[ClusterMemory]>([])
    func add(_ memory: ClusterMemory) { memories.withLock { $0.append(memory) } }
    var all: [ClusterMemory] { memories.withLock { $0 } }
}

func report(_ volumes: [VolumeInfo], maxVolumes: Int = 8) -> ServerReport {
    var report = ServerReport(
        id: "uuid-1", url: "10.0.0.7:8080", publicURL: "files.example:80", grpcPort: 18080,
        dataCenter: "dc1", rack: "r1",
        directorySlots: [3, maxVolumes - 3].map {
            DirectorySlots(diskType: "", maxVolumes: $0)
        }, volumes: volumes)
    report.condition.problems = [DirectoryProblem(.unwritable, in: "/d", "full")]
    return report
}
