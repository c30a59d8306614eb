import Model
import PeerCalls
import RPC
import Sockets
import ReplicaControl
import WireMessages

@testable import Master

/// Two masters that serve gRPC, too.
@dynamicMemberLookup struct RemoteMasters {
    private let masters: Masters
    let remotes: [RPCServer]
    let channels: PeerChannels

    init() async throws {
        masters = try await Masters()
        channels = PeerChannels(loops: .shared)
        var remotes: [RPCServer] = []
        for (core, port) in zip(masters.cores, masters.ports) {
            let remote = try await RPCServer.start(
                host: "127.0.0.1", port: 0,
                services: [MasterRPC(core: core, peers: RemoteCalls(channels))], loops: .shared,
                logger: silent)
            core.bound(port: port, grpcPort: remote.port)
            remotes.append(remote)
        }
        self.remotes = remotes
    }

    subscript<Value>(dynamicMember path: KeyPath<Masters, Value>) -> Value {
        masters[keyPath: path]
    }

    func end() async {
        await channels.close()
        for remote in remotes { await remote.shutdown(grace: .milliseconds(100)) }
        await masters.end()
    }

    /// Calls the master of an index over gRPC.
    func call<R: Sendable>(
        _ index: Int,
        _ body: @Sendable (RPCClient) async throws -> R
    ) async throws -> R {
        let address = PeerAddress(
            host: "127.0.0.1", port: masters.ports[index], grpcPort: remotes[index].port)
        return try await channels.call(address, timeout: .seconds(20)) { try await body($0) }
    }
}

/// Runs `body` with two masters.
func withRemoteMasters(_ body: (RemoteMasters) async throws -> Void) async throws {
    let masters = try await RemoteMasters()
    do {
        try await body(masters)
    } catch {
        await masters.end()
        throw error
    }
    await masters.end()
}
