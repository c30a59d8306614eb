import Foundation
import Log
import Model
import Needles
import RPC
import Sockets
import Testing
import ReplicaControl
import WireMessages

@testable import Volume

/// What a copy takes of a source that goes on taking changes.
@Suite(.timeLimit(.minutes(2))) struct FollowingTests {
    typealias Remote = VolumeRPCTests.Remote

    @Test("What the source took after the copy is here when the call ends, and then again nothing")
    func laterChanges() async throws {
        try await VolumeCopyTests.run { source, target in
            let copied = try await VolumeCopyTests.copy(from: source.address.long, to: target)
            let large = (0..<5_000_000).map { UInt8(truncatingIfNeeded: $0 / 11) }
            #expect(try await source.fixture.post("/3,08aabbccdd", large).status == 201)
            #expect(try await source.fixture.post("/3,012aabbccdd", []).status == 201)
            #expect(try await source.fixture.send("DELETE", "/3,07aabbccdd").status == 202)
            #expect(try await source.fixture.post("/3,013aabbccdd", [1, 2]).status == 201)
            for since in [copied.lastAppendAtNs, 0] {
                try await VolumeCopyTests.receiveTail(from: source, to: target, since: since)
                let found = try await target.fixture.send("GET", "/3,08aabbccdd")
                #expect(found.status == 200 && found.body == large)
                #expect(try await target.fixture.send("GET", "/3,012aabbccdd").status == 200)
                #expect(try await target.fixture.send("GET", "/3,07aabbccdd").status == 404)
                #expect(try await target.fixture.send("GET", "/3,013aabbccdd").body == [1, 2])
                let sizes = [source, target].map { $0.fixture.service.store.volume(3)?.info.size }
                #expect(since == 0 || sizes[0] == sizes[1])
            }
        }
    }

    @Test("Files written while the copy is followed are here, and no answered one is missing")
    func underWrites() async throws {
        try await VolumeCopyTests.run { source, target in
            let copied = try await VolumeCopyTests.copy(from: source.address.long, to: target)
            async let following: Void = VolumeCopyTests.receiveTail(
                from: source, to: target, since: copied.lastAppendAtNs, idleSeconds: 900)
            for key in 100..<160 {
                let stored = try await source.fixture.post("/3,0\(key)aabbccdd", [UInt8(key)])
                #expect(stored.status == 201)
            }
            // This ends the tail, however long a busy machine paused between the writes.
            source.fixture.service.store.volume(3)?.setReadOnly("done", canDelete: false)
            try await following
            for key in 100..<160 {
                let found = try await target.fixture.send("GET", "/3,0\(key)aabbccdd")
                #expect(found.status == 200 && found.body == [UInt8(key)])
            }
        }
    }

    /// A server of SeaweedFS: deletes and empty files are the same records, and it knows which is which.
    private struct Original: RPCService {
        func register(in routes: inout RPCRoutes) {
            routes.serverStreaming(Pb.volumeTailSender, tail)
            routes.unary(Pb.volumeNeedleStatus, status)
        }

        func tail(
            request: VolumeServerPb_VolumeTailSenderRequest,
            response: RPCWriter<VolumeServerPb_VolumeTailSenderResponse>, context: ServerContext
        ) async throws {
            for key: UInt8 in [1, 2] {
                try await response.write(
                    .with {
                        $0.needleHeader =
                            [0xaa, 0xbb, 0xcc, 0xdd] + [0, 0, 0, 0, 0, 0, 0, key]
                            + [0, 0, 0, 0]
                        $0.needleBody = [0, 0, 0, 0] + [24, 1, 2, 3, 4, 5, 6, key] + [0, 0, 0, 0]
                        $0.isLastChunk = true
                        $0.version = 3
                    })
            }
        }

        func status(
            request: VolumeServerPb_VolumeNeedleStatusRequest, context: ServerContext
        ) async throws -> VolumeServerPb_VolumeNeedleStatusResponse {
            guard request.needleID == 2 else {
                throw RPCError(code: .unknown, message: "already deleted")
            }
            return .with { $0.needleID = 2 }
        }
    }

    @Test("A delete of SeaweedFS deletes, and its empty file is one")
    func emptyOrDeleted() async throws {
        var logger = Logger(label: "test")
        logger.logLevel = .critical
        let source = try await RPCServer.start(
            host: "127.0.0.1", port: 0, services: [Original()], loops: .shared, logger: logger)
        try await VolumeRPCTests.run { target in
            for key in 1...2 {
                #expect(try await target.fixture.post("/3,0\(key)aabbccdd", [1]).status == 201)
            }
            let address = PeerAddress(host: "127.0.0.1", port: 8080, grpcPort: source.port)
            try await target.call { client in
                _ = try await client.unary(
                    Pb.volumeTailReceiver,
                    .with {
                        $0.volumeID = 3
                        $0.sourceVolumeServer = address.long
                    })
            }
            #expect(try await target.fixture.send("GET", "/3,01aabbccdd").status == 404)
            let empty = try await target.fixture.send("GET", "/3,02aabbccdd")
            #expect(empty.status == 200 && empty.body.isEmpty)
        }
        await source.shutdown(grace: .seconds(1))
    }

    @Test("Who follows nothing, or nobody, hears why")
    func refusals() async throws {
        try await VolumeRPCTests.run { remote in
            let absent = await remote.status {
                try await $0.unary(Pb.volumeTailReceiver, .with { $0.volumeID = 9 })
            }
            #expect(absent?.message == "receiver not found volume id 9")
            let nobody = await remote.status {
                try await $0.unary(
                    Pb.volumeTailReceiver,
                    .with {
                        $0.volumeID = 3
                        $0.sourceVolumeServer = "nobody"
                    })
            }
            #expect(nobody?.message.contains("invalid volume server address \"nobody\"") == true)
        }
    }
}
