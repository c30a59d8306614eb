import Bytes
import Testing

@testable import HTTPClient

/// What servers answer may come in any pieces, and may be anything.
@Suite struct ResponseHeadTests {
    private func head(_ text: String, hasBody: Bool = true) throws -> ResponseHead? {
        var buffer = ByteBuffer(string: text)
        return try ResponseHead.take(from: &buffer, hasBody: hasBody)
    }

    @Test("A head is read whole however it is cut")
    func cuts() throws {
        let text = "HTTP/1.1 201 Created\r\ncontent-LENGTH: 5\r\nX: y\r\n\r\nhello"
        for cut in 0..<text.utf8.count - 5 {
            var buffer = ByteBuffer(bytes: text.utf8.prefix(cut))
            #expect(try ResponseHead.take(from: &buffer, hasBody: true) == nil)
            buffer.writeBytes(text.utf8.dropFirst(buffer.readableBytes))
            let head = try #require(try ResponseHead.take(from: &buffer, hasBody: true))
            #expect(head.status == 201 && head.framing == .length(5) && head.keepsOpen)
            #expect(head.header("x") == "y")
            #expect(String(buffer: buffer) == "hello")
        }
    }

    @Test("How a body ends, and whether the connection is of more use")
    func framing() throws {
        let length = "Content-Length: 7\r\n"
        let chunked = "Transfer-Encoding: chunked\r\n"
        for (status, lines, framing, keepsOpen) in [
            ("200", length, .length(7), true), ("200", chunked, .chunked, true),
            ("200", length + chunked, .chunked, true), ("200", "", .untilClose, false),
            ("404", length + "Connection: close\r\n", .length(7), false),
            ("204", "", .none, true), ("304", length, .none, true),
        ] as [(String, String, ReceivedFraming, Bool)] {
            let head = try #require(try head("HTTP/1.1 \(status) x\r\n\(lines)\r\n"))
            #expect(head.framing == framing && head.keepsOpen == keepsOpen, "\(status) \(lines)")
        }
        let toHead = try #require(try head("HTTP/1.1 200 x\r\n\(length)\r\n", hasBody: false))
        #expect(toHead.framing == .none && toHead.contentLength == 7)
    }

    @Test(
        "What is no answer is refused",
        arguments: [
            "hello\r\n\r\n", "\r\n\r\n", "HTTP/1.1 abc OK\r\nContent-Length: 1\r\n\r\n",
            "HTTP/1.1 99 x\r\n\r\n", "HTTP/1.1 200 x\r\nContent-Length: -1\r\n\r\n",
            "HTTP/1.1 200 x\r\nContent-Length: 99999999999999999999\r\n\r\n",
            "HTTP/1.1 200 x\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
            "HTTP/1.1 200 x\r\nTransfer-Encoding: gzip\r\n\r\n",
        ])
    func malformed(_ text: String) {
        #expect(throws: MalformedResponse.self) { try head(text) }
    }
}
