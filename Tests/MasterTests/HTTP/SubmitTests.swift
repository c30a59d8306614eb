import HTTPServer
import Model
import Sockets
import Bytes
import Locks
import Testing
import ReplicaControl

@testable import Master

@Suite struct SubmitTests {
    /// What a volume server was sent.
    struct Upload: Sendable {
        var method = ""
        var target = ""
        var headers: [String: String] = [:]
        var body = ""
        var count = 0
    }

    /// Runs `body` with a master and a volume server that answers every upload with `reply`.
    private func withCluster(
        reply: @escaping @Sendable (Exchange) -> Void,
        _ body: (MasterService, Int, @Sendable () -> Upload) async throws -> Void
    ) async throws {
        let last = Mutex(Upload())
        try await withVolumeHTTP({ request, exchange in
            exchange.readBody(limit: 1 << 30) { result in
                let bytes = (try? result.get()) ?? ByteBuffer()
                last.withLock {
                    $0 = Upload(
                        method: "\(request.method)",
                        target: request.path + (request.hasQuery ? "?\(request.rawQuery)" : ""),
                        headers: Dictionary(
                            request.headers.map { ($0.name.lowercased(), $0.value) }
                        ) { first, _ in first },
                        body: String(
                            buffer: bytes.getSlice(
                                at: bytes.readerIndex, length: min(bytes.readableBytes, 4096))
                                ?? ByteBuffer()), count: bytes.readableBytes)
                }
                reply(exchange)
            }
        }) { port in
            try await withMaster { master in
                let server = FakeServer("127.0.0.1:\(port)")
                try await master.core.report(server.report, from: server)
                try await body(master, port) { last.withLock { $0 } }
            }
        }
    }

    private static func created(_ exchange: Exchange, _ json: String) {
        exchange.respond(201, body: .bytes(ByteBuffer(string: json)))
    }

    @Test func aRawBodyIsNamedSubmit() async throws {
        try await withCluster(reply: {
            SubmitTests.created($0, #"{"name":"submit","size":11,"eTag":"c99465aa"}"#)
        }) { master, port, upload in
            let response = try await http(
                master.port, "POST", "/submit?ts=1400000000&ttl=3m&pretty=",
                headers: [
                    ("Content-Type", "text/plain"), ("Seaweed-Foo", "bar"), ("X-Other", "y"),
                    ("Content-Range", "bytes 0-10/11"),
                ],
                body: "hello world")
            #expect(response.status == 201)
            let shape = try Regex(
                #"^\{"eTag":"c99465aa","fid":"([0-9]+,[0-9a-f]{10})","fileName":"submit","#
                    + #""fileUrl":"127.0.0.1:\#(port)/[0-9]+,[0-9a-f]{10}","size":11\}$"#)
            #expect(response.body.contains(shape), "\(response.body)")
            let sent = upload()
            #expect(sent.method == "POST")
            let target = try Regex(#"^/[0-9]+,[0-9a-f]{10}\?ts=1400000000&ttl=3m$"#)
            #expect(sent.target.contains(target), "\(sent.target)")
            #expect(sent.body == "hello world")
            #expect(sent.headers["content-type"] == "text/plain")
            #expect(sent.headers["content-length"] == "11")
            #expect(sent.headers["content-disposition"] == #"inline; filename="submit""#)
            #expect(sent.headers["seaweed-foo"] == "bar")
            #expect(sent.headers["content-range"] == "bytes 0-10/11")
            #expect(sent.headers["x-other"] == nil)
        }
    }

    @Test func multipartIsPassedOnAsItIs() async throws {
        let form =
            "--b\r\nContent-Disposition: form-data; name=\"f\"; filename=\"hello.txt\"\r\n\r\n"
            + "hello\r\n--b--\r\n"
        try await withCluster(reply: {
            SubmitTests.created($0, #"{"name":"hello.txt","eTag":"00000000"}"#)
        }) { master, _, upload in
            let response = try await http(
                master.port, "POST", "/submit",
                headers: [("Content-Type", "multipart/form-data; boundary=b")], body: form)
            #expect(response.status == 201)
            #expect(response.body.contains(#""fileName":"hello.txt""#))
            #expect(response.body.hasSuffix(#""size":0}"#))
            let sent = upload()
            #expect(sent.body == form)
            #expect(sent.headers["content-disposition"] == nil)
        }
    }

    @Test func aLargeBodyStreams() async throws {
        let size = 9 << 20
        try await withCluster(reply: { SubmitTests.created($0, #"{"size":9437184}"#) }) {
            master, _, upload in
            let response = try await http(
                master.port, "POST", "/submit",
                headers: [("Content-Type", "application/octet-stream")],
                body: String(repeating: "x", count: size))
            #expect(response.status == 201)
            #expect(upload().count == size)
        }
    }

    @Test("A client that reads only after it has sent everything sees that it was too much")
    func tooLarge() async throws {
        try await withMaster {
            $0.fileSizeLimit = 256 << 20
        } _: { master in
            let size: UInt64 = 258 << 20
            let response = try await http(
                master.port, "POST", "/submit", headers: [("Content-Length", "\(size)")],
                pieces: Int(size >> 20))
            #expect(response.status == 400)
            #expect(response.body == #"{"error":"file over the limited 268435456 bytes"}"#)
        }
    }

    @Test func chunkedBodiesStayChunked() async throws {
        try await withCluster(reply: { SubmitTests.created($0, #"{"size":5}"#) }) {
            master, _, upload in
            let response = try await http(
                master.port, "POST", "/submit",
                headers: [("Content-Type", "text/plain"), ("Transfer-Encoding", "chunked")],
                chunks: "2\r\nhe\r\n3\r\nllo\r\n0\r\n\r\n")
            #expect(response.status == 201)
            #expect(upload().body == "hello")
            #expect(upload().headers["transfer-encoding"] == "chunked")
        }
    }

    @Test func refusalsOfTheVolumeServer() async throws {
        let refusal = ByteBuffer(string: #"{"error":"bad form"}"#)
        try await withCluster(reply: { $0.respond(400, body: .bytes(refusal)) }) { master, _, _ in
            let response = try await http(
                master.port, "POST", "/submit", headers: [("Content-Type", "a/b")], body: "x")
            #expect(response.status == 400)
            #expect(response.body == #"{"error":"bad form"}"#)
        }
        try await withCluster(reply: { $0.respond(503, body: .empty) }) { master, _, _ in
            let response = try await http(
                master.port, "POST", "/submit", headers: [("Content-Type", "a/b")], body: "x")
            #expect(response.status == 503)
            #expect(response.body == #"{"error":"the volume server returned status 503"}"#)
        }
    }

    @Test func requestsThatCannotBe() async throws {
        try await withMaster { master in
            let read = try await http(master.port, "GET", "/submit")
            #expect(read.status == 405)
            #expect(read.body == #"{"error":"Only submit via POST!"}"#)
            let count = try await http(master.port, "POST", "/submit?count=x", body: "a")
            #expect(count.status == 400)
            let none = try await http(master.port, "POST", "/submit", body: "a")
            #expect(none.status == 500)
            #expect(none.body.contains("no volume server is connected"))
            // A port on which nobody listens.
            let server = FakeServer("127.0.0.1:1")
            try await master.core.report(server.report, from: server)
            let dead = try await http(master.port, "POST", "/submit", body: "a")
            #expect(dead.status == 503)
            #expect(dead.body.contains("volume server 127.0.0.1:1 cannot be reached"))
        }
    }

    @Test func aDeleteThatIsRefusedWithoutABodyIsAnError() async throws {
        try await withCluster(reply: { $0.respond(401, body: .empty) }) { master, _, _ in
            _ = try await http(master.port, "GET", "/vol/grow?count=1")
            let response = try await http(master.port, "POST", "/delete?fid=1,01637037d6")
            #expect(response.body.contains("returned status 401"))
        }
    }

    @Test func filesAreDeletedWhereTheyAre() async throws {
        try await withCluster(reply: { exchange in
            exchange.respond(202, body: .bytes(ByteBuffer(string: #"{"size":42}"#)))
        }) { master, _, upload in
            _ = try await http(master.port, "GET", "/vol/grow?count=1")
            let response = try await http(
                master.port, "POST", "/delete?fid=1,01637037d6&fid=99,01637037d6&fid=x")
            #expect(response.status == 202)
            #expect(
                response.body == #"{"Errors":null,"Results":[{"fid":"1,01637037d6","size":42},"#
                    + #"{"fid":"99,01637037d6","size":0,"error":"volume id 99 not found"},"#
                    + #"{"fid":"x","size":0,"error":"Invalid fid: x"}]}"#)
            #expect(upload().method == "DELETE")
            #expect(upload().target == "/1,01637037d6")
        }
    }

    @Test(arguments: [
        ("", "closed the connection before responding"),
        (
            "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc",
            "closed the connection before responding"
        ),
        ("nonsense\r\n\r\n", "sent an invalid HTTP response"),
        (
            "HTTP/1.1 200 OK\r\nContent-Length: 99999\r\n\r\n"
                + String(repeating: "x", count: 99999),
            "sent a response of more than 65536 bytes"
        ),
    ])
    func answersThatCannotBeUsed(_ text: String, _ fault: String) async throws {
        let listener = try await Listener.start(host: "127.0.0.1", port: 0, on: .shared) {
            $0.events = OneResponse($0, text)
        }
        try await withMaster { master in
            let address = "127.0.0.1:\(listener.port)"
            try await master.core.report(FakeServer(address).report, from: FakeServer(address))
            let response = try await http(master.port, "POST", "/submit", body: "a")
            #expect(response.status == 500)
            #expect(response.body.contains("volume server \(address) \(fault)"), "\(response.body)")
        }
        await listener.close()
    }

    /// Answers the first bytes with a text, then closes.
    private final class OneResponse: ConnectionEvents {
        private let connection: Connection
        private let text: String

        init(_ connection: Connection, _ text: String) {
            self.connection = connection
            self.text = text
        }

        func received(_ bytes: ByteBuffer) {
            connection.write(ByteBuffer(string: text))
            connection.closeWhenWritten()
        }

        func inputClosed() { connection.close() }

        func closed(_ error: SocketError?) {}
    }
}
