import Bytes
import HTTPServer
import Needles
import Testing

@testable import Volume

@Suite("Planning answers to reads")
struct ReadPlanTests {
    private static let hello = Array("hello world".utf8)

    private func plan(
        _ needle: StoredNeedle, _ change: (inout ReadRequest) -> Void = { _ in }
    ) throws -> ReadResponse {
        var ask = ReadRequest()
        change(&ask)
        return try #require(
            try ReadPlan.response(for: needle, id: ReadFixture.id, ask, mayBlock: true))
    }

    @Test("a plain read")
    func plain() throws {
        let needle = ReadFixture.needle(
            Self.hello, name: "hello.txt", mime: "text/plain", lastModified: 1_400_000_000)
        let response = try plan(needle)
        #expect(response.status == 200)
        #expect(ReadFixture.text(response.contentType) == "text/plain")
        #expect(ReadFixture.tag(response) == "\"c99465aa\"")
        #expect(response.lastModified == 1_400_000_000)
        #expect(response.acceptsRanges)
        #expect(ReadFixture.body(response) == "hello world")
        guard case .named(let name, isAttachment: false) = response.naming else {
            Issue.record("the name is not told: \(response.naming)")
            return
        }
        #expect(ReadFixture.text(name) == "hello.txt")
    }

    @Test(
        "where the type comes from",
        arguments: [
            ("hello.html", "text/plain", "", "text/plain"),
            ("hello.html", "application/octet-stream", "", "text/html; charset=utf-8"),
            ("hello.html", nil, "", "text/html; charset=utf-8"),
            ("hello.html", nil, "other.pdf", "application/pdf"),
            ("c.dat", nil, "", "text/plain; charset=utf-8"),
            (nil, nil, "", "text/plain; charset=utf-8"),
            (nil, "application/octet-stream; x=1", "", "text/plain; charset=utf-8"),
            ("hello.html", nil, "other", "text/plain; charset=utf-8"),
        ] as [(String?, String?, String, String)])
    func types(stored: String?, mime: String?, url: String, expected: String) throws {
        let needle = ReadFixture.needle(Self.hello, name: stored, mime: mime)
        #expect(ReadFixture.text(try plan(needle) { $0.name = url }.contentType) == expected)
    }

    @Test("HEAD ignores parts and tells all that GET tells")
    func head() throws {
        let response = try plan(ReadFixture.needle(Self.hello, name: "c.dat")) {
            $0.isHead = true
            $0.range = "bytes=0-4"
        }
        #expect(response.status == 200)
        #expect(ReadFixture.text(response.contentType) == "text/plain; charset=utf-8")
        #expect(ReadFixture.body(response) == "hello world")
    }

    @Test("an empty file has a tag of zeros and no type")
    func empty() throws {
        let response = try plan(ReadFixture.needle([], checksum: 0x9a71_bb4c))
        #expect(response.status == 200)
        #expect(ReadFixture.tag(response) == "\"00000000\"")
        #expect(response.contentType.isNone)
        #expect(ReadFixture.body(response) == "")
        #expect(
            try plan(ReadFixture.needle([])) { $0.conditions.ifNoneMatch = "\"00000000\"" }.status
                == 304)
    }

    @Test("parts")
    func ranges() throws {
        let needle = ReadFixture.needle(Self.hello, mime: "text/plain")
        func part(_ range: String) throws -> (HTTPStatus, String?, String?) {
            let response = try plan(needle) { $0.range = range }
            return (response.status, response.contentRange, ReadFixture.body(response))
        }
        #expect(try part("bytes=0-4") == (206, "bytes 0-4/11", "hello"))
        #expect(try part("bytes=-5") == (206, "bytes 6-10/11", "world"))
        #expect(
            try part("bytes=-0") == (416, "bytes */11", "invalid range: failed to overlap\n"))
        #expect(
            try part("bytes=11-") == (416, "bytes */11", "invalid range: failed to overlap\n"))
        #expect(try part("bytes=5-2") == (416, "bytes */11", "invalid range\n"))
        #expect(try part("bytes=") == (200, nil, "hello world"))
        #expect(try part("bytes=0-10,0-10") == (200, nil, "hello world"))
    }

    @Test("the type of a part is that of the whole, also where it is guessed")
    func sniffedPart() throws {
        let needle = ReadFixture.needle(Array("xx<html>".utf8))
        for range in ["bytes=2-", "bytes=0-"] {
            let response = try plan(needle) { $0.range = range }
            #expect(ReadFixture.text(response.contentType) == "text/plain; charset=utf-8")
        }
    }

    @Test("several parts in one body")
    func severalParts() throws {
        let needle = ReadFixture.needle(Self.hello, mime: "text/plain")
        let response = try plan(needle) { $0.range = "bytes=0-3,6-8" }
        #expect(response.status == 206)
        #expect(response.contentRange == nil)
        let type = try #require(ReadFixture.text(response.contentType))
        let mark = "multipart/byteranges; boundary="
        #expect(type.hasPrefix(mark))
        let boundary = type.dropFirst(mark.count)
        #expect(
            ReadFixture.body(response)
                == "--\(boundary)\r\nContent-Range: bytes 0-3/11\r\nContent-Type: text/plain\r\n"
                + "\r\nhell\r\n--\(boundary)\r\nContent-Range: bytes 6-8/11\r\n"
                + "Content-Type: text/plain\r\n\r\nwor\r\n--\(boundary)--\r\n")
    }

    @Test("a copy that is still good")
    func notModified() throws {
        let needle = ReadFixture.needle(Self.hello, lastModified: 1_400_000_000)
        let response = try plan(needle) {
            $0.conditions.ifModifiedSince = "Tue, 13 May 2014 16:53:20 GMT"
            $0.range = "bytes=0-4"
        }
        #expect(response.status == 304)
        #expect(response.lastModified == 1_400_000_000)
        #expect(ReadFixture.tag(response) == "\"c99465aa\"")
        guard case .none = response.body else {
            Issue.record("304 with a body: \(response.body)")
            return
        }
    }

    @Test("stored headers come back, but cannot falsify the answer's own")
    func pairs() throws {
        let needle = ReadFixture.needle(
            Self.hello, name: "x.bin",
            pairs: """
                {"Owner":"alice","Album":"2024 \\u0026 \\u003cb\\u003e","Content-Length":"1",
                "Etag":"x","Content-Type":"x/y","bad name":"v","Cache-Control":"no-store","":"e"}
                """)
        let response = try plan(needle)
        #expect(response.pairs.map(\.name) == ["Album", "Cache-Control", "Owner"])
        #expect(response.pairs.map(\.value) == ["2024 & <b>", "no-store", "alice"])
        #expect(ReadFixture.text(response.contentType) == "application/octet-stream")
        let nameless = ReadFixture.needle(
            Self.hello, pairs: #"{"Content-Type":"x/y","Content-Disposition":"inline"}"#)
        let second = try plan(nameless)
        #expect(ReadFixture.text(second.contentType) == "x/y")
        guard case .verbatim("inline") = second.naming else {
            Issue.record("the stored disposition is lost: \(second.naming)")
            return
        }
    }

    @Test(
        "broken stored headers are none", arguments: ["", "[1]", "{\"a\":1}", "{", "null", "\u{0}"])
    func brokenPairs(json: String) throws {
        #expect(try plan(ReadFixture.needle(Self.hello, pairs: json)).pairs.isEmpty)
    }

    @Test("clients can replace headers")
    func overrides() throws {
        let needle = ReadFixture.needle(
            Self.hello, name: "a.txt", pairs: #"{"Cache-Control":"no-store"}"#)
        let response = try plan(needle) {
            $0.query = ReadQuery([
                ("response-content-type", "a/b"), ("response-content-disposition", "inline"),
                ("response-cache-control", "private"), ("response-expires", "never"),
                ("response-content-language", ""),
            ])
        }
        #expect(ReadFixture.text(response.contentType) == "a/b")
        #expect(
            response.extras.map { "\($0.header): \($0.value)" }
                == ["Cache-Control: private", "Expires: never"])
        #expect(response.pairs.isEmpty)
    }

    @Test(
        "downloads",
        arguments: [("1", true), ("True", true), ("yes", false), ("0", false), ("", false)])
    func download(value: String, isAttachment: Bool) {
        #expect(ReadQuery([("dl", value)]).isDownload == isAttachment)
    }

    @Test("gzip goes as it is to clients that take it, unpacked to others")
    func gzip() throws {
        let packed = ReadFixture.gzip(Self.hello)
        let needle = ReadFixture.needle(packed, mime: "text/plain", isCompressed: true)
        let unpacked = try plan(needle)
        #expect(ReadFixture.body(unpacked) == "hello world")
        #expect(unpacked.encoding.isNone)
        #expect(ReadFixture.tag(unpacked) == "\"c99465aa\"")
        let asStored = try plan(needle) { $0.codings.acceptsGzip = true }
        #expect(ReadFixture.text(asStored.encoding) == "gzip")
        guard case .bytes(let bytes) = asStored.body else {
            Issue.record("not in memory: \(asStored.body)")
            return
        }
        #expect(Array(bytes.readableBytesView) == packed)
        let part = try plan(needle) { $0.range = "bytes=6-" }
        #expect(ReadFixture.body(part) == "world")
        let nameless = ReadFixture.needle(packed, isCompressed: true)
        #expect(try plan(nameless) { $0.codings.acceptsGzip = true }.contentType.isNone)
    }

    @Test("data that only claims to be gzip comes back as it was sent")
    func liar() throws {
        let needle = ReadFixture.needle(Self.hello, isCompressed: true)
        let response = try plan(needle) { $0.codings.acceptsGzip = true }
        #expect(response.encoding.isNone)
        #expect(ReadFixture.body(response) == "hello world")
    }

    @Test("broken gzip is an error for clients that need it unpacked, and only for them")
    func brokenGzip() throws {
        let packed = Array(ReadFixture.gzip(Self.hello).dropLast(9))
        let needle = ReadFixture.needle(packed, isCompressed: true)
        #expect(throws: InflateError.self) { try plan(needle) }
        #expect(try plan(needle) { $0.codings.acceptsGzip = true }.status == 200)
    }

    @Test("what takes long is left to a read thread")
    func deferred() throws {
        let large = [UInt8](repeating: 7, count: ReadPlan.inlineUnpackedBytes + 1)
        let packed = ReadFixture.needle(ReadFixture.gzip(large), isCompressed: true)
        let manifest = ReadFixture.needle(Array("{}".utf8), isChunkManifest: true)
        for needle in [packed, manifest] {
            let response = try ReadPlan.response(
                for: needle, id: ReadFixture.id, ReadRequest(), mayBlock: false)
            #expect(response.map(\.status) == nil)
        }
    }

    @Test("a chunk manifest stands for the whole")
    func manifest() throws {
        let json = """
            {"name":"big.bin","mime":"application/x-big","size":20,
            "chunks":[{"fid":"42,7012345678","offset":0,"size":20}]}
            """
        let needle = ReadFixture.needle(
            ReadFixture.gzip(Array(json.utf8)), name: "other.txt", isCompressed: true,
            isChunkManifest: true)
        let response = try plan(needle) { $0.isHead = true }
        #expect(response.isChunked)
        #expect(ReadFixture.text(response.contentType) == "application/x-big")
        guard case .content(_, ByteRange(start: 0, length: 20)) = response.body else {
            Issue.record("not 20 bytes long: \(response.body)")
            return
        }
        let raw = try plan(needle) { $0.query = ReadQuery([("cm", "false")]) }
        #expect(!raw.isChunked)
        #expect(ReadFixture.body(raw) == json)
        #expect(ReadFixture.text(raw.contentType) == "text/plain; charset=utf-8")
    }

    @Test("a manifest that is no JSON is served as it is")
    func noManifest() throws {
        let response = try plan(ReadFixture.needle(Self.hello, isChunkManifest: true))
        #expect(!response.isChunked)
        #expect(ReadFixture.body(response) == "hello world")
    }
}
