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
}
