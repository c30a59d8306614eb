import HTTPServer
import Raft
import Sockets
import ReplicaControl

@testable import Master
@testable import MasterAPI

/// Two masters over real connections; who leads is what the test says.
struct Masters {
    let cluster = MemoryCluster()
    let cores: [MasterCore]
    let ports: [Int]
    let servers: [HTTPServer]
    private let clients: [MasterClients]

    init(change: (inout MasterConfiguration) -> Void = { _ in }) async throws {
        var cores = [MasterCore]()
        var servers = [HTTPServer]()
        var clients = [MasterClients]()
        for node in 1...2 {
            let core = try makeMember(cluster, NodeID(node), change: change)
            let own = MasterClients(loops: .shared)
            let server = try await HTTPServer.start(
                host: "127.0.0.1", port: 0, loops: .shared, logger: silent,
                handler: MasterHandler(core: core, clients: own, admin: MasterAdminRoutes.self))
            core.bound(port: server.port, grpcPort: 0)
            cores.append(core)
            servers.append(server)
            clients.append(own)
        }
        self.cores = cores
        self.servers = servers
        self.clients = clients
        ports = servers.map(\.port)
        cluster.has([1: "127.0.0.1:\(ports[0])", 2: "127.0.0.1:\(ports[1])"])
    }

    func end() async {
        for server in servers { await server.shutdown(grace: .zero) }
        for client in clients { client.shutdown() }
    }
}

/// Runs `body` with two masters.
func withMasters(repairs: Bool = true, _ body: (Masters) async throws -> Void) async throws {
    let masters = try await Masters { if !repairs { $0.repairAfterSeconds = 0 } }
    do {
        try await body(masters)
    } catch {
        await masters.end()
        throw error
    }
    await masters.end()
}
