import Bytes
import Foundation
import HTTPServer
import Needles
import Testing

@testable import Volume

/// One demand of RFC 9110 (HTTP Semantics) or RFC 9111 (HTTP Caching), and a request that shows it.
struct Clause: Sendable, CustomStringConvertible {
    /// Number of the section; of RFC 9110 unless it says 9111.
    let section: String
    /// What it demands.
    let rule: String
    /// Name of the file that is asked for, see ``ClauseFile``.
    let file: String
    /// Header lines; `{plain}` and `{packed}` are the file's entity tags.
    let request: [String]
    /// The status owed.
    let status: Int
    /// Header lines owed; `-Name` for one that must be missing.
    let response: [String]

    /// Reads a row of ``ClauseTests/table``.
    init(_ row: String) throws {
        let cells = row.split(separator: "|", omittingEmptySubsequences: false).map {
            $0.trimmingCharacters(in: .whitespaces)
        }
        func lines(_ cell: Int) -> [String] {
            cells.count > cell && !cells[cell].isEmpty
                ? cells[cell].components(separatedBy: " & ") : []
        }
        try #require(cells.count > 4, "\(row)")
        section = cells[0]
        rule = cells[1]
        file = cells[2]
        request = lines(3)
        status = try #require(Int(cells[4]), "\(row)")
        response = lines(5)
    }

    /// All rows; a line that begins with blanks belongs to the one before.
    static func read(_ table: String) throws -> [Clause] {
        try table.replacingOccurrences(of: "\n    ", with: " ").split(separator: "\n").map {
            try Clause(String($0))
        }
    }

    var description: String { "\(section), \(rule): \(file) \(request)" }
}

/// A file that clauses are tried with.
struct ClauseFile: Sendable {
    let path: String
    let data: [UInt8]
    /// Its entity tag, and that of its packed form.
    var plain = ""
    var packed = ""

    /// Puts the file's tags into a line.
    func line(_ text: String) -> String {
        text.replacingOccurrences(of: "{plain}", with: plain)
            .replacingOccurrences(of: "{packed}", with: packed)
    }
}

@Suite("RFC 9110 and RFC 9111, clause by clause")
struct ClauseTests {
    private static let caching = [
        ("Seaweed-Cache-Control", "max-age=60"), ("Seaweed-Content-Location", "/a"),
        ("Seaweed-Expires", "Thu, 01 Jan 2099 00:00:00 GMT"), ("Seaweed-Content-Language", "en"),
    ]

    /// Stores the files, all of 13 May 2014.
    private static func store(in server: ServiceFixture) async throws -> [String: ClauseFile] {
        var generator = ReadNoise(seed: 90)
        let text = Array(String(repeating: "a line of text\n", count: 400).utf8)
        let packedLarge = Array(String(repeating: "another line of text\n", count: 90_000).utf8)
        let kinds: [(name: String, data: [UInt8], headers: [(String, String)])] = [
            ("small", Array("hello world".utf8), [("Content-Type", "text/plain")] + caching),
            ("text", text, [("Content-Type", "text/plain")] + caching),
            ("large", generator.bytes(300_000), []), ("empty", [], []),
            ("page", Array("<html>hello</html>".utf8), []),
            ("long", packedLarge, [("Content-Encoding", "X-GZip")]),
            ("coded", Array("not really brotli".utf8), [("Content-Encoding", "br")]),
        ]
        var files: [String: ClauseFile] = [:]
        for (index, kind) in kinds.enumerated() {
            var file = ClauseFile(path: "/3,0\(index + 1)637037d6", data: kind.data)
            let body = kind.name == "long" ? ReadFixture.gzip(kind.data) : kind.data
            let stored = try await server.send(
                "PUT", file.path + "?ts=1400000000",
                [("Content-Disposition", "inline; filename=\"\(kind.name)\"")] + kind.headers,
                body: body)
            #expect(stored.status == 201, "\(kind.name): \(stored.text)")
            file.plain = try #require(stored["etag"])
            let packed = try await server.send("GET", file.path, [("Accept-Encoding", "gzip")])
            file.packed = try #require(packed["etag"])
            files[kind.name] = file
        }
        files["future"] = ClauseFile(path: "/3,09637037d6", data: [1])
        let future = try await server.send("PUT", "/3,09637037d6?ts=32503680000", body: [1])
        #expect(future.status == 201)
        files["missing"] = ClauseFile(path: "/3,0a637037d6", data: [])
        return files
    }

    @Test("every clause holds")
    func all() async throws {
        try await ServiceFixture.run { server in
            let files = try await Self.store(in: server)
            for clause in try Clause.read(Self.table) {
                let file = try #require(files[clause.file])
                let headers = clause.request.map { line -> (String, String) in
                    let parts = file.line(line).split(separator: ":", maxSplits: 1)
                    return (String(parts[0]), parts.count > 1 ? String(parts[1].dropFirst()) : "")
                }
                let got = try await server.send("GET", file.path, headers)
                #expect(got.status == clause.status, "\(clause)")
                for line in clause.response { Self.check(got, file.line(line), clause) }
                try Self.checkAlways(got, file, clause)
                let head = try await server.send("HEAD", file.path, headers)
                Self.compare(head, got, clause)
            }
        }
    }

    private static func check(_ response: TestResponse, _ line: String, _ clause: Clause) {
        if line.hasPrefix("-") {
            #expect(response[line.dropFirst().lowercased()] == nil, "\(clause)")
            return
        }
        let parts = line.split(separator: ":", maxSplits: 1)
        let found = response[parts[0].lowercased()]
        #expect(found == String(parts[1].dropFirst()), "\(clause): \(parts[0])")
    }

    /// What holds for each answer, whatever was asked.
    private static func checkAlways(
        _ response: TestResponse, _ file: ClauseFile, _ clause: Clause
    ) throws {
        // 6.6.1
        let date = try #require(response["date"].flatMap { HTTPDate.parse($0) }, "\(clause)")
        // 8.8.2.1
        if let time = response["last-modified"].flatMap({ HTTPDate.parse($0) }) {
            #expect(time <= date, "\(clause)")
        }
        // 8.6
        if response.status != 304 {
            #expect(response["content-length"] == "\(response.body.count)", "\(clause)")
        }
        // 9111 4.1
        let isPacked = file.packed != file.plain
        #expect((response["vary"] == "Accept-Encoding") == isPacked, "\(clause)")
        guard [200, 206, 304].contains(response.status) else {
            // An error is no form of the file, and no cache may keep it for as long.
            for name in ["etag", "last-modified", "cache-control", "expires", "content-encoding"] {
                #expect(response[name] == nil, "\(clause): \(name)")
            }
            return
        }
        // 8.8.3, 15.3.7, 15.4.5
        let tag = response["etag"]
        guard response.status != 304, file.path != "/3,09637037d6" else { return }
        #expect(tag == file.plain || tag == file.packed, "\(clause)")
        // 8.8.3.3: one tag, one sequence of bytes
        let isGzip = response["content-encoding"] == "gzip"
        #expect(isGzip == (isPacked && tag == file.packed), "\(clause)")
        guard response.status == 200 else { return }
        let whole = isGzip ? try unpacked(response.body) : response.body
        #expect(whole == file.data, "\(clause): \(whole.count) bytes")
    }

    private static func unpacked(_ bytes: [UInt8]) throws -> [UInt8] {
        Array(
            try Inflater(.bytes(ByteBuffer(bytes: bytes))).next(limit: 4 << 20).readableBytesView)
    }

    /// 9.3.2: HEAD tells all that GET tells, but of a part, which only GET can ask for (14.2).
    private static func compare(_ head: TestResponse, _ got: TestResponse, _ clause: Clause) {
        #expect(head.body.isEmpty, "\(clause)")
        guard ![206, 416].contains(got.status) else {
            #expect(head.status == 200, "\(clause)")
            return
        }
        #expect(head.status == got.status, "\(clause)")
        func lines(_ response: TestResponse) -> [String] {
            response.headers.filter {
                ![response["date"], response["x-amz-request-id"]].contains($0.value)
            }
            .map { "\($0.name): \($0.value)" }
        }
        #expect(lines(head) == lines(got), "\(clause)")
    }
}
