import Log
import Model
import Needles
import PeerCalls
import RPC
import ReplicaControl
import Sockets
import TestSupport
import Testing
import WireMessages

@testable import Volume
@testable import VolumeAPI

@Suite struct UnconvertedServingTests {
    private typealias Methods = VolumeServerPb_VolumeServer

    /// Runs a server that has all shards of the fixture, and an empty data file beside them.
    private func run(vacuums: UInt8 = 0, _ body: (ServiceFixture, RPCClient) async throws -> Void)
        async throws
    {
        var files = UnconvertedShardFixture.files(shards: 0..<14)
        files["cold_1.dat"] = [3, 0, 0, 0, 0, vacuums, 0, 0]
        try await ServiceFixture.run { configuration in
            let directory = configuration.store.directories[0].path
            for (name, bytes) in files { try? Files.write(bytes, to: "\(directory)/\(name)") }
        } _: { server in
            let channels = PeerChannels(loops: .shared)
            let listener = try await VolumeRPC.start(
                server.service, host: "127.0.0.1", port: 0, loops: .shared, channels: channels,
                master: nil, logger: .silent)
            let address = PeerAddress(
                host: "127.0.0.1", port: server.service.port, grpcPort: listener.port)
            await #expect(throws: Never.self) {
                try await channels.call(address, timeout: nil) { try await body(server, $0) }
            }
            await channels.close()
            await listener.shutdown(grace: .zero)
        }
    }

    @Test func filesBehaveAsInAPlainVolume() async throws {
        try await run { (server, _) async throws in
            func send(_ method: String, _ key: Int, _ headers: (String, String)...) async throws
                -> TestResponse
            {
                try await server.send(method, "/1,0\(key)637037d6", headers)
            }
            #expect(try await send("GET", 1)["content-type"]?.hasPrefix("text/plain") == true)
            #expect(try await send("GET", 7).text == "packed")
            #expect(try await send("GET", 8, ("Range", "bytes=5-")).text == "2file 3")
            #expect(try await server.send("GET", "/1,0100000000").status == 404)
            #expect(try await server.send("DELETE", "/1,0100000000").status == 400)
            #expect(try await send("DELETE", 1, ("If-Match", "\"0\"")).status == 412)
            #expect(
                try await server.post("/1,01637037d6", [1]).text.contains("weed volume encode 1"))
            #expect(
                try await server.send("POST", "/delete?fid=1,08637037d6").text.contains(
                    "not allowed"))
            #expect(try await send("DELETE", 8).text.contains(#""size":12"#))
            for key in [2, 3, 8] { #expect(try await send("GET", key).status == 404) }
            #expect(try await send("DELETE", 8).status == 404)
            #expect(try await send("GET", 1).text == "file 1")
            let status = try await server.send("GET", "/status").text
            #expect(status.contains(#""SeaweedFSShardCount":14"#))
            #expect(ShardSummary(server.service).collections.map(\.count) == [14])
            #expect(server.service.store.offsetWidth == .five)
            let report = server.service.makeReport()
            #expect(report.unconvertedShards.map(\.numbers) == [0x3fff])
            #expect(report.volumes.map(\.id) == [3] && report.absences.isEmpty)
        }
    }

    @Test func shardsDoNotReviveTheFilesOfAVacuumedReplica() async throws {
        try await run(vacuums: 1) { (server, _) async throws in
            #expect(try await server.send("GET", "/1,01637037d6").status == 404)
            #expect(server.files.contains("cold_1.dat"))
        }
    }

    @Test func peersReadAndDeleteAndTheShellIsRefused() async throws {
        try await run { server, client in
            func read(offset: Int64, time: Int64 = 0) async throws -> [Int] {
                let request = VolumeServerPb_VolumeEcShardReadRequest.with {
                    $0.volumeID = 1
                    $0.fileKey = 1
                    $0.encodeTsNs = time
                    $0.offset = offset
                    $0.size = .max
                }
                return try await client.serverStreaming(Methods.volumeEcShardRead, request) {
                    try await $0.reduce(into: []) { $0.append($1.isDeleted ? -1 : $1.data.count) }
                }
            }
            func refusal(_ call: () async throws -> any Sendable) async -> String {
                await #expect(throws: RPCError.self) { _ = try await call() }?.message ?? ""
            }
            #expect(try await read(offset: 1000) + read(offset: .max) == [24, 0])
            #expect(await refusal { try await read(offset: -1) }.contains("negative"))
            #expect(
                await refusal { try await read(offset: 0, time: 5) }.contains(
                    "different encode run"))
            _ = try await client.unary(
                Methods.volumeEcBlobDelete,
                .with {
                    $0.volumeID = 1
                    $0.fileKey = 1
                })
            #expect(try await read(offset: 0) == [-1])

            let ids = ["1,01637037d6", "1,02637037d6", "1,0300000001", "1,08637037d6"]
            let batch = try await client.unary(Methods.batchDelete, .with { $0.fileIds = ids })
            #expect(batch.results.map(\.status) == [404, 202, 400, 406])

            let rebuild = type(of: Methods.volumeEcBlobDelete).init(
                "/volume_server_pb.VolumeServer/VolumeEcShardsRebuild")
            #expect(
                await refusal { try await client.unary(rebuild, .with { $0.volumeID = 1 }) }
                    .contains("weed volume encode"))
            #expect(
                await refusal {
                    try await client.unary(Methods.allocateVolume, .with { $0.volumeID = 1 })
                }.contains("already exists"))
            _ = try await client.unary(Methods.deleteCollection, .with { $0.collection = "cold" })
            #expect(!server.files.contains { $0.hasPrefix("cold_") })
        }
    }
}
