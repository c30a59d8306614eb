import Model
import Testing

@testable import ClusterClient

@Suite("The lines of a tree's list")
struct ListEntryTests {
    private static let fields = "v2\t100B\t2026-01-31T14:05:00.000000007Z\t0o0644"

    @Test func theFormatIsStable() throws {
        let line = "/3,01637037d6\t./a%20b/%C3%A4\t\(Self.fields)"
        let entry = try #require(try ListEntry.parse(Array(line.utf8)))
        #expect(entry.path == Array("a b/ä".utf8) && entry.version == 2)
        #expect(
            entry.attributes
                == FileAttributes(size: 100, seconds: 1_769_868_300, nanoseconds: 7, mode: 0o644))
        #expect(entry.line == line)
    }

    @Test(arguments: [-2_147_483_648, -1, 0, 951_782_400, 15_032_385_535])
    func everyByteOfANameAndEveryTimeSurvive(seconds: Int) throws {
        let attributes = FileAttributes(
            size: 0, seconds: seconds, nanoseconds: 999_999_999, mode: 0)
        for byte in UInt8(1)...255 where byte != UInt8(ascii: "/") {
            let entry = ListEntry(
                id: try FileID("3,01637037d6"), path: [byte, byte, byte], version: 1,
                attributes: attributes)
            #expect(try ListEntry.parse(Array(entry.line.utf8)) == entry)
        }
    }

    @Test(arguments: [
        "./..", "./a/../../b", ".//etc", "/etc", "./%2E%2E%2Fa", "./%2Fa", "./a%00", "./", "./a%4",
    ])
    func aPathOutsideTheDirectoryIsRefused(path: String) {
        #expect(throws: ListEntry.Problem.self) {
            try ListEntry.parse(Array("/3,01637037d6\t\(path)\t\(Self.fields)".utf8))
        }
    }

    @Test func aTruncatedLineIsRefused() {
        let line = Array("/3,01637037d6\t./a\t\(Self.fields)".utf8)
        for length in 1..<line.count {
            #expect(throws: ListEntry.Problem.self) { try ListEntry.parse(Array(line[..<length])) }
        }
    }
}
