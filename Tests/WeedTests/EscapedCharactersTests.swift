import Bytes
import HTTPServer
import Testing

@testable import ClusterClient
@testable import Model
@testable import Pages
@testable import RPC
@testable import S3Client
@testable import Volume

/// Other programs and stored files depend on which characters each format escapes, and how.
@Suite struct EscapedCharactersTests {
    /// Checks that `encode` escapes all but letters, digits and the characters in `plain`.
    private func check(
        plain: String, uppercase: Bool = true, sourceLocation: SourceLocation = #_sourceLocation,
        _ encode: (String) throws -> String
    ) rethrows {
        let text = String(decoding: UInt8(1)...127, as: UTF8.self) + "é"
        let expected = text.utf8.map { byte -> String in
            let character = Character(Unicode.Scalar(byte))
            let isPlain = character.isLetter || character.isNumber || plain.contains(character)
            if byte < 128, isPlain { return String(character) }
            return (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: uppercase)
        }.joined()
        let encoded = try encode(text)
        #expect(encoded.contains(expected), sourceLocation: sourceLocation)
    }

    @Test func urls() throws {
        check(plain: "-._~") { $0.queryEscaped }
        check(plain: "!$%&'()*+,-./:;=?@[]_~", PublicURL.escaped)
        check(plain: "-._") { TableQuery(prefixes: []) { _ in nil }.link(["q": $0], to: "t") }
        let bucket = try #require(TierURL("https://bucket.example/"))
        let signer = Signer(region: "r", accessKey: "a", secretKey: "s")
        check(plain: "-._~") {
            signer.sign(S3Request(method: "GET", query: ["prefix": $0]), for: bucket, at: 0).target
        }
        check(plain: ##"!"$%&'()*+,-./:;<=>?@[\]^_`{|}~"##, uppercase: false) { form in
            let head = ByteBuffer(string: "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
            guard case .head(let request, _) = HTTPHeadParser.parse(head) else { return "" }
            return request.movingToQuery(form: ByteBuffer(string: form)).rawQuery
        }
    }

    @Test func headers() {
        check(plain: ##" !"#$&'()*+,-./:;<=>?@[\]^_`{|}~"##, Framing.percentEncoded)
        check(plain: "!#$&+-.^_`{|}~") {
            let name = Array($0.utf8)
            var value = ""
            Disposition.withValue(name: name.span, isAttachment: false) { span in
                value = text(span, span.indices)
            }
            return value
        }
    }

    @Test func storedFiles() {
        check(plain: ##"!"#$&'()*+,-./:;<=>?@[\]^_`{|}~"##, uppercase: false) {
            let record = DirectoryRecord(id: "x", time: 5, path: $0, volumes: [])
            return String(decoding: DirectoryRecord.text([record]), as: UTF8.self)
        }
        check(plain: "!$&()*+-./:<=>?@[]^_`{}~") {
            let attributes = FileAttributes(size: 0, seconds: 0, nanoseconds: 0, mode: 0)
            return ListEntry(id: nil, path: Array($0.utf8), version: 1, attributes: attributes).line
        }
    }
}
