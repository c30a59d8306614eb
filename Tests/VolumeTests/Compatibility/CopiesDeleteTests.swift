import Model
import Needles
import Testing

@testable import Volume

@Suite("Deletes of large files and of files on several servers")
struct CopiesDeleteTests {
    @Test("a large file is deleted after a look at its flags, a large manifest with its chunks")
    func large() async throws {
        var generator = ReadNoise(seed: 34)
        let data = generator.bytes(600_000)
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            #expect(try await cluster[0].send("PUT", "/3,01637037d6", body: data).status == 201)
            let volume = try #require(cluster[0].service.store.volume(3))
            #expect(try !volume.isChunkManifest(1, cookie: 0x6370_37d6))
            #expect(try await cluster[0].send("DELETE", "/3,01637037d6").status == 202)
            #expect(try cluster.stored(1, "3,01637037d6") == nil)
            #expect(try await cluster[0].post("/3,02637037d6", [1]).status == 201)
            var manifest =
                #"{"size":1,"chunks":[{"fid":"3,02637037d6","offset":0,"size":1}],"pad":""#
            manifest += String(repeating: "x", count: 400_000) + #""}"#
            let stored = try await cluster[0].post("/3,03637037d6?cm=true", Array(manifest.utf8))
            #expect(stored.status == 201)
            #expect(try volume.isChunkManifest(3, cookie: 0x6370_37d6))
            #expect(try !volume.isChunkManifest(3, cookie: 0x6370_37d7))
            #expect(try !volume.isChunkManifest(9, cookie: 0x6370_37d6))
            #expect(try await cluster[1].send("DELETE", "/3,03637037d6").status == 202)
            for index in [0, 1] {
                #expect(try cluster.stored(index, "3,02637037d6") == nil)
                #expect(try cluster.stored(index, "3,03637037d6") == nil)
            }
            #expect(try !volume.isChunkManifest(3, cookie: 0x6370_37d6))
        }
    }

    @Test("a manifest that cannot be deleted keeps its chunks", arguments: [false, true])
    func refusedManifest(isReadOnly: Bool) async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            try await cluster.makeVolume(4, on: [0], replication: 0)
            let manifest = #"{"size":1,"chunks":[{"fid":"4,01637037d6","offset":0,"size":1}]}"#
            #expect(try await cluster[0].post("/4,01637037d6", [1]).status == 201)
            let stored = try await cluster[0].post("/3,03637037d6?cm=true", Array(manifest.utf8))
            #expect(stored.status == 201)
            let service = cluster[0].service
            if isReadOnly {
                let volume = try #require(service.store.volume(3))
                volume.setReadOnly("asked for", canDelete: false)
            } else {
                cluster.master.set(3, [service.url])
                service.locationCache.invalidate(3)
                // what the master said a moment ago is still used
                while case .success = await service.locationCache.find(3, copies: 2) {
                    try await Task.sleep(for: .milliseconds(10))
                }
            }
            let refused = try await cluster[0].send("DELETE", "/3,03637037d6")
            #expect(refused.status == 500)
            #expect(refused.text.contains(isReadOnly ? "read only" : "locations [1]"))
            #expect(try cluster.stored(0, "4,01637037d6") != nil)
            #expect(try cluster.stored(0, "3,03637037d6") != nil)
        }
    }

    @Test(
        "changes of a file through all its replicas at once wait for one another",
        arguments: [2, 3])
    func atAllReplicas(count: Int) async throws {
        try await CopiesFixture.run(count) { cluster in
            let servers = cluster.servers
            try await cluster.makeVolume(
                3, on: Array(0..<count), replication: UInt8(count - 1))
            for round in 1...12 {
                let id = "3,0\(String(round, radix: 16))637037d6"
                let writes = try await atOnce(count) { index in
                    try await servers[index].post("/\(id)", [UInt8(index), UInt8(round)]).status
                }
                #expect(writes.allSatisfy { $0 == 201 }, "writes of \(id): \(writes)")
                let copies = try (0..<count).map { try cluster.stored($0, id)?.data }
                #expect(!copies.contains(nil), "\(id) is missing: \(copies)")
                #expect(Set(copies).count == 1, "\(id) differs: \(copies)")
                let deletes = try await atOnce(count) { index in
                    try await servers[index].send("DELETE", "/\(id)").status
                }
                #expect(
                    deletes.contains(202) && deletes.allSatisfy { $0 == 202 || $0 == 404 },
                    "deletes of \(id): \(deletes)")
                for index in 0..<count { #expect(try cluster.stored(index, id) == nil) }
            }
            #expect(await cluster.settled())
        }
    }

    @Test("the server with the lower address keeps its turn when its version is too old")
    func winnerKeepsItsTurn() async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            let low = cluster[0].service.url < cluster[1].service.url ? 0 : 1
            let winner = cluster[low]
            let id = try FileID("3,01637037d6")
            let own = winner.service.compatibility.hintLog
            let other = cluster[1 - low].service.compatibility.hintLog
            let copy = try cluster.volume(1 - low)
            #expect(other.follow(id, .max / 2) == .started)
            async let status = winner.post("/\(id)", [1]).status
            try await cluster.until { try cluster.volume(low).isLive(1) }
            let wasReplicatedFirst = await withCheckedContinuation { next in
                let begin = own.begin(id) { slot in
                    next.resume(returning: (try? copy.isLive(1)) == true)
                    own.end(id, slot)
                }
                if case .started = begin { next.resume(returning: false) }
                other.unfollow(id)
            }
            #expect(try await status == 201)
            #expect(wasReplicatedFirst)
        }
    }

    @Test("of many that create a file through all its replicas one does", arguments: [2, 3])
    func oneCreates(count: Int) async throws {
        try await CopiesFixture.run(count) { cluster in
            let servers = cluster.servers
            try await cluster.makeVolume(
                3, on: Array(0..<count), replication: UInt8(count - 1))
            for round in 1...8 {
                let id = "3,0\(String(round, radix: 16))637037d6"
                let writes = try await atOnce(count) { index in
                    try await servers[index].send(
                        "PUT", "/\(id)", [("Content-Type", "a/b"), ("If-None-Match", "*")],
                        body: [UInt8(index), UInt8(round)]
                    ).status
                }
                #expect(writes.count { $0 == 201 } == 1, "writes of \(id): \(writes)")
                #expect(writes.count { $0 == 412 } == count - 1, "writes of \(id): \(writes)")
                let copies = try (0..<count).map { try cluster.stored($0, id)?.data }
                #expect(Set(copies).count == 1, "\(id) differs: \(copies)")
            }
        }
    }

    /// Does the same with each server at the same time.
    private func atOnce(
        _ count: Int, _ work: @escaping @Sendable (Int) async throws -> Int
    ) async throws -> [Int] {
        try await withThrowingTaskGroup(of: Int.self) { group in
            for index in 0..<count { group.addTask { try await work(index) } }
            return try await group.reduce(into: []) { $0.append($1) }
        }
    }

    @Test("many files are deleted at once, wherever they are")
    func batch() async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            try await cluster.makeVolume(4, on: [1], replication: 0)
            for id in ["3,01637037d6", "4,02637037d6"] {
                #expect(try await cluster[1].post("/\(id)", [1], filename: "a").status == 201)
            }
            let response = try await cluster[0].send(
                "POST", "/delete?fid=3,01637037d6&fid=4,02637037d6&fid=4,03637037d6", body: [])
            #expect(response.status == 202)
            #expect(
                response.text.hasPrefix(
                    #"[{"fid":"3,01637037d6","size":14},{"fid":"4,02637037d6","size":14},"#))
            #expect(response.text.contains(#""fid":"4,03637037d6","size":0,"error""#))
            #expect(try cluster.stored(1, "3,01637037d6") == nil)
            #expect(try cluster.stored(1, "4,02637037d6") == nil)
        }
    }
}
