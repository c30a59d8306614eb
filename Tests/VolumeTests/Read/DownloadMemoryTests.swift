import Needles
import Testing

@testable import Volume

@Suite struct DownloadMemoryTests {
    @Test(
        "a download is complete with or without memory, and returns what it took",
        arguments: [true, false], [100_000, 900_000])
    func download(hasMemory: Bool, size: Int) async throws {
        try await ServiceFixture.run { server async throws in
            let budget = server.service.reads.memory.budget
            let taken = hasMemory ? 0 : budget.capacity
            #expect(budget.take(taken))
            let text = (0..<size).map { UInt8(0x61 + $0 % 23) }
            #expect(try await server.post("/3,01637037d6", text, filename: "a.txt").status == 201)
            #expect(try await server.send("GET", "/3,01637037d6").body == text)
            let part = try await server.send("GET", "/3,01637037d6", [("Range", "bytes=70000-")])
            #expect(part.body == Array(text[70_000...]))
            for _ in 0..<2000 where budget.used > taken {
                try await Task.sleep(for: .milliseconds(10))
            }
            #expect(budget.used == taken)
        }
    }

    @Test("without memory, a file in shards is sent from there in pieces")
    func encoded() async throws {
        try await ShardFixture.run { fixture in
            let content = try await fixture.put("3,01637037d6", bytes: 300_000)
            try await fixture.encode()
            let budget = fixture.cluster[0].service.reads.memory.budget
            #expect(budget.take(budget.capacity))
            #expect(try await fixture.cluster[0].send("GET", "/3,01637037d6").body == content)
            let volume = try fixture.cluster.volume(0)
            let needle = try await fixture.cluster[0].service.directories[volume].read(volume) {
                try volume.read(1, cookie: 0x6370_37d6, streamsBase: true)
            }
            let isInShards = if case .file? = needle?.body { true } else { false }
            #expect(isInShards)
        }
    }
}
