@testable import ClusterClient
import Model
import Testing

@testable import Program

@Suite("Command line: parts of compare")
struct ComparisonTests {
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
            FoundFile.difference(name, 1, ("a", left), ("b", right))
        }
        let file = FoundFile.there(cookie: 0x6370_37d6, checksum: 0x1a, size: 9)
        #expect(text(file, .missing) == "3,01637037d6 is not on b")
        #expect(text(.missing, file) == "3,01637037d6 is not on a")
        #expect(text(file, .unreadable("why")) == "3,01637037d6 cannot be read on b: why")
        #expect(
            text(file, .there(cookie: 0x6370_37d6, checksum: 0x1b, size: 9))
                == "3,01637037d6 differs: checksum 0000001a, cookie 637037d6 and size 9 on a; "
                + "checksum 0000001b, cookie 637037d6 and size 9 on b")
        // SeaweedFS forgets the cookie of an empty file when it compacts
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
}
