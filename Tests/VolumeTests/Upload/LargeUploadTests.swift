import Bytes
import HTTPServer
import Sockets
import Testing

@testable import Volume

@Suite struct LargeUploadTests {
    private func noise(_ count: Int) -> [UInt8] {
        var state: UInt32 = 12345
        return (0..<count).map { _ in
            state = state &* 1_664_525 &+ 1_013_904_223
            return UInt8(truncatingIfNeeded: state >> 24)
        }
    }

    /// Runs `body` on a server with memory to spare for large uploads, or without; all of it comes back.
    private func run(
        isSpooled: Bool, _ body: @escaping @Sendable (ServiceFixture) async throws -> Void
    ) async throws {
        // Other tests may keep all threads busy while an upload is held open.
        let change = { (it: inout VolumeConfiguration) in it.limits.stallTimeout = .seconds(900) }
        try await ServiceFixture.run(change) { server async throws in
            let taken = isSpooled ? MemoryBudget.defaultBytes - MemoryBudget.headroomBytes : 0
            #expect(server.service.budget.take(taken))
            try await body(server)
            for _ in 0..<2000 where server.service.budget.used > taken {
                try await Task.sleep(nanoseconds: 10_000_000)
            }
            #expect(server.service.budget.used == taken)
        }
    }

    @Test(
        "slow uploads cost what they have sent", arguments: [60_000, 1_000_000, 8 << 20, 50 << 20])
    func slowUploadsLeaveMemoryToOthers(length: Int) async throws {
        try await run(isSpooled: false) { server async throws in
            let head =
                "PUT /3,01637037d6 HTTP/1.1\r\nHost: x\r\nContent-Type: a/b\r\n"
                + "Content-Length: \(length)\r\n\r\n"
            var connections: [TestConnection] = []
            // Each head follows its connection at once: a silent connection would time out.
            for number in 0..<20 {
                connections.append(try await server.connect())
                try await connections[number].send(Array(head.utf8) + noise(1000))
            }
            #expect(try await server.post("/3,02637037d6", [1, 2, 3]).status == 201)
            let expected = 20 * 1000...2 * 20 * 1000
            for _ in 0..<2000 where !expected.contains(server.service.budget.used) {
                try await Task.sleep(nanoseconds: 10_000_000)
            }
            #expect(expected.contains(server.service.budget.used))
            for connection in connections { connection.close() }
        }
    }

    @Test("a slow upload is stored like a fast one", arguments: [true, false], [50_000, 900_000])
    func slowAndFast(isSpooled: Bool, size: Int) async throws {
        try await run(isSpooled: isSpooled) { server async throws in
            let budget = server.service.budget
            let text = noise(size).map { 0x61 + $0 % 4 }
            let before = budget.used
            let head =
                "PUT /3,01637037d6 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n"
                + "Content-Type: text/plain\r\nContent-Length: \(size)\r\n\r\n"
            let connection = try await server.connect()
            try await connection.send(Array(head.utf8) + text[..<5000])
            for _ in 0..<2000 where !(1...10_000).contains(budget.used - before) {
                try await Task.sleep(nanoseconds: 10_000_000)
            }
            #expect((1...10_000).contains(budget.used - before))
            try await connection.send(Array(text[5000...]))
            #expect(try await connection.response().status == 201)
            #expect(try await server.send("GET", "/3,01637037d6").body == text)
            let read = try await server.send("GET", "/3,01637037d6", [("Accept-Encoding", "gzip")])
            #expect(read["content-encoding"] == "gzip")
        }
    }

    @Test(arguments: [true, false])
    func isStoredAlikeThroughASpoolAndFromMemory(isSpooled: Bool) async throws {
        try await run(isSpooled: isSpooled) { server async throws in
            let text = [UInt8](repeating: 0x61, count: 2 << 20)
            _ = try await server.send(
                "PUT", "/3,03637037d6", [("Content-Type", "text/plain")], body: text)
            let read = try await server.send("GET", "/3,03637037d6", [("Accept-Encoding", "gzip")])
            #expect(read.body == text)
            let body = noise(5 << 20)
            let raw = try await server.send("PUT", "/3,01637037d6", body: body)
            #expect(raw.status == 201)
            #expect(raw.text.contains("\"size\":\(body.count),"))
            #expect(try await server.send("GET", "/3,01637037d6").body == body)
            let form = try await server.post("/3,02637037d6", body, filename: "big.bin")
            #expect(form.status == 201)
            #expect(form["etag"] == raw["etag"])
            #expect(try await server.send("GET", "/3,02637037d6").body == body)
            #expect(server.files.allSatisfy { $0.hasPrefix("3.") || !$0.contains("spool") })
        }
    }

    /// A form of more than a mebibyte may lie in memory; its file is stored as a streamed one would be.
    @Test(arguments: [(1 << 20, false), (900_000, true)])
    func textInAFormIsPackedUpToAMebibyte(size: Int, isPacked: Bool) async throws {
        try await ServiceFixture.run { server async throws in
            let text = [UInt8](repeating: 0x61, count: size)
            #expect(try await server.post("/3,01637037d6", text, filename: "a.txt").status == 201)
            let response = try await server.send(
                "GET", "/3,01637037d6", [("Accept-Encoding", "gzip")])
            #expect((response["content-encoding"] == "gzip") == isPacked)
            #expect(try await server.send("GET", "/3,01637037d6").body == text)
        }
    }

    @Test(arguments: [true, false])
    func laterNamedPartWins(isSpooled: Bool) async throws {
        try await run(isSpooled: isSpooled) { server async throws in
            let first = noise(1 << 20)
            let second = Array(first.reversed())
            var body = Array("--b\r\nContent-Disposition: form-data; name=a\r\n\r\n".utf8) + first
            body +=
                Array("\r\n--b\r\nContent-Disposition: form-data; filename=f.bin\r\n\r\n".utf8)
                + second
            body += Array("\r\n--b--\r\n".utf8)
            let response = try await server.send(
                "POST", "/3,01637037d6", [("Content-Type", "multipart/form-data; boundary=b")],
                body: body)
            #expect(response.status == 201)
            #expect(response.text.hasPrefix("{\"name\":\"f.bin\",\"size\":\(second.count),"))
            #expect(try await server.send("GET", "/3,01637037d6").body == second)
        }
    }

    @Test func anAbortedStreamReturnsTheMemoryOfItsLargePieces() async throws {
        try await run(isSpooled: false) { server async throws in
            let connection = try await server.connect()
            let head = "PUT /3,01637037d6 HTTP/1.1\r\nHost: x\r\nContent-Length: 9000000\r\n\r\n"
            try await connection.send(Array(head.utf8) + noise(1_200_000))
            let expected = 1 << 20...2 << 20
            for _ in 0..<2000 where !expected.contains(server.service.budget.used) {
                try await Task.sleep(nanoseconds: 10_000_000)
            }
            #expect(expected.contains(server.service.budget.used))
            connection.close()
        }
    }

    @Test func chunkedBodiesOfUnknownLength() async throws {
        try await run(isSpooled: false) { server async throws in
            let piece = SpoolWriter.pieceBytes
            for (key, size) in zip(1..., [10, piece, piece + 1, 2 * piece - 1, 3 << 20]) {
                let id = "/3,0\(key)637037d6"
                let body = noise(size)
                var sent = Array(
                    "PUT \(id) HTTP/1.1\r\nHost: x\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n"
                        .utf8)
                for start in stride(from: 0, to: size, by: 100_000) {
                    let piece = body[start..<min(size, start + 100_000)]
                    sent +=
                        Array("\(String(piece.count, radix: 16))\r\n".utf8) + piece
                        + Array("\r\n".utf8)
                }
                sent += Array("0\r\n\r\n".utf8)
                let connection = try await server.connect()
                try await connection.send(sent)
                #expect(try await connection.response().status == 201)
                #expect(try await server.send("GET", id).body == body)
            }
        }
    }

    @Test(arguments: [100, 600_000, 3_000_000], [true, false])
    func clientThatDiesHalfWayLeavesNothing(_ sent: Int, isSpooled: Bool) async throws {
        try await run(isSpooled: isSpooled) { server async throws in
            let before = server.files
            let connection = try await server.connect()
            let head = "PUT /3,01637037d6 HTTP/1.1\r\nHost: x\r\nContent-Length: 4000000\r\n\r\n"
            try await connection.send(Array(head.utf8) + noise(sent))
            connection.close()
            // A later request of the same size goes through, and the memory of the dead one comes
            // back.
            #expect(
                try await server.send("PUT", "/3,02637037d6", body: noise(4_000_000)).status == 201)
            #expect(try await server.send("GET", "/3,01637037d6").status == 404)
            #expect(server.files == before)
        }
    }

    @Test(arguments: [true, false])
    func md5OfALargeBodyIsChecked(isSpooled: Bool) async throws {
        try await run(isSpooled: isSpooled) { server async throws in
            let body = noise(2 << 20)
            var digest = UploadDigest(isGzip: false, needsMD5: true)
            digest.update(ByteBuffer(bytes: body))
            let md5 = digest.finish().md5 ?? ""
            let right = try await server.send(
                "PUT", "/3,01637037d6", [("Content-MD5", md5)], body: body)
            #expect(right.status == 201)
            #expect(right["content-md5"] == md5)
            let wrong = try await server.send(
                "PUT", "/3,02637037d6", [("Content-MD5", "AAAA")], body: body)
            #expect(wrong.status == 400)
            #expect(wrong.text.contains("expected [AAAA] received [\(md5)] size \(body.count)"))
            #expect(try await server.send("GET", "/3,02637037d6").status == 404)
        }
    }
}
