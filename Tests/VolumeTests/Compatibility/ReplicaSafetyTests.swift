import HTTPServer
import Model
import Needles
import Testing

@testable import Volume

@Suite("An acknowledged change reaches every replica and stays", .timeLimit(.minutes(2)))
struct ReplicaSafetyTests {
    private static let id = "3,01637037d6"
    private static let path = "/\(id)"

    /// Sends a replica request with a version, as a coordinator would.
    private func replicate(
        _ method: String, to server: ServiceFixture, version: UInt64
    ) async throws -> Int {
        try await server.send(
            method, Self.path + "?type=replicate", [("x-change-version", "\(version)")],
            body: method == "PUT" ? [9] : nil
        ).status
    }

    @Test(
        "with two replicas a late request is refused", arguments: ["PUT", "DELETE"],
        ["PUT", "DELETE"])
    func late(acknowledged: String, late: String) async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            for index in [0, 1] {
                #expect(try await replicate("PUT", to: cluster[index], version: 1) == 201)
            }
            #expect(try await cluster[0].send(acknowledged, Self.path, body: [1]).status < 300)
            #expect(try await replicate(late, to: cluster[1], version: 2) == 409)
            #expect(try cluster.stored(1, Self.id)?.data == (acknowledged == "PUT" ? [1] : nil))
        }
    }

    @Test(
        "a coordinator whose clock is behind learns the version from the refusal",
        arguments: ["PUT", "DELETE", "hint"], [UInt64.max / 2, .max])
    func learns(change: String, version: UInt64) async throws {
        try await CopiesFixture.run(3) { cluster in
            try await cluster.makeVolume(3, on: [0, 1, 2], replication: 2)
            #expect(try await cluster[0].post(Self.path, [1]).status == 201)
            #expect(try await replicate("PUT", to: cluster[1], version: version) == 201)
            if change == "hint" {
                cluster[0].service.compatibility.hintLog.recordHint(for: try FileID(Self.id)) {}
            } else {
                #expect(try await cluster[0].send(change, Self.path, body: [1]).status < 300)
            }
            #expect(await cluster.settled())
            for index in 0..<3 {
                #expect(
                    try cluster.stored(index, Self.id)?.data == (change == "DELETE" ? nil : [1]))
            }
        }
    }

    // the sizes take the direct, the buffered and the streamed path
    @Test("an upload that spans a raise of the replication", arguments: [8, 100_000, 9_000_000])
    func raised(size: Int) async throws {
        try await CopiesFixture.run(2) {
            $0.hintReplaySeconds = 3600
        } _: { cluster in
            try await cluster.makeVolume(3, on: [0], replication: 0)
            let service = cluster[0].service
            let connection = try await cluster[0].connect()
            let head =
                "PUT \(Self.path) HTTP/1.1\r\nHost: x\r\nConnection: close\r\n"
                + "Content-Type: image/jpeg\r\nContent-Length: \(size)\r\n\r\n"
            try await connection.send(Array(head.utf8) + [7])
            while service.budget.used == 0 { try await Task.sleep(for: .milliseconds(5)) }
            try #require(service.store.volume(3)).configure(ReplicaPlacement(stored: 1))
            try await cluster.makeVolume(3, on: [1])
            cluster.master.set(3, cluster.servers.map(\.service.url))
            try await connection.send([UInt8](repeating: 7, count: size - 1))
            #expect(try await connection.response().status == 201)
            #expect(try cluster.stored(1, Self.id)?.data.count == size)
        }
    }

    @Test("a replica without the volume does not confirm a delete")
    func volumeMissingOnReplica() async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            #expect(try await cluster[0].post(Self.path, [1]).status == 201)
            try cluster[1].service.store.unmount(3)
            #expect(try await cluster[0].send("DELETE", Self.path).status == 500)
            for method in ["GET", "HEAD", "DELETE"] {
                #expect(
                    try await cluster[1].send(method, Self.path + "?proxied=true").status == 503)
            }
            _ = try cluster[1].service.store.mount(3)
            #expect(await cluster.settled())
            #expect(try cluster.stored(1, Self.id) == nil)
        }
    }

    @Test("a 404 from a server that the master no longer names leaves a hint")
    func notFoundFromOtherImplementation() async throws {
        try await FakeReplica.run({ $1.respond(404, body: .empty) }) { address, _ in
            try await CopiesFixture.run(1) { cluster in
                try await cluster.makeVolume(3, on: [0])
                let service = cluster[0].service
                #expect(try await replicate("PUT", to: cluster[0], version: 1) == 201)
                cluster.master.set(3, [service.url, address])
                _ = await service.locationCache.find(3, copies: 2)
                cluster.master.set(3, [service.url])
                try await Task.sleep(for: LocationCache.invalidatedTime)
                _ = try await cluster[0].send("DELETE", Self.path)
                // on a slow machine the cached replicas expire first, and nothing is deleted
                #expect(
                    try service.compatibility.hintLog.hintCount == 1
                        || cluster.stored(0, Self.id) != nil)
            }
        }
    }

    @Test("only a volume that the master calls unknown is 404", arguments: [false, true])
    func absentVolume(isLocal: Bool) async throws {
        try await CopiesFixture.run(1) {
            $0.readMode = isLocal ? .local : .proxy
        } _: { cluster in
            let server = cluster[0]
            try await cluster.makeVolume(3, on: [0], replication: 0)
            let manifest = """
                {"size":2,"chunks":[{"fid":"3,02637037d6","offset":0,"size":1},\
                {"fid":"8,01637037d6","offset":1,"size":1}]}
                """
            #expect(try await server.post("/3,02637037d6", [1]).status == 201)
            #expect(
                try await server.post(Self.path + "?cm=true", Array(manifest.utf8)).status == 201)
            let requests = ["GET", "HEAD", "DELETE"].flatMap { [($0, ""), ($0, "?proxied=true")] }
            for (method, query) in requests {
                #expect(try await server.send(method, "/9,01637037d6" + query).status == 404)
            }
            cluster.master.fail()
            for (method, query) in requests {
                #expect(try await server.send(method, "/8,01637037d6" + query).status >= 500)
            }
            let read = try await server.send("GET", Self.path)
            #expect(read.status == 503 && read.text.contains("[503] 8,01637037d6"))
            #expect(try await server.send("DELETE", Self.path).status == 500)
            #expect(try cluster.stored(0, Self.id) != nil)
        }
    }
}
