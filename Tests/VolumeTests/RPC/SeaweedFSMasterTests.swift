import Foundation
import Log
import Model
import Needles
import MasterClient
import PeerCalls
import RPC
import Sockets
import TestSupport
import Testing
import ReplicaControl

@testable import Volume
@testable import VolumeAPI

/// Our volume server under a master of SeaweedFS, over gRPC alone.
@Suite(.requires(.seaweedFS), .serialized, .timeLimit(.minutes(5))) struct SeaweedFSMasterTests {
    /// A master of SeaweedFS, as a process.
    final class SeaweedFSMaster: Sendable {
        let port: Int
        private let program: String
        private let directory: TemporaryDirectory
        private let logFile: String
        private let process: ChildProcess

        init(_ program: String, port: Int, directory: TemporaryDirectory) throws {
            self.port = port
            self.program = program
            self.directory = directory
            logFile = directory.file("log")
            process = try ChildProcess(
                program,
                [
                    "master", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-port=\(port)",
                    "-mdir=\(directory.path)", "-peers=none", "-telemetry=false",
                ],
                environment: ProcessInfo.processInfo.environment.map { "\($0)=\($1)" },
                output: logFile)
        }

        func get(_ path: String) async throws -> HTTPResponse {
            try await onThread { [port] in try HTTPClient(port: port).get(path) }
        }

        /// Waits until an answer satisfies a condition.
        func wait(_ path: String, _ condition: (HTTPResponse) -> Bool) async throws -> String {
            while true {
                if let response = try? await get(path), condition(response) { return response.text }
                try await Task.sleep(for: .milliseconds(20))
            }
        }

        func kill() { process.kill() }
        var log: String { String(decoding: Files.read(logFile) ?? [], as: UTF8.self) }
    }

    /// Waits until something is so; the time limit bounds it.
    private func until(_ condition: () -> Bool) async {
        while !condition(), (try? await Task.sleep(for: .milliseconds(5))) != nil {}
    }

    private func start(
        _ directory: TemporaryDirectory, port: Int, master: RemoteMaster, _ logger: Logger
    ) async throws -> VolumeService {
        var configuration = VolumeConfiguration(
            store: StoreConfiguration(directories: [.init(path: directory.path, maxVolumes: 20)]))
        configuration.port = port
        configuration.dataCenter = "dc7"
        configuration.rack = "r7"
        return try await VolumeService.start(
            configuration, loops: .shared, master: master, admin: VolumeAdminRoutes.self,
            logger: logger)
    }

    @Test("It joins, gets volumes, is vacuumed, loses a collection, rejoins and leaves")
    func life() async throws {
        let program = try SeaweedFSBinary.path
        let (masterPort, volumePort) = try FreePorts.pair()
        let masterDirectory = try TemporaryDirectory("go-master")
        let volumeDirectory = try TemporaryDirectory("volume")
        let go = try SeaweedFSMaster(program, port: masterPort, directory: masterDirectory)
        defer { go.kill() }
        var logger = Logger(label: "test")
        logger.logLevel = .critical
        let channels = PeerChannels(loops: .shared)
        let address = PeerAddress(host: "127.0.0.1", port: masterPort)
        let master = RemoteMaster(
            HeartbeatConfiguration(masters: [address]), channels: channels, logger: logger)
        let service = try await start(volumeDirectory, port: volumePort, master: master, logger)
        let server = try await VolumeRPC.start(
            service, host: "127.0.0.1", port: volumePort + 10_000, loops: .shared,
            channels: channels, master: master, logger: logger)

        while await master.heartbeat.joined(within: .seconds(60)) == nil {}
        #expect(master.heartbeat.membership?.volumeSizeLimit == 30_720 << 20)
        #expect(master.heartbeat.membership?.master == address)
        let status = try await go.wait("/dir/status") { $0.text.contains(service.url) }
        #expect(status.contains("dc7") && status.contains("r7") && status.contains("\"Max\":20"))

        try await files(go, service, master)
        try await collections(go, service)
        try await marks(go, service, channels)
        try await restart(go, program, masterDirectory, service, master)

        await service.shutdown(grace: .seconds(1))
        await server.shutdown(grace: .seconds(1))
        await channels.close()
    }

    private func assign(
        _ go: SeaweedFSMaster, _ query: String = ""
    ) async throws -> (fid: String, url: String) {
        struct Response: Decodable {
            var fid: String
            var url: String
        }
        let text = try await go.wait("/dir/assign" + query) {
            $0.status == 200 && $0.text.contains("\"fid\"")
        }
        let response = try JSONDecoder().decode(Response.self, from: Data(text.utf8))
        return (response.fid, response.url)
    }

    private func files(
        _ go: SeaweedFSMaster, _ service: VolumeService, _ master: RemoteMaster
    ) async throws {
        let (fid, url) = try await assign(go)
        #expect(url == service.url)
        // it answers with the first volume, and goes on making the others
        await until { service.store.volumes.count == 7 }
        let data = [UInt8](repeating: 5, count: 300_000)
        let port = service.port
        let stored = try await onThread {
            try HTTPClient(port: port).upload("/\(fid)", MultipartFile(data, name: "a"))
        }
        #expect(stored.status == 201)
        let read = try await onThread { try HTTPClient(port: port).get("/\(fid)") }
        #expect(read.body == data)
        let id = try FileID(fid).volume
        #expect(try await master.locations(of: id) == [service.url])
        #expect(try await master.locations(of: 4711).isEmpty)

        let deleted = try await onThread { try HTTPClient(port: port).delete("/\(fid)") }
        #expect(deleted.status == 202)
        let volume = try #require(service.store.volume(id))
        #expect(volume.info.garbageRatio > 0.5)
        // the master only vacuums what it was told has garbage
        _ = try await go.wait("/vol/vacuum?garbageThreshold=0.1") { _ in
            volume.info.garbageRatio == 0
        }
        #expect(volume.info.size == 8 && volume.info.compactRevision == 1)
    }

    private func collections(_ go: SeaweedFSMaster, _ service: VolumeService) async throws {
        _ = try await assign(go, "?collection=pics&ttl=5d")
        await until { service.store.volumes.count { $0.collection == "pics" } == 7 }
        let held = service.store.volumes.filter { $0.collection == "pics" }
        #expect(held.allSatisfy { "\($0.info.ttl)" == "5d" })
        let response = try await go.wait("/col/delete?collection=pics") { $0.status == 204 }
        #expect(response.isEmpty)
        #expect(service.store.volumes.allSatisfy { $0.collection.isEmpty })
        _ = try await go.wait("/dir/status") { !$0.text.contains("pics") }
    }

    private func marks(
        _ go: SeaweedFSMaster, _ service: VolumeService, _ channels: PeerChannels
    ) async throws {
        let status = try await go.get("/dir/status").text
        #expect(SeaweedFSMasterTests.hasWritable(status))
        for volume in service.store.volumes { volume.setReadOnly("test") }
        _ = try await go.wait("/dir/status") { !SeaweedFSMasterTests.hasWritable($0.text) }
        for volume in service.store.volumes { volume.setReadOnly(nil) }
        _ = try await go.wait("/dir/status") { SeaweedFSMasterTests.hasWritable($0.text) }
    }

    private static func hasWritable(_ status: String) -> Bool {
        status.contains(/"writables":\[\d/)
    }

    private func restart(
        _ first: SeaweedFSMaster, _ program: String, _ directory: TemporaryDirectory,
        _ service: VolumeService, _ master: RemoteMaster
    ) async throws {
        first.kill()
        await until { master.heartbeat.membership == nil }
        let go = try SeaweedFSMaster(program, port: first.port, directory: directory)
        defer { go.kill() }
        _ = try await go.wait("/dir/status") { $0.text.contains(service.url) }
        let (fid, url) = try await assign(go)
        #expect(url == service.url && !fid.isEmpty)

        await master.disconnected(service.store.serverID)
        _ = try await go.wait("/dir/status") { !$0.text.contains(service.url) }
    }
}
