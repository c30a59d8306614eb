import Model
import Testing

@testable import Volume

@Suite struct OverwrittenManifestTests {
    private static let file = "/3,09637037d6"

    private static func chunk(_ number: Int) -> String { "3,0\(number)637037d6" }

    private static func manifest(_ ids: [String]) -> [UInt8] {
        let chunks = ids.enumerated().map { #"{"fid":"\#($1)","offset":\#($0),"size":1}"# }
        return Array(#"{"size":\#(ids.count),"chunks":[\#(chunks.joined(separator: ","))]}"#.utf8)
    }

    /// The last server has no replica, and so forwards the uploads.
    @Test(arguments: [0, 1, 2]) func onlyTheChunksThatNoVersionListsAreDeleted(through index: Int)
        async throws
    {
        try await CopiesFixture.run(3) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            func expectStored(_ numbers: [Int]) throws {
                for replica in [0, 1] {
                    let found = try (1...3).filter {
                        try cluster.stored(replica, Self.chunk($0)) != nil
                    }
                    #expect(found == numbers)
                }
            }
            for number in 1...3 { _ = try await cluster[0].post("/" + Self.chunk(number), [65]) }
            for (numbers, left) in [
                ([1, 2], [1, 2, 3]), ([1, 2], [1, 2, 3]), ([2, 3], [2, 3]),
            ] {
                let body = Self.manifest(numbers.map(Self.chunk))
                #expect(try await cluster[index].post(Self.file + "?cm=true", body).status == 201)
                try expectStored(left)
            }
            #expect(try await cluster[index].post(Self.file, [66]).status == 201)
            try expectStored([])
        }
    }

    /// The sizes are those of the fast path, of a body in memory and of a spooled one.
    @Test(arguments: [1, 100_000, 9 << 20]) func aPlainFileReplacesAllChunks(size: Int) async throws
    {
        try await ServiceFixture.run { server async throws in
            let chunk = "/" + Self.chunk(1)
            _ = try await server.post(chunk, [65])
            _ = try await server.post(Self.file + "?cm=true", Self.manifest([Self.chunk(1)]))
            let body = [UInt8](repeating: 200, count: size)
            let refused = try await server.post(Self.file, body, headers: [("If-None-Match", "*")])
            #expect(refused.status == 412)
            #expect(try await server.send("GET", Self.file).text == "A")
            #expect(try await server.post(Self.file, body, filename: "a.bin").status == 201)
            #expect(try await server.send("GET", chunk).status == 404)
        }
    }

    @Test func aChunkOutOfReachFailsNoUploadAndKeepsNoOtherChunk() async throws {
        try await ServiceFixture.run { server async throws in
            _ = try await server.post("/" + Self.chunk(1), [65])
            _ = try await server.post(
                Self.file + "?cm=true", Self.manifest(["77,01637037d6", Self.chunk(1)]))
            #expect(try await server.post(Self.file, [66]).status == 201)
            #expect(try await server.send("GET", "/" + Self.chunk(1)).status == 404)
        }
    }

    @Test func aFileThatOnlyLooksLikeAManifestTakesNothingAlong() async throws {
        try await ServiceFixture.run { server async throws in
            _ = try await server.post("/" + Self.chunk(1), [65])
            _ = try await server.post(Self.file, Self.manifest([Self.chunk(1)]))
            #expect(try await server.post(Self.file, [66]).status == 201)
            #expect(try await server.send("GET", "/" + Self.chunk(1)).status == 200)
        }
    }
}
