import Foundation
import Testing

@testable import Volume

/// A chunked file with a damaged chunk is refused before the response begins.
@Suite struct DamagedChunkTests {
    @Test func aDamagedLaterChunkGives500UnlessItIsNotAskedFor() async throws {
        try await ServiceFixture.run { server async throws in
            let path = "/3,01637037d6"
            let size = 600_000
            let chunk = [UInt8](repeating: 0x61, count: size)
            // the second chunk is the first record of the volume
            for id in ["/3,0300000003", "/3,0200000002"] {
                #expect(try await server.post(id, chunk, filename: "a.png").status == 201)
            }
            let manifest = """
                {"size":\(2 * size),"chunks":[{"fid":"3,0200000002","offset":0,"size":\(size)},\
                {"fid":"3,0300000003","offset":\(size),"size":\(size)}]}
                """
            #expect(try await server.post(path + "?cm=true", Array(manifest.utf8)).status == 201)
            let file = try FileHandle(
                forUpdating: URL(fileURLWithPath: server.directory + "/3.dat"))
            try file.seek(toOffset: 100)
            try file.write(contentsOf: Data([0]))
            try file.close()
            let whole = try await server.send("GET", path)
            #expect(whole.status == 500 && whole.text.contains("3,0300000003"))
            #expect(try await server.send("GET", path, [("Range", "bytes=0-4")]).text == "aaaaa")
        }
    }
}
