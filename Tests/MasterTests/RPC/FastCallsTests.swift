import Model
import PeerCalls
import RPC
import Sockets
import Testing
import ReplicaControl
import WireMessages

@testable import Master

/// What the master answers at once is what its service would answer.
@Suite(.timeLimit(.minutes(1))) struct FastCallsTests {

    /// One master that serves twice: with the fast path and without.
    private struct Pair: Sendable {
        let core: MasterCore
        let server = FakeServer("127.0.0.1:8081")
        let fast: RPCServer
        let plain: RPCServer
        let channels = PeerChannels(loops: .shared)

        init() async throws {
            let core = try await makeCore()
            let server = server
            self.core = core
            let source = RemoteCalls(
                volumeServer: { _ in server }, ping: { _, _ in 0 })
            func serve(_ path: FastPath) async throws -> RPCServer {
                try await RPCServer.start(
                    host: "127.0.0.1", port: 0,
                    services: [MasterRPC(core: core, peers: source)],
                    loops: .shared,
                    maxRequestBytes: RPCSettings.heartbeatBytes, fast: path, logger: silent)
            }
            fast = try await serve(core.fastPath)
            plain = try await serve(FastPath())
        }

        /// The answers, or the errors, of both.
        func both<R: Sendable>(
            _ body: @Sendable (RPCClient) async throws -> R
        ) async throws -> [Result<R, RPCError>] {
            var results: [Result<R, RPCError>] = []
            for port in [fast.port, plain.port] {
                let address = PeerAddress(host: "127.0.0.1", port: 9333, grpcPort: port)
                results.append(
                    try await channels.call(address, timeout: .seconds(20)) {
                        do {
                            return .success(try await body($0))
                        } catch let error as RPCError {
                            return .failure(error)
                        }
                    })
            }
            return results
        }

        func end() async {
            await channels.close()
            await fast.shutdown(grace: .seconds(1))
            await plain.shutdown(grace: .seconds(1))
        }
    }

    @Test func lookUpsAreTheSame() async throws {
        let pair = try await Pair()
        pair.server.add(VolumeInfo(id: 3))
        pair.server.add(VolumeInfo(id: 4, collection: "pictures"))
        try await pair.core.report(pair.server.report, from: pair.server)
        let many = (0..<5000).map { "\($0),01637037d6" }
        for (ids, collection) in [
            ([], ""), (["3"], ""), (["3,01637037d6", "4", "7", "x", "", "3"], ""),
            (["3", "4"], "pictures"), (many, ""),
        ] as [([String], String)] {
            let responses = try await pair.both {
                try await $0.unary(
                    MasterPb_Seaweed.lookupVolume,
                    .with {
                        $0.volumeOrFileIds = ids
                        $0.collection = collection
                    })
            }.map { try $0.get() }
            #expect(responses[0] == responses[1])
            #expect(responses[0].volumeIDLocations.count == ids.count)
        }
        let found = try await pair.both {
            try await $0.unary(MasterPb_Seaweed.lookupVolume, .with { $0.volumeOrFileIds = ["3"] })
        }
        for response in found {
            #expect(
                try response.get().volumeIDLocations.first?.locations.map(\.url)
                    == ["127.0.0.1:8081"])
        }
        await pair.end()
    }

    @Test func assignsDifferInTheFileOnly() async throws {
        let pair = try await Pair()
        pair.server.add(VolumeInfo(id: 3))
        try await pair.core.report(pair.server.report, from: pair.server)
        for count in [0, 1, 7] as [UInt64] {
            var responses = try await pair.both {
                try await $0.unary(MasterPb_Seaweed.assign, .with { $0.count = count })
            }.map { try $0.get() }
            #expect(responses[0].fid != responses[1].fid)
            for index in responses.indices {
                #expect(responses[index].fid.hasPrefix("3,"))
                responses[index].fid = ""
            }
            #expect(responses[0] == responses[1] && responses[0].count == max(1, count))
            #expect(responses[0].location.url == "127.0.0.1:8081")
        }
        await pair.end()
    }

    @Test func refusalsAreTheSame() async throws {
        let pair = try await Pair()
        pair.server.add(VolumeInfo(id: 3))
        try await pair.core.report(pair.server.report, from: pair.server)
        let bad: [@Sendable (inout MasterPb_AssignRequest) -> Void] = [
            { $0.replication = "9x9" }, { $0.ttl = "3zz" }, { $0.count = .max },
            { $0.dataCenter = "zz" }, { $0.collection = "a/b" },
        ]
        for change in bad {
            let errors = try await pair.both { client in
                try await client.unary(MasterPb_Seaweed.assign, .with { change(&$0) })
            }.map { result in
                if case .failure(let error) = result {
                    "\(error.code): \(error.message)"
                } else {
                    ""
                }
            }
            #expect(errors[0] == errors[1] && !errors[0].isEmpty)
        }
        await pair.end()
    }

    @Test func whileThereIsNoVolumeOneIsMade() async throws {
        let pair = try await Pair()
        try await pair.core.report(pair.server.report, from: pair.server)
        let responses = try await pair.both { try await $0.unary(MasterPb_Seaweed.assign, .init()) }
            .map { try $0.get() }
        let volumes = Set(pair.server.report.volumes.map { "\($0.id)" })
        #expect(!volumes.isEmpty)
        for response in responses {
            #expect(volumes.contains { response.fid.hasPrefix("\($0),") })
            #expect(response.location.url == "127.0.0.1:8081")
        }
        await pair.end()
    }
}
