import Bytes
import HTTPServer
import Model
import Needles
import ReplicaControl
import Replication
import Synchronization
import TestSupport
import Testing

@testable import Volume

@Suite("Writes and deletes under a catalog", .timeLimit(.minutes(2)))
struct EpochWriteTests {
    private static let id = "3,01637037d6"
    private static let path = "/\(id)"
    private static let jpeg = [("Content-Type", "image/jpeg")]

    @Test("members store every kind of upload identically, without a master")
    func identical() async throws {
        try await CopiesFixture.withCatalog(2) { cluster in
            for index in [0, 1] { try await cluster.direct(index, 0, .prepare) }
            try await cluster.activate([0, 1], 1)
            cluster.master.fail()
            var seed = Seed(value: 5)
            let text = [UInt8](repeating: 0x61, count: 5000)
            let packed = Array(
                try #require(Gzip.compress(ByteBuffer(bytes: text))).readableBytesView)
            let disposition = { (rest: String) in ("Content-Disposition", "inline; filename\(rest)")
            }
            let pairs = [
                ("Seaweed-Big", String(repeating: "<", count: 10_900)), ("Seaweed-Empty", ""),
            ]
            let uploads: [(query: String, headers: [(String, String)], body: [UInt8])] = [
                ("", [], [1]), ("", Self.jpeg, []), ("", [("Content-Type", "text/plain")], text),
                ("", [disposition("*=utf-8''a%0D%0A%00%22%5C%FFb%20")], [1]),
                ("", [disposition("=\(String(repeating: "n", count: 300)).txt")], [1]),
                ("", [("Content-Type", "a/" + String(repeating: "b", count: 300))], [1]),
                ("", pairs, [1]), ("", [("Content-Encoding", "gzip")], packed),
                ("", [("Content-Encoding", "br")], [1]), ("?cm=true", [], Array("{}".utf8)),
                ("?ttl=3d&ts=5&fsync=true", [], [1]), ("", Self.jpeg, seed.bytes(100_000)),
                ("", pairs, seed.bytes(2 << 20)), ("", pairs, seed.bytes(9 << 20)),
            ]
            var ids: [String] = []
            for (number, upload) in uploads.enumerated() {
                let raw = "3,1\(number)637037d6"
                let form = "3,2\(number)637037d6"
                let put = try await cluster[0].send(
                    "PUT", "/\(raw)\(upload.query)", upload.headers, body: upload.body)
                let post = try await cluster[1].post(
                    "/\(form)\(upload.query)", upload.body, headers: pairs)
                #expect(put.status == 201 && post.status == 201, "\(put.text) \(post.text)")
                ids += [raw, form]
            }
            for id in ids {
                let stored = try cluster.stored(0, id)
                let isEqual = try stored != nil && stored == cluster.stored(1, id)
                #expect(isEqual, "\(id)")
            }
            let digests = try [0, 1].map { try #require(try cluster.volume($0).digest) }
            #expect(digests[0] == digests[1] && digests[0].files == UInt64(ids.count))
            #expect(try await cluster[1].send("DELETE", "/\(ids[0])").status == 202)
            #expect(try await cluster[0].send("DELETE", "/\(ids[0])").status == 404)
            #expect(try await cluster[0].send("DELETE", "/3,11ffffffff").status == 400)
            #expect(cluster.master.questions == 0)
            #expect(try [0, 1].map { try cluster.status($0).phase } == [.active, .active])
            #expect(cluster.servers.allSatisfy { $0.service.memberBudget.used == 0 })
        }
    }

    @Test("changes that a member missed are repeated, and answered as their first try")
    func repeated() async throws {
        try await CopiesFixture.withCatalog(3, replication: 2) { cluster in
            try await cluster.activate([0, 1, 2], 1)
            #expect(try await cluster[0].post("/3,02637037d6", [1, 2, 3]).status == 201)
            let size = try #require(try cluster.stored(0, "3,02637037d6")).recordSize
            await cluster.stop(2)
            let server = cluster[0]
            async let delete = server.send("DELETE", "/3,02637037d6")
            try await cluster.until { try cluster.status(0).phase == .suspended }
            try await cluster.activate([0, 1], 2, others: [cluster[2].service.url])
            try await cluster.until { try cluster.status(0).phase == .suspended }
            let other = cluster[1]
            async let create = other.send("PUT", Self.path, [("If-None-Match", "*")], body: [7])
            try await cluster.until { try cluster.status(1).phase == .suspended }
            try await cluster.activate([0, 1], 3)
            #expect(try await delete.text == #"{"size":\#(size)}"#)
            #expect(try await create.status == 201)
            #expect(try cluster.stored(0, Self.id)?.data == [7])
            #expect(cluster.servers.allSatisfy { $0.service.compatibility.hintLog.hintCount == 0 })
        }
    }

    @Test("uploads that wait at the source of a move go to the target", arguments: [8, 9 << 20])
    func moved(size: Int) async throws {
        try await CopiesFixture.withCatalog(2, replication: 0) { cluster in
            let source = cluster[0]
            try await cluster.plant([1], as: "3,02637037d6", on: 1)
            try await cluster.fence([0], 1)
            let body = [UInt8](repeating: 7, count: size)
            async let put = source.send("PUT", Self.path + "?proxied=true", Self.jpeg, body: body)
            async let direct = source.send("PUT", "/3,03637037d6", Self.jpeg, body: [3])
            async let failed = source.send(
                "PUT", "/3,02637037d6", [("If-None-Match", "*")], body: [2])
            try await cluster.until { source.service.budget.used > 4 }
            try await cluster.activate([1], 1, mode: .single)
            try await cluster.standBy(0, 1, isMember: false, witnesses: [1])
            let response = try await put
            let stored = try #require(try cluster.stored(1, Self.id))
            #expect(
                response.status == 201 && stored.data.count == size && stored.mime == "image/jpeg")
            #expect(response["etag"] == "\"\(PreparedUpload.eTag(stored.checksum))\"")
            #expect(try await [direct.status, failed.status] == [201, 412])
            #expect(try await source.send("DELETE", "/3,02637037d6").status == 202)
            #expect(try cluster.volume(0).info.fileCount == 0)
            #expect(try await source.post(Self.path + "?type=replicate", [1]).status == 503)

            cluster.master.set(3, [cluster[1].service.url])
            try await cluster.direct(0, 1, .remove)
            #expect(try await source.post(Self.path + "?proxied=true", [9]).status == 201)
            #expect(try await source.send("GET", Self.path).body == [9])
        }
    }

    @Test("two replicas that name each other do not forward for ever")
    func circle() async throws {
        try await CopiesFixture.withCatalog(2) { cluster in
            try await cluster.standBy(0, 0, isMember: false, witnesses: [1])
            try await cluster.standBy(1, 0, isMember: false, witnesses: [0])
            let response = try await cluster[0].post(Self.path, [1])
            #expect(response.status == 503 && response["retry-after"] == "1")
        }
    }

    @Test("a volume that cannot take changes says why, and keeps the chunks of a manifest")
    func refused() async throws {
        try await CopiesFixture.withCatalog(2) { cluster in
            try await cluster.activate([0, 1], 1)
            try await cluster.makeVolume(4, on: [0], replication: 0)
            let manifest = #"{"size":1,"chunks":[{"fid":"4,01637037d6","offset":0,"size":1}]}"#
            let server = cluster[0]
            #expect(try await server.post("/4,01637037d6", [1]).status == 201)
            #expect(
                try await server.post(Self.path + "?cm=true", Array(manifest.utf8)).status == 201)
            // the first replica does not know yet that its epoch is over
            try await cluster.fence([1], 2)
            async let pending = server.send("DELETE", Self.path)
            try await cluster.until { try cluster.status(0).phase == .suspended }
            try await cluster.standBy(0, 1, isMember: true, witnesses: [], reason: "one is down")
            let delete = try await pending
            let put = try await server.post("/3,02637037d6", [1])
            #expect(delete.status == 500 && delete.text.contains("Deletion Failed: "))
            #expect(put.status == 500)
            #expect(put.text.contains("failed to write to replicas for volume 3: one is down"))
            #expect(try cluster.stored(0, "4,01637037d6") != nil)
            #expect(try await server.send("GET", "/ui/index.html").text.contains("3 is suspended"))
            try await cluster.activate([0, 1], 3)
            #expect(try await server.send("DELETE", Self.path).text == #"{"size":1}"#)
            #expect(try cluster.stored(0, "4,01637037d6") == nil)
            #expect(try cluster.stored(1, Self.id) == nil)
        }
    }

    @Test(
        "an answer without the epoch, or with another checksum, is no confirmation",
        arguments: [false, true])
    func unconfirmed(knowsEpochs: Bool) async throws {
        try await FakeReplica.run({ _, exchange in
            exchange.respond(201, body: .empty) {
                let body = NeedleContent.Body.bytes(ByteBuffer(bytes: [knowsEpochs ? 2 : 1]))
                $0.add("Etag", "\"\(PreparedUpload.eTag(body.checksum))\"")
                if knowsEpochs { $0.add(MemberMessage.epochHeader, 1) }
            }
        }) { address, _ in
            try await CopiesFixture.withCatalog(1) { cluster in
                try await cluster.activate([0], 1, others: [address])
                let server = cluster[0]
                async let put = server.post(Self.path, [1])
                try await cluster.until { try cluster.status(0).phase == .suspended }
                // a change that waits does not hold up the shutdown
                await server.service.shutdown(grace: .seconds(60))
                let response = try await put
                #expect(response.status == 503 && response["retry-after"] == "1")
            }
        }
    }

    @Test("a member takes only intact changes of its epoch, and forwards none")
    func receiver() async throws {
        try await CopiesFixture.withCatalog(2) { cluster in
            try await cluster.activate([0, 1], 1)
            let content = NeedleContent(body: .bytes(ByteBuffer(bytes: [1])))
            let fields = Array(MemberMessage.encode(content, forcesSync: false).readableBytesView)
            func send(
                epoch: UInt64 = 1, version: Int, data: UInt8 = 1, length: Int? = nil,
                query: String = ""
            ) async throws -> Int {
                let headers = [
                    ("X-Change-Epoch", "\(CopiesFixture.authority + epoch)"),
                    ("X-Change-Version", "\(version)"),
                    ("X-Change-Fields", "\(length ?? fields.count)"),
                ]
                return try await cluster[0].send(
                    "POST", Self.path + "?type=replicate" + query, headers, body: fields + [data]
                ).status
            }
            #expect(try await send(epoch: 2, version: 5) == 421)
            #expect(try await send(version: 5, query: "&proxied=true") == 421)
            #expect(try await send(version: 5, data: 2) == 500)
            #expect(try await send(version: 5, length: 3) == 500)
            #expect(try await send(version: 5, length: 1000) == 422)
            #expect(try cluster.stored(0, Self.id) == nil)
            #expect(try await send(version: 5) == 201)
            #expect(try await send(version: 4) == 409)
            try cluster[0].service.store.unmount(3)
            #expect(try await send(version: 6) == 421)
            #expect(try cluster.stored(1, Self.id) == nil)
        }
    }

    @Test("a filer's cleanup on one replica deletes the file on all members")
    func filerCleanup() async throws {
        try await CopiesFixture.withCatalog(2) { cluster in
            try await cluster.activate([0, 1], 1)
            #expect(try await cluster[0].post(Self.path, [1]).status == 201)
            #expect(
                try await cluster[1].send("DELETE", Self.path + "?type=replicate").status == 202)
            for index in 0..<2 {
                #expect(try cluster.stored(index, Self.id) == nil)
                #expect(try !cluster.status(index).hasUnreplicatedChanges)
            }
        }
    }

    @Test("a change without an epoch is reported; hints wait for compatibility mode")
    func compatibility() async throws {
        try await CopiesFixture.withCatalog(2) { cluster in
            #expect(try await cluster[0].post(Self.path + "?type=replicate", [1]).status == 201)
            cluster[0].service.compatibility.hintLog.recordHint(for: try FileID(Self.id)) {}
            try await Task.sleep(for: .milliseconds(200))
            #expect(try cluster.status(0).hasUnreplicatedChanges && cluster.status(0).hints == 1)
            #expect(try cluster.stored(1, Self.id) == nil)
            try await cluster.activate([0, 1], 1, mode: .compatibility)
            try await cluster.until { try cluster.status(0).hints == 0 }
            #expect(try cluster.stored(1, Self.id)?.data == [1])
            #expect(try await cluster[1].post(Self.path, [2]).status == 201)
            #expect(try cluster.stored(0, Self.id)?.data == [2])
            await cluster.stop(1)
            #expect(try await cluster[0].post(Self.path, [3]).status == 500)
            #expect(try cluster.status(0).hints == 1)
            // the fence returns only if every admission was ended
            try await cluster.activate([0], 2, mode: .single)
            #expect(try cluster.status(0).hints == 0)
        }
    }
}
