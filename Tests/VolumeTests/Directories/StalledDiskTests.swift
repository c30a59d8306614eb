import Replication
import Foundation
import Model
import Needles
import Platform
import Synchronization
import Testing
import ReplicaControl

@testable import Volume
@testable import VolumeAPI

@Suite(.timeLimit(.minutes(3))) struct StalledDiskTests {
    private let disk = StallingDisk()
    private let master = RecordingMaster()

    /// Runs `body` with a file in volumes 3 and 4, once the directory of volume 4 has stopped answering.
    private func run(
        timeout: Duration, _ body: (ServiceFixture, _ stalled: String) async throws -> Void
    ) async throws {
        try await ServiceFixture.run(
            { configuration in
                let root = configuration.store.directories[0].path
                configuration.store.directories = ["a", "b"].map {
                    .init(path: "\(root)/\($0)", maxVolumes: 4)
                }
                configuration.store.disk = disk
                configuration.store.commitThreads = 1
                configuration.diskThreads = 1
                configuration.stallTimeout = timeout
            }, master: master
        ) { server in
            let peer = VolumePeer(service: server.service)
            try await peer.allocateVolume(AllocateVolume(id: 4, replication: .single, ttl: .none))
            let places = [3, 4].compactMap { server.service.store.volume($0)?.directory }
            try #require(Set(places) == [0, 1])
            for id in [3, 4] {
                #expect(try await server.post("/\(id),01637037d6", [1]).status == 201)
            }
            let stalled = server.service.directories.all[places[1]].path
            disk.stall(stalled)
            defer { disk.stall(nil) }
            try await body(server, stalled)
        }
    }

    @Test func theOtherDirectoryGoesOnBeforeTheStallIsNoticed() async throws {
        try await run(timeout: .seconds(3600)) { server, _ in
            async let read = server.send("GET", "/4,01637037d6")
            async let write = server.post("/4,02637037d6", [2])
            while disk.blockedTransfers.load(ordering: .relaxed) < 2 {
                try await Task.sleep(for: .milliseconds(5))
            }
            let large = [UInt8](repeating: 7, count: 9 << 20)
            #expect(try await server.post("/3,02637037d6", large, type: "image/png").status == 201)
            let part = try await server.send("GET", "/3,02637037d6", [("Range", "bytes=0-9")])
            #expect(part.status == 206)
            #expect(try await server.send("DELETE", "/3,01637037d6").status == 202)
            for path in ["/status", "/healthz", "/ui/index.html"] {
                #expect(try await server.send("GET", path).status == 200)
            }
            #expect(server.service.makeReport().volumes.count == 2)
            disk.stall(nil)
            let readStatus = try await read.status
            let writeStatus = try await write.status
            #expect(readStatus == 200 && writeStatus == 201)
        }
    }

    @Test func aStalledDirectoryIsReportedRefusesAndRecovers() async throws {
        try await run(timeout: .seconds(2)) { server, stalled in
            let report = await master.report { $0.condition.problems.texts[stalled] != nil }
            #expect(
                report?.condition.problems.texts[stalled]?.contains("has not responded") == true)
            #expect(report?.volumes.first { $0.id == 4 }?.isReadOnly == true)
            for method in ["GET", "DELETE", "PUT"] {
                let response = try await server.send(method, "/4,01637037d6", body: [])
                #expect(response.status == 503 && response.text.contains(stalled), "\(method)")
            }
            try await VolumePeer(service: server.service).deleteVolume(3)
            disk.stall(nil)
            _ = await master.report { $0.condition.problems.texts[stalled] == nil }
            #expect(try await server.send("GET", "/4,01637037d6").status == 200)
            #expect(try await server.post("/4,02637037d6", [2]).status == 201)
        }
    }

    /// No queue can refuse these requests, because their threads are inside the disk already.
    @Test func requestsThatAreStuckInTheDiskGetAResponse() async throws {
        try await run(timeout: .seconds(2)) { server, _ in
            async let read = server.send("GET", "/4,01637037d6")
            async let write = server.post("/4,02637037d6", [2])
            let large = [UInt8](repeating: 7, count: 9 << 20)
            let responses = try await [read, write]
            #expect(responses.map(\.status) == [503, 500])
            #expect(responses.allSatisfy { $0.text.contains("does not respond") })
            #expect(disk.blockedTransfers.load(ordering: .relaxed) >= 2)
            #expect(try await server.post("/3,02637037d6", large, type: "image/png").status == 201)
        }
    }

    @Test func aStallFailsChecksAndMountsThatNeedTheDirectory() async throws {
        try await run(timeout: .seconds(2)) { server, stalled in
            let store = server.service.store
            _ = await master.report { $0.condition.problems.texts[stalled] != nil }
            let outcome = await server.service.writePath.submit(
                Mutation(.check, try FileID("4,01637037d6")))
            guard case .failure(.busy(let reason)) = outcome else {
                Issue.record("a manifest would lose its chunks after \(outcome)")
                return
            }
            #expect(reason.contains(stalled))
            #expect(throws: NeedleError.io(reason)) { try store.mount(9) }
            try store.unmount(3)
            try store.mount(3)
            #expect(try await server.send("GET", "/3,01637037d6").status == 200)
        }
    }

    /// Each waits for the only thread of its directory, while its client gives up.
    @Test(arguments: [
        ("PUT /4,01637037d6", 100_000), ("DELETE /4,01637037d6", 0),
        ("POST /delete?fid=4,01637037d6", 0),
    ])
    func anAbandonedChangeIsDropped(request: String, bytes: Int) async throws {
        try await run(timeout: .seconds(3600)) { server, _ in
            let pool = server.service.directories.pool(\.disk, of: 4)
            async let read = server.send("GET", "/4,01637037d6")
            while disk.blockedTransfers.load(ordering: .relaxed) < 1 {
                try await Task.sleep(for: .milliseconds(5))
            }
            let connection = try await server.connect()
            let body = String(repeating: "a", count: bytes)
            let head = "Host: test\r\nContent-Type: text/plain\r\nContent-Length: \(body.count)"
            try await connection.send(
                Array("\(request) HTTP/1.1\r\n\(head)\r\n\r\n\(body)".utf8))
            while pool.load.waiting < 1 { try await Task.sleep(for: .milliseconds(5)) }
            connection.close()
            try await Task.sleep(for: .milliseconds(1100))
            disk.stall(nil)
            _ = try await read
            try await pool.run {}
            try await Task.sleep(for: .milliseconds(200))
            #expect(try await server.send("GET", "/4,01637037d6").body == [1])
        }
    }

    /// The manifest is in volume 3, and its client gives up while the delete of its chunk waits for volume 4.
    @Test(arguments: [false, true])
    func anAbandonedDeleteEndsAManifestWithoutChunksUnlessItWasReplaced(isReplaced: Bool)
        async throws
    {
        try await run(timeout: .seconds(3600)) { server, _ in
            let manifest = #"{"size":1,"chunks":[{"fid":"4,01637037d6","offset":0,"size":1}]}"#
            let path = "/3,02637037d6"
            #expect(try await server.post(path + "?cm=true", Array(manifest.utf8)).status == 201)
            let connection = try await server.connect()
            try await connection.send(Array("DELETE \(path) HTTP/1.1\r\nHost: test\r\n\r\n".utf8))
            while disk.blockedTransfers.load(ordering: .relaxed) < 1 {
                try await Task.sleep(for: .milliseconds(5))
            }
            connection.close()
            try await Task.sleep(for: .milliseconds(1100))
            if isReplaced { #expect(try await server.post(path, [9]).status == 201) }
            disk.stall(nil)
            let gone = isReplaced ? "/4,01637037d6" : path + "?cm=false"
            for _ in 0..<1000 where try await server.send("GET", gone).status != 404 {
                try await Task.sleep(for: .milliseconds(5))
            }
            #expect(try await server.send("GET", gone).status == 404)
            guard isReplaced else { return }
            try await Task.sleep(for: .milliseconds(300))
            #expect(try await server.send("GET", path).body == [9])
        }
    }

    @Test func aStopLeavesAStalledDirectoryBehind() async throws {
        try await run(timeout: .seconds(2)) { server, stalled in
            _ = await master.report { $0.condition.problems.texts[stalled] != nil }
            await server.service.shutdown(grace: .zero)
            #expect(server.service.store.abandonedDirectories == [stalled])
        }
    }
}
