import Log
import Model
import Needles
import PeerCalls
import RPC
import ReplicaControl
import Sockets
import Locks
import Testing

@testable import Volume
@testable import VolumeAPI

/// Four servers with gRPC ports.
///
/// Server 0 has volume 3, and the others are to hold its 2+1 shards.
final class ShardFixture {
    let cluster: CopiesFixture
    let channels = PeerChannels(loops: .shared)
    private var listeners: [RPCServer] = []

    private init(_ cluster: CopiesFixture) { self.cluster = cluster }

    static func run(
        _ change: (inout VolumeConfiguration) -> Void = { _ in },
        _ body: (ShardFixture) async throws -> Void
    ) async throws {
        try await CopiesFixture.run(4, master: ScriptedMaster(authority: CopiesFixture.authority)) {
            $0.store.sync = .none
            change(&$0)
        } _: { cluster in
            let fixture = ShardFixture(cluster)
            await #expect(throws: Never.self) {
                try await fixture.start()
                try await body(fixture)
            }
            await fixture.channels.close()
            for index in fixture.listeners.indices { await fixture.disconnect(index) }
        }
    }

    private func start() async throws {
        for (index, server) in cluster.servers.enumerated() {
            try await cluster.awaitCatalog(index)
            listeners.append(
                try await VolumeRPC.start(
                    server.service, host: "127.0.0.1", port: 0, loops: .shared, channels: channels,
                    master: nil, logger: .silent))
        }
        try await VolumePeer(service: cluster[0].service).allocateVolume(
            AllocateVolume(id: 3, collection: "cold"))
        try await cluster.activate([0], 1, mode: .single)
    }

    /// Closes a server's gRPC port, which makes its shards unreachable for the others.
    func disconnect(_ index: Int) async { await listeners[index].shutdown(grace: .zero) }

    func peer(_ index: Int) -> RemoteVolumeServer {
        let address = PeerAddress(
            host: "127.0.0.1", port: cluster[index].service.port, grpcPort: listeners[index].port)
        return RemoteVolumeServer(address, channels: channels)
    }

    /// Uploads a file whose content shows any misplaced page, and returns the content.
    @discardableResult
    func put(_ id: String, bytes count: Int) async throws -> [UInt8] {
        var noise = ReadNoise(seed: id.stableHash)
        var content = noise.bytes(min(count, 4099))
        while content.count < count { content += content.prefix(count - content.count) }
        try #require(await cluster[0].post("/\(id)", content).status == 201)
        return content
    }

    /// Has server 0 write shard n to server `holders[n]`.
    func writeShards(to holders: [Int] = [1, 2, 3]) async throws -> Encoding {
        let targets = holders.enumerated().map {
            ShardLocation(number: $0, server: peer($1).address)
        }
        cluster.master.shards.withLock { $0 = targets }
        let ratio = try #require(ShardRatio(data: 2, parity: 1))
        let write = ShardWrite(
            volume: VolumeName(collection: "cold", id: 3), diskType: "",
            encoding: Encoding(
                id: 7, ratio: ratio, startedAt: try cluster.volume(0).lastAppend + 1),
            source: .replica(try cluster.status(0).openID), targets: targets)
        let reply = try await peer(0).perform(.write(write)) { _ in }
        return try #require(reply.encoding)
    }

    /// Writes the shards, and makes the replica on server 0 thin.
    @discardableResult
    func encode(to holders: [Int] = [1, 2, 3]) async throws -> Encoding {
        let encoding = try await writeShards(to: holders)
        try await cluster.direct(0, 1, .rebase(Rebase(to: encoding)))
        return encoding
    }

    func shardFiles(_ index: Int) -> [String] {
        cluster[index].files.filter { $0.contains(Encoding.name(of: 7)) }
    }
}
