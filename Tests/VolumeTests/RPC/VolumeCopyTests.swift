import Foundation
import Model
import Needles
import PeerCalls
import RPC
import Testing
import ReplicaControl
import WireMessages

@testable import Volume
@testable import VolumeAPI

@Suite(.timeLimit(.minutes(2))) struct VolumeCopyTests {
    typealias Remote = VolumeRPCTests.Remote

    /// Runs `body` with two servers: one whose volume 3 has files, one without volumes.
    static func run(_ body: (Remote, Remote) async throws -> Void) async throws {
        try await VolumeRPCTests.run { source in
            // small ones until zeros are written ahead of the last record, and one of several pieces
            for key in 1...40 {
                let stored = try await source.fixture.post(
                    "/3,0\(key + 10)aabbccdd", [1, UInt8(key)])
                #expect(stored.status == 201)
            }
            let large = (0..<3_000_000).map { UInt8(truncatingIfNeeded: $0 / 7) }
            #expect(try await source.fixture.post("/3,07aabbccdd", large).status == 201)
            #expect(try await source.fixture.send("DELETE", "/3,011aabbccdd").status == 202)
            try await VolumeRPCTests.run { target in
                try await target.peer.deleteVolume(3)
                try await body(source, target)
            }
        }
    }

    /// Has `target` copy volume 3; the last answer.
    static func copy(
        from source: String, to target: Remote, diskType: String = ""
    ) async throws -> VolumeServerPb_VolumeCopyResponse {
        try await target.call { client in
            try await client.serverStreaming(
                Pb.volumeCopy,
                .with {
                    $0.volumeID = 3
                    $0.sourceDataNode = source
                    $0.diskType = diskType
                }
            ) { responses in
                var last = VolumeServerPb_VolumeCopyResponse()
                for try await message in responses { last = message }
                return last
            }
        }
    }

    @Test("A volume is copied whole and serves, also in place of an older copy")
    func copies() async throws {
        try await VolumeCopyTests.run { source, target in
            try await source.call {
                _ = try await $0.unary(
                    Pb.volumeMarkReadonly,
                    .with {
                        $0.volumeID = 3
                        $0.persist = true
                    })
            }
            let original = try #require(source.fixture.service.store.volume(3))
            let last = try await VolumeCopyTests.copy(from: source.address.long, to: target)
            #expect(last.processedBytes == Int64(original.info.size))
            #expect(last.lastAppendAtNs == original.lastAppend && last.lastAppendAtNs > 0)
            let copy = try #require(target.fixture.service.store.volume(3))
            #expect(copy.info.fileCount == original.info.fileCount)
            #expect(copy.isReadOnly)
            for ext in ["dat", "vif"] {
                let files = try [source, target].map {
                    try Data(contentsOf: URL(filePath: "\($0.fixture.directory)/3.\(ext)"))
                }
                #expect(files[0] == files[1])
            }
            #expect(try await target.fixture.send("GET", "/3,07aabbccdd").body.count == 3_000_000)
            #expect(try await target.fixture.send("GET", "/3,011aabbccdd").status == 404)
            try await VolumeCopyTests.receiveTail(
                from: source, to: target, since: last.lastAppendAtNs)

            _ = try await VolumeCopyTests.copy(from: source.address.long, to: target)
            let second = try #require(target.fixture.service.store.volume(3))
            #expect(second !== copy && second.info.size == original.info.size)
            #expect(try await target.fixture.send("GET", "/3,07aabbccdd").body.count == 3_000_000)

            // what cannot be replaced is told with the command that makes room
            let again = await #expect(throws: PeerError.self) {
                _ = try await VolumeCopyTests.copy(
                    from: source.address.long, to: target, diskType: "ssd")
            }
            let url = target.fixture.service.url
            #expect(again?.description.contains("weed volume delete -node=\(url) 3") == true)
            try target.fixture.service.store.unmount(3)
            let unmounted = await #expect(throws: PeerError.self) {
                _ = try await VolumeCopyTests.copy(from: source.address.long, to: target)
            }
            #expect(unmounted?.description.contains("mount it, then copy it again") == true)
        }
    }

    static func receiveTail(
        from source: Remote, to target: Remote, since: UInt64 = 0, idleSeconds: UInt32 = 1
    ) async throws {
        try await target.call {
            _ = try await $0.unary(
                Pb.volumeTailReceiver,
                .with {
                    $0.volumeID = 3
                    $0.sinceNs = since
                    $0.idleTimeoutSeconds = idleSeconds
                    $0.sourceVolumeServer = source.address.long
                })
        }
    }

    @Test("A copy that fails leaves nothing, and can be made again")
    func failure() async throws {
        try await VolumeCopyTests.run { source, target in
            let files = target.fixture.files
            // shorter than the server takes it for
            let volume = try #require(source.fixture.service.store.volume(3))
            let path = "\(source.fixture.directory)/3.dat"
            let whole = try Data(contentsOf: URL(filePath: path))
            let file = try FileHandle(forUpdating: URL(filePath: path))
            try file.truncate(atOffset: volume.info.size - 1_500_000)
            await #expect(throws: PeerError.self) {
                _ = try await VolumeCopyTests.copy(from: source.address.long, to: target)
            }
            #expect(target.fixture.files == files)
            guard case .absent = target.fixture.service.store.lookup(3) else {
                Issue.record("the number is still taken")
                return
            }
            try file.seek(toOffset: 0)
            try file.write(contentsOf: whole)
            _ = try await VolumeCopyTests.copy(from: source.address.long, to: target)
            #expect(target.fixture.service.store.volume(3)?.info.size == volume.info.size)
        }
    }

    @Test(
        "What is pending for a volume is replayed before it is deleted, also when it is marked read-only"
    )
    func hintsOfDeleted() async throws {
        // nothing is replayed in the background
        try await CopiesFixture.run(2) {
            $0.hintReplaySeconds = 3600
        } _: { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            await cluster.stop(1)
            #expect(try await cluster[0].post("/3,01637037d6", [1]).status == 500)
            try await cluster.restart(1)
            let here = try #require(try cluster.stored(0, "3,01637037d6"))
            #expect(try cluster.stored(1, "3,01637037d6") == nil)
            let service = cluster[0].service
            try #require(service.store.volume(3)).setReadOnly("moved", canDelete: false)
            try await VolumeCopyTests.deleteVolume(on: service)
            #expect(service.compatibility.hintLog.hints.isEmpty)
            #expect(try cluster.stored(1, "3,01637037d6") == here)
        }
    }

    static func deleteVolume(on service: VolumeService) async throws {
        _ = try await VolumeRPCService(service: service).volumeDelete(
            request: .with { $0.volumeID = 3 }, context: ServerContext(address: "", port: 0))
        #expect(service.store.volume(3) == nil)
    }

    @Test("A copy that the master leaves out changes nothing on the others")
    func debtsOfAnOldCopy() async throws {
        try await CopiesFixture.run(3) {
            $0.hintReplaySeconds = 3600
        } _: { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            await cluster.stop(1)
            #expect(try await cluster[0].post("/3,01637037d6", [1]).status == 500)
            #expect(cluster[0].service.compatibility.hintLog.hints.count == 1)
            await cluster.stop(0)
            try await cluster.restart(1)
            try await cluster.makeVolume(3, on: [2])
            cluster.master.set(3, [1, 2].map { cluster[$0].service.url })
            try await cluster.restart(0) { $0.hintReplaySeconds = 3600 }
            try await VolumeCopyTests.deleteVolume(on: cluster[0].service)
            for index in [1, 2] { #expect(try cluster.stored(index, "3,01637037d6") == nil) }
        }
    }
}
