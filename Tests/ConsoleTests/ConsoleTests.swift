import Bytes
import HTTPServer
import Testing

@testable import Console

@Suite("Nothing stored can become a page of the console's origin")
struct ConsoleCallTests {
    private static let inert =
        "response-content-type=application%2Foctet-stream&response-cache-control=no-store"
    private static let download = "\(inert)&response-content-disposition=attachment"
    private static let signed = "Authorization: AWS4-HMAC-SHA256 Credential=a\r\n"

    private func call(_ line: String, _ headers: String = "") throws -> HTTPRequest? {
        let head = "\(line) HTTP/1.1\r\nHost: files.example:9001\r\n\(headers)\r\n"
        var sent: HTTPRequest?
        if case .head(let request, _) = HTTPHeadParser.parse(ByteBuffer(string: head)) {
            sent = request
        }
        return ConsoleCall(try #require(sent))?.request
    }

    @Test(
        "What a browser can be sent to stays away from the gateway",
        arguments: [
            "GET /pics/a.html", "GET /pics/a.html?X-Amz-Signature=0", "POST /pics",
            "OPTIONS /pics/a",
            "GET /pics/a.html?\(download)", "PUT /pics/a?X-Amz-Signature=0&\(download)",
            "GET /pics?cors&X-Amz-Signature=0&\(download)",
            "GET /pics/a?X-Amz-Signature=0&response-content-type=text%2Fhtml&\(download)",
            "GET /pics/a?X-Amz-Signature=0&\(inert)&response-content-disposition=inline",
            "GET /pics/a?AWSAccessKeyId=a&Expires=1&Signature=0&X-Amz-Signature=0&\(download)",
        ])
    func refused(line: String) throws {
        #expect(try call(line) == nil)
        #expect(try call(line, "Authorization: Basic YTpi\r\n") == nil)
    }

    @Test("Even a script gets an object only as a download")
    func downloads() throws {
        #expect(try call("GET /pics/a.html", Self.signed) == nil)
        #expect(try call("GET /pics/a.html?\(Self.download)", Self.signed) != nil)
        #expect(try call("GET /pics/a.jpg?X-Amz-Signature=0&width=9&\(Self.download)") != nil)
    }

    @Test("The gateway sees the same call for a fixed host, without origin and cookies")
    func rewritten() throws {
        let headers = "\(Self.signed)Origin: http://a\r\nCookie: a=b\r\nContent-Length: 7\r\n"
        let request = try #require(try call("PUT /pics%2F..?partNumber=1", headers))
        #expect(request.method == .put && request.contentLength == 7)
        #expect(request.path == "/pics%2F.." && request.rawQuery == "partNumber=1")
        #expect(request.headers.map(\.name) == ["Host", "Authorization", "Content-Length"])
        #expect(request.header("host") == "console")
    }
}

@Suite("The address for shared links")
struct S3EndpointTests {
    @Test(arguments: ["https://s3.example.org", "http://10.0.0.1:8333", "http://[fd00::1]:80"])
    func valid(text: String) {
        #expect(S3Endpoint(text)?.pattern == text && S3Endpoint(text + "/")?.pattern == text)
    }

    @Test(arguments: [
        "s3.example.org", "ftp://a", "http://", "http://a/s3", "http://a:0", "http://a:99999",
        "http://u@a", "http://a\"><b", "http://*",
    ])
    func invalid(text: String) { #expect(S3Endpoint(text) == nil) }
}
