import Foundation
import TestSupport
import Testing

/// Directories that release 0.1 wrote and was killed over; see `Tests/Fixtures/release-0.1/README.md`.
@Suite("Directories of release 0.1")
struct ReleaseStoreTests {
    @Test func isServedWrittenToAndServedAgain() async throws {
        try await onThread {
            let store = try Store()
            let server = try store.start()
            try store.check(server)
            let written = try store.write(server)
            #expect(server.stop() == .code(0))
            let again = try store.start()
            try store.check(again)
            for (fid, bytes) in written {
                #expect(try HTTPClient(port: again.volumePort).get("/\(fid)").body == bytes)
            }
            #expect(again.stop() == .code(0))
        }
    }

    /// What the killed holder of a copy has missed reaches it, when old hints are due: after a minute.
    @Test func whatIsOwedIsPaid() async throws {
        try await onThread {
            let store = try Store()
            let server = try store.start()
            let port = try FreePorts.pair().0
            let holder = try Child([
                "volume", "-dir=\(store.directory.path)/holder", "-port=\(port)",
                "-mserver=127.0.0.1:\(server.masterPort)", "-ip=127.0.0.1",
                "-preStopSeconds=0",
            ])
            try holder.waitUntil("the copies are equal", seconds: 200) { _ in
                server.log.contains("volume 4: replicas of 2 files are in sync again")
            }
            // alone it has nobody to ask
            #expect(server.stop() == .code(0))
            let owed = store.manifest.entries?.filter { $0.state == "owed" } ?? []
            let client = HTTPClient(port: port)
            let statuses = try owed.map { try client.get("/\($0.fid)").status }
            #expect(statuses == [404, 200])
            holder.signal(SIGTERM)
            #expect(holder.wait() == 0)
        }
    }
}

/// A copy of the directories.
private struct Store {
    let directory: TemporaryDirectory
    let manifest: GoldenManifest

    init() throws {
        let fixture = Repository.fixtures + "/release-0.1"
        directory = try TemporaryDirectory("release")
        let tar = try Child(
            ["tar", "-xzf", fixture + "/store.tar.gz", "-C", directory.path],
            program: "/usr/bin/env")
        try #require(tar.wait() == 0, "\(tar.errors)")
        let text = try #require(Files.read(fixture + "/manifest.json"))
        manifest = try JSONDecoder().decode(GoldenManifest.self, from: Data(text))
    }

    func start() throws -> ServerProcess {
        var configuration = ServerProcess.Configuration(directory: directory.path + "/server")
        configuration.maxVolumes = 20
        configuration.arguments = ["-mdir=\(directory.path)/master"]
        return try ServerProcess(configuration)
    }

    /// Every file has the bytes and headers that the release gave it.
    func check(_ server: ServerProcess) throws {
        let client = HTTPClient(port: server.volumePort)
        var compared = 0
        for entry in manifest.entries ?? [] {
            for (kind, response) in entry.http {
                let found = try GoldenRequest(entry, kind).send(on: client)
                let fault = GoldenCheck.compare(found, response, kind)
                #expect(fault == nil, "\(entry.fid) \(kind)")
                compared += 1
            }
        }
        #expect(compared == 33)
    }

    /// Stores files where the release had some; none gets the id of an old one.
    func write(_ server: ServerProcess) throws -> [String: [UInt8]] {
        let master = HTTPClient(port: server.masterPort)
        let volume = HTTPClient(port: server.volumePort)
        let old = Set((manifest.entries ?? []).map(\.needleID))
        var written: [String: [UInt8]] = [:]
        for number in 0..<30 {
            let query = ["", "?collection=photos", "?ttl=200y"][number % 3]
            let response = try master.get("/dir/assign" + query)
            let assigned = try JSONDecoder().decode(Assigned.self, from: Data(response.body))
            let bytes = Array("file \(number)".utf8)
            let stored = try volume.upload("/\(assigned.fid)", MultipartFile(bytes, name: "new"))
            #expect(stored.status == 201, "\(stored.text)")
            let key = assigned.fid.dropLast(8).split(separator: ",")[1]
            #expect(!old.contains(String(key)))
            written[assigned.fid] = bytes
        }
        #expect(written.count == 30)
        return written
    }

    private struct Assigned: Decodable {
        let fid: String
    }
}
