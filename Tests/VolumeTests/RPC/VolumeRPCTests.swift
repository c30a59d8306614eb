import Foundation
import Log
import Model
import Needles
import PeerCalls
import RPC
import Sockets
import Locks
import Testing
import ReplicaControl
import WireMessages

@testable import Volume
@testable import VolumeAPI

/// The methods of a volume server.
typealias Pb = VolumeServerPb_VolumeServer

@Suite(.timeLimit(.minutes(2))) struct VolumeRPCTests {
    /// A volume server with volume 3, its gRPC port, and a connection.
    struct Remote {
        let fixture: ServiceFixture
        let channels: PeerChannels
        let address: PeerAddress
        var peer: RemoteVolumeServer { RemoteVolumeServer(address, channels: channels) }

        func call<R: Sendable>(
            _ body: @Sendable (RPCClient) async throws -> R
        ) async throws -> R {
            try await channels.call(address, timeout: .seconds(30), body)
        }

        /// The status of a call that fails; `nil` when it does not.
        func status<R: Sendable>(
            _ body: @Sendable (RPCClient) async throws -> R
        ) async -> RPCError? {
            try? await call { client -> RPCError? in
                do {
                    _ = try await body(client)
                    return nil
                } catch let error as RPCError {
                    return error
                }
            }
        }
    }

    static func run(
        announce: VolumeRPCService.Announcement? = nil, whiteList: [String] = [],
        masters: Set<String> = [], master: (any MasterPeer)? = nil, topologyID: String = "",
        _ body: (Remote) async throws -> Void
    ) async throws {
        try await ServiceFixture.run({ $0.restrict(to: whiteList) }, master: master) { fixture in
            let channels = PeerChannels(loops: .shared)
            var logger = Logger(label: "test")
            logger.logLevel = .critical
            let rpc = VolumeRPCService(
                service: fixture.service, channels: channels, announce: announce,
                topologyID: { topologyID })
            let server = try await VolumeRPC.start(
                rpc, host: "127.0.0.1", port: 0, loops: .shared, logger: logger
            ) { masters }
            let address = PeerAddress(host: "127.0.0.1", port: 8080, grpcPort: server.port)
            let result: Result<Void, any Error>
            do {
                result = .success(
                    try await body(
                        Remote(fixture: fixture, channels: channels, address: address)))
            } catch {
                result = .failure(error)
            }
            await channels.close()
            await server.shutdown(grace: .seconds(1))
            try result.get()
        }
    }

    @Test("What a master asks over the wire is done to the volumes")
    func peer() async throws {
        try await VolumeRPCTests.run { remote in
            let store = remote.fixture.service.store
            try await remote.peer.allocateVolume(
                AllocateVolume(
                    id: 5, collection: "pics", replication: try ReplicaPlacement(parsing: "010"),
                    ttl: try TimeToLive(parsing: "5d")))
            let info = try #require(store.volume(5)).info
            #expect(info.collection == "pics" && "\(info.replication)" == "010")
            #expect("\(info.ttl)" == "5d")

            let stored = try await remote.fixture.post("/3,01aabbccdd", [1, 2, 3, 4])
            #expect(stored.status == 201)
            #expect(try await remote.peer.vacuumCheck(3) == 0)
            #expect(try await remote.fixture.send("DELETE", "/3,01aabbccdd").status == 202)
            #expect(try await remote.peer.vacuumCheck(3) > 0)
            try await remote.peer.vacuumCompact(3)
            let (isReadOnly, size) = try await remote.peer.vacuumCommit(3)
            #expect(!isReadOnly && size == 8)
            try await remote.peer.vacuumCompact(3)
            try await remote.peer.vacuumCleanup(3)

            try await remote.peer.deleteVolume(3)
            #expect(store.volume(3) == nil)
            let failure = await #expect(throws: PeerError.self) {
                try await remote.peer.vacuumCompact(3)
            }
            #expect(failure?.description == "\(remote.address): \(NeedleError.noVolume(3))")
            try await remote.peer.deleteCollection("unknown")
            try await remote.peer.deleteCollection("pics")
            #expect(store.volumes.isEmpty)
            let gone = await #expect(throws: PeerError.self) {
                try await remote.peer.deleteVolume(3)
            }
            #expect(gone?.kind == .notFound)
        }
    }

    @Test("Volumes that cannot be made are refused with SeaweedFS's codes and texts")
    func refusals() async throws {
        try await VolumeRPCTests.run { remote in
            let exists = await remote.status {
                try await $0.unary(Pb.allocateVolume, .with { $0.volumeID = 3 })
            }
            #expect(exists?.code == .unknown && exists?.message == "Volume Id 3 already exists!")
            let bad = await remote.status {
                try await $0.unary(
                    Pb.allocateVolume,
                    .with {
                        $0.volumeID = 9
                        $0.replication = "9x9"
                    })
            }
            #expect(bad?.message == "unexpected replication type: 9x9")
            let version = await remote.status {
                try await $0.unary(
                    Pb.allocateVolume,
                    .with {
                        $0.volumeID = 9
                        $0.version = 2
                    })
            }
            #expect(version?.code == .invalidArgument)
            let disk = await remote.status {
                try await $0.unary(
                    Pb.allocateVolume,
                    .with {
                        $0.volumeID = 9
                        $0.diskType = "ssd"
                    })
            }
            #expect(disk?.code == .unknown && disk?.message.contains("ssd") == true)
        }
    }

    @Test("What is not there is refused with SeaweedFS's codes and texts")
    func absences() async throws {
        try await VolumeRPCTests.run { remote in
            let missing = await remote.status {
                try await $0.unary(Pb.volumeDelete, .with { $0.volumeID = 999 })
            }
            #expect(missing?.code == .notFound)
            #expect(missing?.message.hasPrefix("delete volume 999 not found on disk") == true)
            let status = await remote.status {
                try await $0.unary(Pb.volumeStatus, .with { $0.volumeID = 999 })
            }
            #expect(status?.code == .unknown && status?.message == "not found volume id 999")
            let check = await remote.status {
                try await $0.unary(Pb.vacuumVolumeCheck, .with { $0.volumeID = 999 })
            }
            #expect(check?.code == .notFound)
            let file = await remote.status {
                try await $0.unary(Pb.readVolumeFileStatus, .with { $0.volumeID = 999 })
            }
            #expect(file?.code == .notFound)
            let shards = await remote.status { client in
                let request = VolumeServerPb_CopyFileRequest.with {
                    $0.volumeID = 999
                    $0.isEcVolume = true
                    $0.ext = ".ec00"
                    $0.stopOffset = 1
                }
                try await client.serverStreaming(Pb.copyFile, request) { for try await _ in $0 {} }
            }
            #expect(shards?.message == "CopyFile not found ec volume id 999")
            let lacked = await remote.status {
                try await $0.unary(
                    UnaryMethod<VolumeServerPb_PingRequest, VolumeServerPb_PingResponse>(
                        "/volume_server_pb.VolumeServer/Query"), .init())
            }
            #expect(lacked?.code == .unimplemented)
            #expect(lacked?.message.contains("Query") == true)
            let uncommitted = await remote.status {
                try await $0.unary(Pb.vacuumVolumeCommit, .with { $0.volumeID = 3 })
            }
            #expect(uncommitted != nil)
        }
    }

    @Test("Only an empty volume is deleted when only an empty one may be")
    func onlyEmpty() async throws {
        try await VolumeRPCTests.run { remote in
            _ = try await remote.fixture.post("/3,01aabbccdd", [1])
            let request = VolumeServerPb_VolumeDeleteRequest.with {
                $0.volumeID = 3
                $0.onlyEmpty = true
            }
            let refused = await remote.status { try await $0.unary(Pb.volumeDelete, request) }
            #expect(refused?.code == .failedPrecondition)
            #expect(refused?.message.contains("volume not empty") == true)
            _ = try await remote.fixture.send("DELETE", "/3,01aabbccdd")
            try await remote.call { _ = try await $0.unary(Pb.volumeDelete, request) }
            #expect(remote.fixture.service.store.volume(3) == nil)
        }
    }

    @Test("A batch of deletes tells of each what came of it")
    func batchDelete() async throws {
        try await VolumeRPCTests.run { remote in
            for key in 1...300 {
                let fid = "3,\(String(key, radix: 16))aabbccdd"
                #expect(try await remote.fixture.post("/\(fid)", [UInt8(key & 255)]).status == 201)
            }
            let ids = (1...298).map { "3,\(String($0, radix: 16))aabbccdd" }
            let many = try await remote.call {
                try await $0.unary(Pb.batchDelete, .with { $0.fileIds = ids })
            }
            #expect(many.results.map(\.fileID) == ids)
            #expect(many.results.allSatisfy { $0.status == 202 && $0.size > 0 && $0.error.isEmpty })

            let odd = ["3,1aabbccdd", "3,12baabbccdd0", "zz", "9,01aabbccdd", "3,12b00000000"]
            let checked = try await remote.call {
                try await $0.unary(Pb.batchDelete, .with { $0.fileIds = odd })
            }
            #expect(checked.results.map(\.status) == [404, 404, 400, 404, 400])
            #expect(checked.results.dropFirst().allSatisfy { !$0.error.isEmpty })
            let unchecked = try await remote.call {
                try await $0.unary(
                    Pb.batchDelete,
                    .with {
                        $0.fileIds = ["3,1aabbccdd", "3,12b00000000"]
                        $0.skipCookieCheck = true
                    })
            }
            #expect(unchecked.results.map(\.status) == [304, 202])
            #expect(try await remote.fixture.send("GET", "/3,12baabbccdd").status == 404)
            #expect(try await remote.fixture.send("GET", "/3,12caabbccdd").status == 200)

            _ = try await remote.fixture.post(
                "/3,500aabbccdd?cm=true", Array(#"{"chunks":[]}"#.utf8))
            let manifest = try await remote.call {
                try await $0.unary(Pb.batchDelete, .with { $0.fileIds = ["3,500aabbccdd"] })
            }
            #expect(manifest.results.map(\.status) == [406])
        }
    }

    @Test("A record is read as it lies on disk; other offsets are refused")
    func blob() async throws {
        try await VolumeRPCTests.run { remote in
            let data = [UInt8](repeating: 7, count: 1000)
            _ = try await remote.fixture.post("/3,01aabbccdd", data)
            let volume = try #require(remote.fixture.service.store.volume(3))
            let size = try #require(try volume.cookie(of: 1)).size
            let blob = try await remote.call {
                try await $0.unary(
                    Pb.readNeedleBlob,
                    .with {
                        $0.volumeID = 3
                        $0.offset = 8
                        $0.size = Int32(size)
                    })
            }.needleBlob
            #expect(Array(blob.prefix(4)) == [0xaa, 0xbb, 0xcc, 0xdd])
            #expect(blob.count % 8 == 0 && blob.count == Int(volume.info.size) - 8)
            for (offset, size) in [(16, Int32(size)), (8, 3), (-8, 3), (8, -1), (1 << 40, 9)] {
                let error = await remote.status {
                    try await $0.unary(
                        Pb.readNeedleBlob,
                        .with {
                            $0.volumeID = 3
                            $0.offset = Int64(offset)
                            $0.size = size
                        })
                }
                #expect(error != nil, "\(offset), \(size)")
            }
        }
    }

    @Test("Marking a volume tells the master before and after, and refuses writes meanwhile")
    func marks() async throws {
        let marks = Mutex<[VolumeMark]>([])
        try await VolumeRPCTests.run { mark in
            marks.withLock { $0.append(mark) }
        } _: { remote in
            try await remote.call {
                _ = try await $0.unary(Pb.volumeMarkReadonly, .with { $0.volumeID = 3 })
            }
            #expect(marks.withLock { $0.map(\.isReadOnly) } == [true, true])
            #expect(marks.withLock { $0.map(\.volume.isReadOnly) } == [false, true])
            #expect(try await remote.fixture.post("/3,01aabbccdd", [1]).status == 500)
            let status = try await remote.call {
                try await $0.unary(Pb.volumeStatus, .with { $0.volumeID = 3 })
            }
            #expect(status.isReadOnly)
            try await remote.call {
                _ = try await $0.unary(Pb.volumeMarkWritable, .with { $0.volumeID = 3 })
            }
            #expect(try await remote.fixture.post("/3,01aabbccdd", [1]).status == 201)
            let missing = await remote.status {
                try await $0.unary(Pb.volumeMarkReadonly, .with { $0.volumeID = 8 })
            }
            #expect(missing?.message == "volume 8 not found")
        }
    }

    @Test("A mark that shall last is written down, and taken back")
    func lastingMarks() async throws {
        try await VolumeRPCTests.run { remote in
            let file = remote.fixture.directory + "/3.vif"
            func text() throws -> String { try String(contentsOfFile: file, encoding: .utf8) }
            for (persist, canDelete) in [(false, false), (true, true)] {
                try await remote.call {
                    _ = try await $0.unary(
                        Pb.volumeMarkReadonly,
                        .with {
                            $0.volumeID = 3
                            $0.persist = persist
                            $0.canDelete = canDelete
                        })
                }
                #expect(try text().contains(#""readOnly":true"#) == persist)
                #expect(try text().contains(#""readOnlyCanDelete":true"#) == canDelete)
                let info = try #require(remote.fixture.service.store.volume(3)).info
                #expect(info.isReadOnly && info.readOnlyCanDelete == canDelete)
            }
            try await remote.call {
                _ = try await $0.unary(Pb.volumeMarkWritable, .with { $0.volumeID = 3 })
            }
            #expect(try text().contains(#""readOnly":false"#))
            #expect(try !text().contains("readOnlyCanDelete"))
            #expect(try await remote.fixture.post("/3,01aabbccdd", [1]).status == 201)
        }
    }

    @Test("Unlisted callers are refused, masters are known by name")
    func gate() async throws {
        let listed = ["10.9.9.9"]
        try await VolumeRPCTests.run(whiteList: listed, masters: ["10.9.9.8"]) { remote in
            let refused = await remote.status {
                try await $0.unary(Pb.volumeDelete, .with { $0.volumeID = 3 })
            }
            #expect(refused?.code == .permissionDenied)
            #expect(refused?.message.contains("-whiteList") == true)
            #expect(remote.fixture.service.store.volume(3) != nil)
        }
        try await VolumeRPCTests.run(whiteList: listed, masters: ["x.invalid", "localhost"]) {
            remote in
            try await remote.peer.deleteVolume(3)
            #expect(remote.fixture.service.store.volume(3) == nil)
        }
    }

    @Test("Status and pings")
    func statusAndPings() async throws {
        try await VolumeRPCTests.run { remote in
            let status = try await remote.call {
                try await $0.unary(Pb.volumeServerStatus, .init())
            }
            #expect(status.diskStatuses.count == 1 && status.diskStatuses[0].all > 0)
            #expect(!status.version.isEmpty)
            let memory = status.memoryStatus
            #expect(memory.goroutines > 0 && memory.self_p > 0 && memory.self_p < memory.all)
            let own = try await remote.call { try await $0.unary(Pb.ping, .init()) }
            #expect(own.startTimeNs > 0 && own.stopTimeNs >= own.startTimeNs)
            #expect(own.remoteTimeNs == 0)
            let target = remote.address.long
            let other = try await remote.call {
                try await $0.unary(
                    Pb.ping,
                    .with {
                        $0.target = target
                        $0.targetType = "volumeServer"
                    })
            }
            #expect(other.remoteTimeNs >= other.startTimeNs)
            let unknown = await remote.status {
                try await $0.unary(
                    Pb.ping,
                    .with {
                        $0.target = target
                        $0.targetType = "toaster"
                    })
            }
            #expect(unknown?.code == .invalidArgument)
            #expect(unknown?.message.hasPrefix("unknown ping target") == true)
        }
    }
}
