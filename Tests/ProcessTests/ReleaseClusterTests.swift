import Foundation
import TestSupport
import Testing

/// See `Tests/Fixtures/release-0.1-cluster/README.md`.
@Suite("A cluster of release 0.1")
struct ReleaseClusterTests {
    private static let fixture = Repository.fixtures + "/release-0.1-cluster"

    @Test func opensWithItsFilesDrainMaintenanceModeAndSealedVolume() async throws {
        try await onThread {
            let cluster = try AdminCluster(servers: 0) { root in
                let tar = try Child(
                    [
                        "tar", "-xzf", Self.fixture + "/store.tar.gz", "-C", root,
                        #"--transform=s/^master/m/;s/^volume-\(.\)-ours/v\1/"#,
                    ], program: "/usr/bin/env")
                try #require(tar.wait() == 0, "\(tar.errors)")
            }
            let seal = cluster.directory(0) + "/photos_2.held"
            #expect(Files.exist(seal))
            for number in 0..<2 { try cluster.start(number) }
            let clients = try (0..<2).map { number in
                let port = try cluster.server(number).split(separator: ":").last
                return HTTPClient(port: try #require(port.flatMap { Int($0) }))
            }
            let list = try #require(Files.read(Self.fixture + "/files.json"))
            let files = try JSONDecoder().decode([String: String].self, from: Data(list))
            #expect(files.count == 26)
            for client in clients {
                for (fid, digest) in files {
                    let response = try client.get("/\(fid)")
                    let found = response.status == 404 ? "deleted" : Digest.sha256(response.body)
                    #expect(found == digest, "\(fid): \(response.status)")
                }
            }
            let drained = try cluster.server(1)
            try cluster.waitUntil("drained", "drain -o=json") { $0.output.contains(drained) }
            let inMaintenance = try clients.map {
                try $0.get("/ui/index.html").text.contains("in maintenance")
            }
            #expect(inMaintenance == [false, true])
            try cluster.master.waitUntil("the move is called off") { _ in !Files.exist(seal) }
        }
    }
}
