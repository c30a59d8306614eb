import Foundation
import Model
import Needles
import Testing

@testable import Volume

extension ServiceFixture {
    fileprivate func undelete(_ id: String, _ more: String = "") async throws -> TestResponse {
        try await send("POST", "/undelete?fid=\(id)\(more)", body: [])
    }

    /// The ids in one page of volume 3's deleted files.
    fileprivate func deleted(_ more: String = "") async throws -> [String] {
        struct Page: Decodable {
            struct File: Decodable { var fid: String }
            var files: [File]
        }
        let response = try await send("GET", "/deleted?volume=3\(more)")
        return try JSONDecoder().decode(Page.self, from: Data(response.text.utf8)).files.map(\.fid)
    }

    fileprivate func vacuum(_ id: VolumeID) throws {
        let volume = try #require(service.store.volume(id))
        try volume.compact()
        try volume.commitCompaction()
    }
}

@Suite(.timeLimit(.minutes(2))) struct UndeleteTests {
    private static let id = "3,01637037d6"
    private static let path = "/" + id

    @Test(arguments: [0, 5, 200_000], [false, true])
    func aFileReturnsOnEveryReplicaAsItWas(size: Int, hasCatalog: Bool) async throws {
        let check = { (cluster: CopiesFixture) async throws in
            let data = (0..<size).map { UInt8(truncatingIfNeeded: $0 &* $0 >> 3) }
            let stored = try await cluster[0].post(
                Self.path + "?ts=1700000000", data, filename: "ä.bin", type: "a/b",
                headers: [("Seaweed-Owner", "me")])
            #expect(stored.status == 201)
            let before = try cluster.stored(1, Self.id)
            #expect(try await cluster[0].send("DELETE", Self.path).status == 202)
            #expect(try await cluster[1].deleted() == [Self.id])
            #expect(
                try await cluster[1].undelete(Self.id, "&dryRun=true").text.contains(#""deleted""#))
            #expect(try cluster.stored(0, Self.id) == nil)
            #expect(try await cluster[1].undelete(Self.id).text.contains(#""restored""#))
            for index in 0..<2 {
                #expect(try cluster.stored(index, Self.id) == before)
                #expect(try await cluster[index].deleted() == [])
            }
        }
        if hasCatalog {
            try await CopiesFixture.withCatalog(2) { cluster in
                try await cluster.activate([0, 1], 1)
                try await check(cluster)
            }
        } else {
            try await CopiesFixture.run(2) { cluster in
                try await cluster.makeVolume(3, on: [0, 1])
                try await check(cluster)
            }
        }
    }

    @Test func aNewerFileStaysAndOthersAreRefused() async throws {
        try await ServiceFixture.run { server async throws in
            #expect(try await server.post(Self.path, [1]).status == 201)
            #expect(try await server.send("DELETE", Self.path).status == 202)
            #expect(try await server.post(Self.path, Array("new".utf8)).status == 201)
            #expect(try await server.undelete(Self.id).text.contains(#""exists""#))
            #expect(try await server.send("GET", Self.path).text == "new")
            #expect(try await server.send("DELETE", Self.path).status == 202)
            #expect(try await server.deleted("&withinSeconds=600") == [Self.id])
            for (id, status) in [
                ("3,01637037d7", 404), ("3,02637037d6", 404), ("9,01637037d6", 404), ("x", 400),
            ] {
                #expect(try await server.undelete(id).status == status, "\(id)")
            }
            #expect(try await server.undelete(Self.id, "&dryRun=yes").status == 400)
            #expect(try await server.send("GET", "/undelete?fid=\(Self.id)").status == 405)
            #expect(try await server.send("GET", "/deleted?volume=x").status == 400)
            try server.vacuum(3)
            #expect(try await server.deleted() == [])
            #expect(try await server.undelete(Self.id).text.contains("a vacuum has removed it"))
        }
    }

    @Test func theLatestIntactVersionOfAnyReplicaReturns() async throws {
        try await CopiesFixture.withCatalog(3, replication: 2) { cluster in
            try await cluster.activate([0, 1, 2], 1)
            #expect(try await cluster[0].post(Self.path, Array("old".utf8)).status == 201)
            // as if the first had been away
            for index in 1...2 {
                try await cluster.plant(Array("new".utf8), as: Self.id, on: index)
            }
            #expect(try await cluster[0].send("DELETE", Self.path).status == 202)
            try cluster[2].vacuum(3)
            #expect(try await cluster[0].undelete(Self.id).status == 200)
            for index in 0..<3 {
                #expect(try await cluster[index].send("GET", Self.path).text == "new")
            }
        }
    }

    @Test func aDamagedRecordIsNeverRestored() async throws {
        try await ServiceFixture.run { server async throws in
            #expect(try await server.post(Self.path, [1, 2, 3]).status == 201)
            #expect(try await server.send("DELETE", Self.path).status == 202)
            let file = try FileHandle(
                forUpdating: URL(fileURLWithPath: server.directory + "/3.dat"))
            try file.seek(toOffset: 8 + 16 + 4)
            try file.write(contentsOf: Data([9]))
            try file.close()
            #expect(try await server.undelete(Self.id).status == 500)
            #expect(try await server.send("GET", Self.path).status == 404)
        }
    }

    @Test(arguments: [false, true])
    func aChunkedFileReturnsWholeOrNotAtAll(losesChunk: Bool) async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0], replication: 0)
            try await cluster.makeVolume(4, on: [1], replication: 0)
            #expect(try await cluster[0].post("/3,0200000002", Array("ab".utf8)).status == 201)
            #expect(try await cluster[1].post("/4,0300000003", Array("cd".utf8)).status == 201)
            let manifest = """
                {"size":4,"chunks":[{"fid":"3,0200000002","offset":0,"size":2},\
                {"fid":"4,0300000003","offset":2,"size":2}]}
                """
            #expect(
                try await cluster[0].post(Self.path + "?cm=true", Array(manifest.utf8)).status
                    == 201)
            #expect(try await cluster[0].send("DELETE", Self.path).status == 202)
            if losesChunk { try cluster[1].vacuum(4) }
            let response = try await cluster[1].undelete(Self.id)
            if losesChunk {
                #expect(response.status == 404 && response.text.contains("chunk 4,0300000003"))
                #expect(try await cluster[0].deleted() == [Self.id, "3,0200000002"])
            } else {
                #expect(response.text.contains(#""chunks":2"#))
                #expect(try await cluster[0].send("GET", Self.path).text == "abcd")
            }
        }
    }
}
