import Model
import Needles
import PeerCalls
import RPC
import ReplicaControl
import Testing
import WireMessages

@testable import Volume

@Suite(.timeLimit(.minutes(3))) struct ThinReplicaTests {
    private let small = "3,01637037d6"
    private let large = "3,02637037d6"
    private let manifest = "3,03637037d6"

    private func putManifest(_ fixture: ShardFixture) async throws {
        let text = #"{"size":5000,"chunks":[{"fid":"\#(small)","offset":0,"size":5000}]}"#
        try #require(
            await fixture.cluster[0].post("/\(manifest)?cm=true", Array(text.utf8)).status == 201)
    }

    @Test("Files, ranges and chunks are served, also without a shard and without the masters")
    func reads() async throws {
        try await ShardFixture.run { fixture in
            let server = fixture.cluster[0]
            let first = try await fixture.put(small, bytes: 5000)
            let second = try await fixture.put(large, bytes: 1_200_000)
            try await putManifest(fixture)
            try await fixture.encode()
            #expect(try fixture.cluster.status(0).localSize < 20_000)
            for _ in 0..<2 {
                #expect(try await server.send("GET", "/\(small)").body == first)
                #expect(try await server.send("GET", "/\(manifest)").body == first)
                let isWhole = try await server.send("GET", "/\(large)").body == second
                #expect(isWhole)
                let part = try await server.send(
                    "GET", "/\(large)", [("Range", "bytes=590000-609999")])
                #expect(part.status == 206 && part.body == Array(second[590_000..<610_000]))
                let parts = try await server.send("GET", "/\(large)", [("Range", "bytes=0-9,-20")])
                #expect(parts.status == 206 && parts.body.contains(second.suffix(20)))
                #expect(try await server.send("GET", "/3,0111111111").status == 404)
                await fixture.disconnect(1)
                fixture.cluster.master.fail()
            }
            #expect(try await server.send("DELETE", "/\(manifest)").status == 202)
            #expect(try await server.send("GET", "/\(small)").status == 404)
            #expect(try await server.send("POST", "/undelete?fid=\(manifest)").status == 200)
            let tag = try #require(await server.send("HEAD", "/\(large)")["etag"])
            #expect(
                try await server.post("/\(large)", [1], headers: [("If-Match", "\"0\"")]).status
                    == 412)
            #expect(
                try await server.post("/\(large)", [1], headers: [("If-Match", tag)]).status == 201)
            #expect(try await server.send("GET", "/\(manifest)").body == first)
        }
    }

    @Test("Without enough shards, whatever needs a file gets 503, and nothing counts as damaged")
    func unreachable() async throws {
        try await ShardFixture.run { fixture in
            let server = fixture.cluster[0]
            for id in [small, large] { try await fixture.put(id, bytes: 5000) }
            try await putManifest(fixture)
            try await fixture.encode()
            for index in 1...3 { await fixture.disconnect(index) }
            let read = try await server.send("GET", "/\(small)")
            #expect(read.status == 503 && read["retry-after"] == "1")
            #expect(
                try await server.post("/\(small)", [1], headers: [("If-Match", "\"0\"")]).status
                    == 503)
            #expect(try await server.send("DELETE", "/\(manifest)").status == 503)
            #expect(try await server.send("POST", "/delete?fid=\(manifest)").text.contains("error"))
            #expect(try fixture.cluster.volume(0).isLive(3))
            let error = await #expect(throws: PeerError.self) {
                try await fixture.channels.call(
                    fixture.peer(0).address, timeout: .seconds(60), Pb.volumeNeedleStatus,
                    .with {
                        $0.volumeID = 3
                        $0.needleID = 1
                    })
            }
            #expect(error?.kind == .unreachable)
            #expect(try await server.send("DELETE", "/\(large)").status == 202)
            #expect(try await server.send("POST", "/undelete?fid=\(large)").status == 503)
            #expect(try await server.post("/\(small)", [2]).status == 201)
            #expect(try await server.send("GET", "/\(small)").body == [2])
            #expect(try fixture.cluster.status(0).damagedFiles == 0)
            #expect(server.service.makeReport().condition.problems.texts.isEmpty)
        }
    }

    @Test("A lack of shards gives 503 through a proxy and for a chunk")
    func indirectReads() async throws {
        try await ShardFixture.run { fixture in
            let cluster = fixture.cluster
            try await fixture.put(small, bytes: 5000)
            try await fixture.encode()
            try await putManifest(fixture)
            cluster.master.set(3, [cluster[0].service.url])
            for index in 1...3 { await fixture.disconnect(index) }
            for (server, id) in [(1, small), (0, manifest), (1, manifest)] {
                let read = try await cluster[server].send("GET", "/\(id)")
                #expect(read.status == 503 && read["retry-after"] == "1")
            }
        }
    }

    @Test("The leader's copy is thin, a tool's is full, and a member reads for one that cannot")
    func copies() async throws {
        try await ShardFixture.run { fixture in
            let cluster = fixture.cluster
            let content = try await fixture.put(small, bytes: 50_000)
            try await fixture.put(large, bytes: 100)
            let encoding = try await fixture.encode(to: [1, 1, 1])
            #expect(try await cluster[0].send("DELETE", "/\(large)").status == 202)
            let source = fixture.peer(0).address
            try await fixture.peer(1).copyVolume(3, from: source, diskType: "", isJoining: true) {
                _ in
            }
            #expect(try cluster.status(1).base == encoding)
            // The scripted master adds no replica, so the call fails, but the copy is kept.
            let error = await #expect(throws: PeerError.self) {
                try await fixture.peer(2).copyVolume(
                    3, from: source, diskType: "", isJoining: false
                ) { _ in }
            }
            #expect(error?.description.contains("the copy is kept") == true)
            #expect(try cluster.status(2).base == nil)
            #expect(try cluster.stored(2, small)?.data == content)
            #expect(try cluster.stored(2, large) == nil)
            try await cluster.activate([0, 1], 2)
            await fixture.disconnect(1)
            #expect(try await cluster[0].send("GET", "/\(small)").body == content)
            #expect(try await cluster[1].send("GET", "/\(large)").status == 404)
        }
    }

    @Test("A shard on a disk that hangs is read around")
    func hangingDisk() async throws {
        let disk = StallingDisk()
        try await ShardFixture.run({
            $0.store.disk = disk
            $0.stallTimeout = .seconds(600)
        }) {
            fixture in
            let content = try await fixture.put(small, bytes: 50_000)
            try await fixture.encode(to: [0, 1, 2])
            defer { disk.stall(nil) }
            for holder in [1, 0] {
                disk.stall(fixture.cluster[holder].directory + "/" + fixture.shardFiles(holder)[0])
                #expect(try await fixture.cluster[0].send("GET", "/\(small)").body == content)
            }
        }
    }
}
