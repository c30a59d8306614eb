import Bytes
import Testing

@testable import HTTPClient
@testable import Volume

@Suite("Responses to a request for a lease") struct LeaseMessageTests {
    @Test(
        "Only an explicit confirmation grants a lease",
        arguments: [
            ("200 OK\r\nx-lease-confirmed: true", true),
            ("200 OK\r\nx-lease-confirmed: false", false),
            ("200 OK", false),
            ("421 Misdirected Request\r\nx-change-epoch: 0", false),
        ])
    func confirmation(lines: String, isConfirmed: Bool) throws {
        var bytes = ByteBuffer(string: "HTTP/1.1 \(lines)\r\nContent-Length: 0\r\n\r\n")
        let head = try #require(try ResponseHead.take(from: &bytes, hasBody: true))
        #expect(LeaseMessage.confirms(ClientResponse(head: head, body: bytes)) == isConfirmed)
    }
}
