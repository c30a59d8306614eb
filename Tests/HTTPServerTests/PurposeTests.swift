import Bytes
import Testing

@testable import Access
@testable import HTTPServer

/// Which requests get the rights of their address.
@Suite struct PurposeTests {
    private static let chrome =
        "User-Agent: Mozilla/5.0 (X11) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140"
    private static let firefox =
        "User-Agent: Mozilla/5.0 (X11; rv:140.0) Gecko/20100101 Firefox/140.0"

    /// Parses a method, the `Host` header and further headers, with bars between them.
    private func parsed(_ request: String) throws -> HTTPRequest {
        let parts = request.split(separator: "|")
        let lines =
            ["\(parts[0]) / HTTP/1.1", "Host: \(parts[1])"] + parts.dropFirst(2).map(String.init)
        guard
            case .head(let head, _) = HTTPHeadParser.parse(
                ByteBuffer(string: lines.joined(separator: "\r\n") + "\r\n\r\n"))
        else { throw CancellationError() }
        return head
    }

    /// The letters are for reading, reading beside files, writing and administering.
    ///
    /// `+` has the rights, `P` is doubted as a page, and `H` for its host name.
    @Test(arguments: [
        ("GET|10.0.0.1:9333|User-Agent: curl/8", "++++"),
        ("GET|m1:9333|User-Agent: curl/8", "++++"),
        ("GET|master.lan:9333|User-Agent: curl/8", "+++H"),
        ("HEAD|master.lan", "+++H"),
        ("POST|master.lan:9333|User-Agent: curl/8", "++++"),
        ("GET|10.0.0.1:9333|User-Agent: node|Sec-Fetch-Mode: cors", "++++"),
        ("GET|10.0.0.1:9333|User-Agent: Mozilla/5.0 (Windows NT) WindowsPowerShell/5.1", "++++"),
        ("POST|10.0.0.1:9333|\(chrome)", "++++"),
        ("GET|localhost:9333|Sec-Fetch-Site: none|\(chrome)", "++PP"),
        ("GET|rebound.example|Sec-Fetch-Site: none", "HHPP"),
        ("GET|localhost:9333|Sec-Fetch-Site: same-origin", "+PPP"),
        ("GET|localhost:9333|Sec-Fetch-Site: same-site", "PPPP"),
        ("GET|localhost:9333|Sec-Fetch-Site: same-site|Sec-Fetch-Dest: document", "+PPP"),
        ("GET|localhost:9333|Sec-Fetch-Site: cross-site|Sec-Fetch-Dest: document", "PPPP"),
        ("GET|localhost:9333|Sec-Fetch-Site: cross-site|Referer: http://localhost:9333/", "PPPP"),
        ("POST|10.0.0.1:9333|Origin: http://10.0.0.1:9333", "+PPP"),
        ("GET|[::1]:9333|Referer: http://[::1]:9333/ui/index.html", "+PPP"),
        ("POST|10.0.0.1:9333|Origin: http://10.0.0.1:8333", "PPPP"),
        ("POST|10.0.0.1:9333|Origin: null", "PPPP"),
        ("POST|rebound.example:9333|Origin: http://rebound.example:9333", "HPPP"),
        ("GET|10.0.0.1:9333|Referer: http://a.example//10.0.0.1:9333", "PPPP"),
        ("GET|10.0.0.1:9333|\(chrome)", "+PPP"), ("HEAD|M1.:9333|\(firefox)", "+PPP"),
        ("GET|m1.rebound.example:9333|\(firefox)", "HPPP"),
        ("GET|127.0.0.1.rebound.example|\(chrome)", "HPPP"),
    ])
    func rights(request: String, expected: String) throws {
        let head = try parsed(request)
        let names = HostNames()
        names.insert(["m1:9333"])
        let purposes: [Purpose] = [.reading, .readingBesideFiles, .writing, .administering]
        let letters = purposes.map { purpose in
            switch purpose.doubt(about: head, isOwnHost: names.contains) {
            case nil: "+"
            case .webPage: "P"
            case .foreignHost: "H"
            case .proxy: "?"
            }
        }
        #expect(letters.joined() == expected)
    }

    @Test(arguments: [
        ("X-Forwarded-For: 10.0.0.1", true), ("forwarded: for=10.0.0.1", true),
        ("Via: 1.1 cache", true),
        ("X-Real-IP: 10.0.0.1", true), ("X-Forwarded-Proto: https", true),
        ("X-Forwarded-Host: a", true),
        ("X-Weed-Forwarded: 1", false), ("X-Change-Epoch: 1", false),
    ])
    func proxiesAreRecognized(header: String, isProxy: Bool) throws {
        #expect(try parsed("PUT|a|\(header)").isProxied == isProxy)
    }

    @Test(arguments: [
        ("1.0\r\nConnection: close", true), ("1.0", false),
        ("1.0\r\nConnection: Keep-Alive", false),
        ("1.1\r\nConnection: close", false),
    ])
    func anUnconfiguredNginxIsRecognized(ending: String, isProxy: Bool) throws {
        let text = "GET / HTTP/\(ending)\r\nHost: a\r\n\r\n"
        guard case .head(let head, _) = HTTPHeadParser.parse(ByteBuffer(string: text)) else {
            throw CancellationError()
        }
        #expect(head.isProxied == isProxy)
    }
}
