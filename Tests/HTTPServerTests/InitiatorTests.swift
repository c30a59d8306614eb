import Bytes
import Testing

@testable import HTTPServer

/// Which requests count as those of a web page.
@Suite struct InitiatorTests {
    private static let chrome =
        "User-Agent: Mozilla/5.0 (X11) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140"
    private static let firefox =
        "User-Agent: Mozilla/5.0 (X11; rv:140.0) Gecko/20100101 Firefox/140.0"

    /// Each request has a method, the `Host` header and further headers.
    @Test(arguments: [
        ("GET|10.0.0.1:9333|User-Agent: curl/8", Initiator.operatorOrProgram),
        ("GET|10.0.0.1:9333|User-Agent: node|Sec-Fetch-Mode: cors", .operatorOrProgram),
        (
            "GET|10.0.0.1:9333|User-Agent: Mozilla/5.0 (Windows NT) WindowsPowerShell/5.1",
            .operatorOrProgram
        ),
        ("POST|10.0.0.1:9333|\(chrome)", .operatorOrProgram),
        ("GET|localhost:9333|Sec-Fetch-Site: none|\(chrome)", .operatorOrProgram),
        ("GET|localhost:9333|Sec-Fetch-Site: same-origin", .ownPage),
        ("GET|localhost:9333|Sec-Fetch-Site: same-site", .otherPage),
        (
            "GET|localhost:9333|Sec-Fetch-Site: cross-site|Referer: http://localhost:9333/",
            .otherPage
        ),
        ("POST|10.0.0.1:9333|Origin: http://10.0.0.1:9333", .ownPage),
        ("GET|[::1]:9333|Referer: http://[::1]:9333/ui/index.html", .ownPage),
        ("POST|m1:9333|Origin: https://m1:9333", .ownPage),
        ("POST|10.0.0.1:9333|Origin: http://10.0.0.1:8333", .otherPage),
        ("POST|10.0.0.1:9333|Origin: null", .otherPage),
        ("POST|rebound.example:9333|Origin: http://rebound.example:9333", .otherPage),
        ("GET|10.0.0.1:9333|Referer: http://a.example//10.0.0.1:9333", .otherPage),
        ("GET|10.0.0.1:9333|\(chrome)", .otherPage), ("HEAD|10.0.0.1:9333|\(firefox)", .otherPage),
    ])
    func headers(request: String, expected: Initiator) throws {
        let parts = request.split(separator: "|")
        let lines =
            ["\(parts[0]) / HTTP/1.1", "Host: \(parts[1])"] + parts.dropFirst(2).map(String.init)
        guard
            case .head(let head, _) = HTTPHeadParser.parse(
                ByteBuffer(string: lines.joined(separator: "\r\n") + "\r\n\r\n"))
        else { throw CancellationError() }
        #expect(Initiator(head) == expected)
    }
}
