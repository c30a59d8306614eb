import Bytes
import Glibc
import Sockets
import Synchronization
import Testing

@testable import HTTPServer

/// Bodies and records in buffers that others use as they are.
@Suite(OwnThread()) struct OwnBufferTests {
    private static let get = "GET / HTTP/1.1\r\nHost: h\r\n\r\n"

    /// What a handler saw of a body's buffer.
    private struct Seen: Sendable {
        var pieces = 0
        var hasRoom = false
        var text: [UInt8] = []
    }

    private static func post(_ body: [UInt8], isChunked: Bool) -> [UInt8] {
        let size = isChunked ? "Transfer-Encoding: chunked" : "Content-Length: \(body.count)"
        var all = Array("POST / HTTP/1.1\r\nHost: h\r\n\(size)\r\n\r\n".utf8)
        guard isChunked else { return all + body }
        if !body.isEmpty {
            all += Array("\(String(body.count, radix: 16))\r\n".utf8) + body + Array("\r\n".utf8)
        }
        return all + Array("0\r\n\r\n".utf8)
    }

    @Test func bodiesThatCameWithTheirHeadsStayAsTheyAre() async throws {
        let kept = Recorder<ByteBuffer?>()
        try await withServer { _, exchange in
            kept.add(exchange.takeArrivedBody())
            exchange.respond(201, body: .empty)
        } _: { server in
            let client = try Client(port: server.port)
            // more than a loop has spare buffers
            let bodies = (1...200).map { [UInt8](repeating: UInt8($0), count: $0) }
            let others = [
                Self.post([1], isChunked: true),
                Self.post(Array(repeating: 1, count: 9000), isChunked: false),
                Array(Self.post([1, 2], isChunked: false).dropLast()),
            ]
            for request in bodies.map({ Self.post($0, isChunked: false) }) + others {
                try client.send(request)
                #expect(try client.readResponse()?.status == 201)
            }
            #expect(kept.all == bodies.map { ByteBuffer(bytes: $0) } + [nil, nil, nil])
        }
    }

    @Test(arguments: [0, 1, 1000, 70_000, 1 << 20, 5_000_000], [false, true])
    func bodiesHaveRoomAroundThem(_ count: Int, _ isChunked: Bool) async throws {
        let seen = Recorder<Seen>()
        try await withServer { _, exchange in
            var pieces = 0
            exchange.readBody(
                limit: 10_000_000, headroom: 24, tailroom: 40,
                onPiece: { buffer, new in
                    #expect(new > 0 && new <= buffer.readableBytes)
                    pieces += new
                },
                { result in
                    guard case .success(var body) = consume result else { return }
                    let hasRoom = body.readerIndex >= 24 && body.writableBytes >= 40
                    let isPrepended = body.prependBuffer(ByteBuffer(repeating: 1, count: 24))
                    body.writeRepeatingByte(2, count: 40)
                    let text = body.getBytes(at: body.readerIndex, length: body.readableBytes)
                    seen.add(
                        Seen(pieces: pieces, hasRoom: hasRoom && isPrepended, text: text ?? []))
                    exchange.respond(201, body: .empty)
                })
        } _: { server in
            let client = try Client(port: server.port)
            let body = patterned(count)
            for round in 1...2 {
                try client.send(Self.post(body, isChunked: isChunked))
                #expect(try client.readResponse()?.status == 201)
                let last = try #require(try await seen.wait(for: round).last)
                #expect(last.pieces == count)
                #expect(last.hasRoom)
                let around = [UInt8](repeating: 1, count: 24) + body
                let isSame = last.text == around + [UInt8](repeating: 2, count: 40)
                #expect(isSame, "other bytes came")
            }
        }
    }

    /// The rest of the body goes on into a buffer that nobody wants any more.
    @Test func earlyAnswersWhileABodyIsReceived() async throws {
        let results = Recorder<Bool>()
        try await withServer { request, exchange in
            guard request.hasBody else { return exchange.respond(200, body: .empty) }
            exchange.readBody(limit: 1 << 30) { _ in results.add(true) }
            exchange.respond(409, body: .empty)
        } _: { server in
            for size in [10, 200_000, 1_000_000] {
                let client = try Client(port: server.port)
                let body = patterned(size)
                try client.send("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: \(size)\r\n\r\n")
                #expect(try client.readResponse()?.status == 409)
                try client.send(body)
                #expect(try client.ask(Self.get).status == 200)
            }
            let client = try Client(port: server.port)
            let large = try client.ask(
                "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 9000000\r\n\r\n")
            #expect(large.status == 409 && large.headers["connection"] == "close")
            #expect(client.trySend([UInt8](repeating: 0, count: 100 << 20)) < 100 << 20)
            #expect(results.all.isEmpty)
        }
    }

    @Test func stalledAndCutOffBodies() async throws {
        var limits = Limits()
        limits.stallTimeout = .milliseconds(200)
        let results = Recorder<BodyError>()
        try await withServer(limits: limits) { _, exchange in
            exchange.readBody(limit: 1 << 30) { result in
                guard case .failure(let error) = result else { return }
                results.add(error)
                exchange.refuse(error.status, error)
            }
        } _: { server in
            let head = "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 9000\r\n\r\nabc"
            let slow = try Client(port: server.port)
            #expect(try slow.ask(head).status == 408)
            #expect(try slow.isClosedByServer())
            let cut = try Client(port: server.port)
            try cut.send(head)
            cut.shutdownWrite()
            #expect(try cut.isClosedByServer())
            #expect(try await results.wait(for: 2) == [.timedOut, .disconnected])
        }
    }

    @Test(arguments: [0, 1, 4096, 4097, 60_000, 300_000])
    func recordsAreAnsweredInPart(_ count: Int) async throws {
        let body = patterned(count)
        try await withServer { request, exchange in
            var record = exchange.takeRecordBuffer(capacity: 100)
            #expect(record.readableBytes == 0)
            if request.path == "/none" {
                exchange.giveBack(record)
                return exchange.respond(404, body: .empty)
            }
            record.writeString("before")
            let start = record.writerIndex
            record.writeBytes(body)
            record.writeString("name")
            exchange.respond(200, record: record, body: start..<start + count) { headers, record in
                headers.add(lines: Array("X-A: 1\r\nX-B: 2\r\n".utf8))
                headers.add("X-Name", record.getString(at: start + count, length: 4) ?? "")
            }
        } _: { server in
            let client = try Client(port: server.port)
            // those in one write share a buffer
            try client.send(
                Self.get + "GET /none HTTP/1.1\r\nHost: h\r\n\r\n" + Self.get + Self.get)
            for status in [200, 404, 200, 200] {
                let response = try client.readResponse()
                #expect(response?.status == status)
                guard status == 200 else { continue }
                #expect(response?.body == body)
                #expect(response?.headers["x-name"] == "name" && response?.headers["x-b"] == "2")
            }
            let head = try client.ask("HEAD / HTTP/1.1\r\nHost: h\r\n\r\n", toHead: true)
            #expect(head.headers["content-length"] == "\(count)")
            let last = try client.ask("GET / HTTP/1.0\r\n\r\n")
            #expect(last.body == body && last.headers["connection"] == "close")
        }
    }

    /// One that shared the loop's buffer would keep all of its 64 KiB.
    @Test func keptRequestsAreSmall() async throws {
        let kept = Recorder<HTTPRequest>()
        try await withServer { request, exchange in
            kept.add(request)
            exchange.respond(200, body: .empty)
        } _: { server in
            let client = try Client(port: server.port)
            for number in 0..<10 {
                #expect(try client.ask("GET /\(number) HTTP/1.1\r\nHost: h\r\n\r\n").status == 200)
            }
            #expect(kept.all.map(\.path) == (0..<10).map { "/\($0)" })
            #expect(kept.all.allSatisfy { $0.head.storageCapacity <= 1024 })
        }
    }
}
