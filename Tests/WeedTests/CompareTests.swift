import Foundation
import Model
import Testing

@testable import weed

@Suite("Command line: compare")
struct CompareTests {
    @Test("a list keeps what is there in the end, in as many parts as wanted")
    func listing() throws {
        let list = try FileListing()
        // more than is written at once
        for key in 0..<100_000 as Range<NeedleKey> {
            try list.append(.init(key: key, checksum: 1, size: 5, state: .known))
        }
        for key in stride(from: 0, to: 100_000 as NeedleKey, by: 2) {
            try list.append(.init(key: key, size: 0, state: .deleted))
        }
        try list.append(.init(key: 4, cookie: 9, size: 0, state: .listed))
        #expect(list.count == 150_001)
        let other = try FileListing()
        try other.append(.init(key: 200_000, size: 1, state: .listed))
        var found: [NeedleKey: FileListing.Entry] = [:]
        var rightOnly: [NeedleKey] = []
        var parts = ListingPairs(list, other, keys: 60_000)
        while let pairs = try parts.next(where: { $0.left?.state != .deleted }) {
            #expect(pairs.count < 20_000 && pairs.map(\.key) == pairs.map(\.key).sorted())
            for pair in pairs {
                if found[pair.key] != nil { Issue.record("needle \(pair.key) is in two parts") }
                found[pair.key] = pair.left
                if pair.left == nil { rightOnly.append(pair.key) }
            }
        }
        #expect(rightOnly == [200_000])
        #expect(found.count == 50_001)
        #expect(found[4] == .init(key: 4, cookie: 9, size: 0, state: .listed))
        #expect(found[99_999]?.checksum == 1)
    }

    @Test("what is said of a file")
    func texts() {
        let name = VolumeName(collection: "pics", id: 3)
        func text(_ left: FoundFile, _ right: FoundFile) -> String {
            Comparison.text(name, 1, ("a", left), ("b", right))
        }
        let file = FoundFile.there(cookie: 0x6370_37d6, checksum: 0x1a, size: 9)
        #expect(text(file, .missing) == "3,01637037d6 is not on b")
        #expect(text(.missing, file) == "3,01637037d6 is not on a")
        #expect(text(file, .unreadable("why")) == "3,01637037d6 cannot be read on b: why")
        #expect(
            text(file, .there(cookie: 0x6370_37d6, checksum: 0x1b, size: 9))
                == "3,01637037d6 differs: checksum 0000001a, cookie 637037d6 and size 9 on a; "
                + "checksum 0000001b, cookie 637037d6 and size 9 on b")
        // the original forgets the cookie of an empty file when it compacts
        #expect(
            FoundFile.there(cookie: 1, checksum: 0, size: 0)
                == FoundFile.there(cookie: 2, checksum: 0, size: 0))
    }

    @Test("what is given must be there")
    func sides() {
        #expect(Line.message(["compare", "127.0.0.1:8080", "/tmp"]) == "accepted")
        #expect(
            Line.message(["compare", "127.0.0.1:8080", "/no/where"])
                == "\"/no/where\" is neither host:port nor a directory")
        #expect(Line.message(["compare", "/tmp"]) == "Missing expected argument '<right>'")
    }

    private func compare(_ arguments: String...) throws -> (code: Int32, output: String) {
        let run = try Child(["compare"] + arguments)
        let code = run.wait()
        return (code, run.output + run.errors)
    }

    /// `host:port.grpcPort` of a server on free ports.
    private func address(_ server: Child) throws -> String {
        let url = try #require(server.address("volume server")).dropFirst("http://".count)
        let words = server.errors.split { " \n".contains($0) }
        return String(try #require(words.first { $0.hasPrefix(url + ".") }))
    }

    @Test("a copy of a directory is the same, served or not, until a file of it changes")
    func copies() throws {
        let root = FileManager.default.temporaryDirectory
            .appending(path: "weed-compare-\(UInt64.random(in: 0 ... .max))")
        defer { try? FileManager.default.removeItem(at: root) }
        let (one, other) = (root.appending(path: "one"), root.appending(path: "other"))
        try FileManager.default.createDirectory(at: one, withIntermediateDirectories: true)
        let first = try Child.server(one)
        let master = try #require(first.address("master"))
        var last = ""
        for number in 0..<20 {
            let content = number == 0 ? "" : "file \(number)"
            last = try Child.curl(["-F", "file=\(content);filename=a.txt", "\(master)/submit"])
        }
        let fid = try #require(last.split(separator: "\"").first { $0.contains(",") && $0 != "," })
        first.signal(SIGTERM)
        #expect(first.wait() == 0)
        try FileManager.default.copyItem(at: one, to: other)

        let same = try compare(one.path, other.path)
        #expect(same.code == 0 && same.output.hasPrefix("20 files of "), "\(same)")
        let (left, right) = (try Child.server(one), try Child.server(other))
        let served = try compare(try address(left), try address(right))
        #expect(served.code == 0 && served.output.hasPrefix("20 files of "), "\(served)")
        let mixed = try compare(try address(left), other.path)
        #expect(mixed.code == 0 && mixed.output.hasPrefix("20 files of "), "\(mixed)")

        let url = try #require(right.address("volume server"))
        _ = try Child.curl(["-X", "DELETE", "\(url)/\(fid)"])
        for (a, b) in [
            (try address(left), try address(right)), (one.path, other.path),
            (try address(left), other.path),
        ] {
            let found = try compare(a, b)
            #expect(found.code == 1)
            let name =
                b.hasPrefix("/") ? b : b.split(separator: ".").dropLast().joined(separator: ".")
            #expect(found.output.contains("\(fid) is not on \(name)\n"), "\(found)")
            #expect(found.output.contains("weed: 1 of 20 files of "), "\(found)")
        }
        for server in [left, right] {
            server.signal(SIGTERM)
            #expect(server.wait() == 0)
        }
    }
}
