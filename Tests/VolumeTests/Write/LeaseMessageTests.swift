import Bytes
import ReplicaControl
import Testing

@testable import HTTPClient
@testable import Volume

@Suite("Responses to a request for a lease") struct LeaseMessageTests {
    @Test(
        "Only an explicit confirmation grants a lease",
        arguments: [
            (
                "200 OK\r\nx-lease-confirmed: true\r\nx-lease-term: 18446744073709551615",
                UInt64.max
            ),
            ("200 OK\r\nx-lease-confirmed: true", 0),
            ("200 OK\r\nx-lease-confirmed: false", nil),
            ("200 OK", nil),
            ("421 Misdirected Request\r\nx-change-epoch: 0", nil),
        ] as [(String, UInt64?)])
    func confirmation(lines: String, term: UInt64?) throws {
        var bytes = ByteBuffer(string: "HTTP/1.1 \(lines)\r\nContent-Length: 0\r\n\r\n")
        let head = try #require(try ResponseHead.take(from: &bytes, hasBody: true))
        #expect(LeaseMessage.grant(in: ClientResponse(head: head, body: bytes))?.term == term)
    }
}
