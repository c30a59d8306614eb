import Model
import Testing

@testable import Volume

@Suite struct DeleteTests {
    @Test func deletesOnceAndTellsTheSize() async throws {
        try await ServiceFixture.run { server async throws in
            _ = try await server.post("/3,01637037d6", Array("hello".utf8), filename: "a.bin")
            let wrong = try await server.send("DELETE", "/3,01deadbeef")
            #expect(wrong.status == 400)
            #expect(wrong.text == #"{"error":"File Random Cookie does not match."}"#)
            let deleted = try await server.send("DELETE", "/3,01637037d6")
            #expect(deleted.status == 202)
            // data 5 + 4 + 1 + (1 + name 5) + (1 + mime 0) + 5
            #expect(deleted.text == #"{"size":22}"#)
            let again = try await server.send("DELETE", "/3,01637037d6")
            #expect(again.status == 404)
            #expect(again.text == #"{"size":0}"#)
            #expect(try await server.send("GET", "/3,01637037d6").status == 404)
            #expect(try await server.send("DELETE", "/99,01637037d6").text == #"{"size":0}"#)
            #expect(try await server.send("DELETE", "/3,zz").status == 400)
        }
    }

    @Test func slashFormAndDelta() async throws {
        try await ServiceFixture.run { server async throws in
            for id in ["/3,01637037d6", "/3,01637037d6_1", "/3,01637037d6_2"] {
                #expect(try await server.post(id, [1, 2, 3]).status == 201)
            }
            #expect(try await server.send("DELETE", "/3/01637037d6").status == 202)
            #expect(try await server.send("DELETE", "/3/02637037d6.jpg").status == 202)
            #expect(try await server.send("DELETE", "/3/01637037d6_2/name.jpg").status == 202)
            #expect(try await server.send("GET", "/3,03637037d6").status == 404)
        }
    }

    @Test func emptyFileHasSizeZero() async throws {
        try await ServiceFixture.run { server async throws in
            _ = try await server.post("/3,01637037d6", [], filename: "e")
            let deleted = try await server.send("DELETE", "/3,01637037d6")
            #expect(deleted.status == 202)
            #expect(deleted.text == #"{"size":0}"#)
        }
    }

    @Test func manifestTakesItsChunksAlong() async throws {
        try await ServiceFixture.run { server async throws in
            _ = try await server.post("/3,01637037d6", Array("hello ".utf8), filename: "c-1")
            _ = try await server.post("/3,02637037d6", Array("world".utf8), filename: "c-2")
            let manifest = """
                {"name":"big.bin","size":11,"chunks":[{"fid":"3,01637037d6","offset":0,"size":6},\
                {"fid":"3,02637037d6","offset":6,"size":5}]}
                """
            let stored = try await server.post(
                "/3,03637037d6?cm=true", Array(manifest.utf8), type: "application/json")
            #expect(stored.status == 201)
            #expect(try await server.send("GET", "/3,03637037d6").text == "hello world")
            let deleted = try await server.send("DELETE", "/3,03637037d6")
            #expect(deleted.status == 202)
            #expect(deleted.text == #"{"size":11}"#)
            for id in ["/3,01637037d6", "/3,02637037d6", "/3,03637037d6"] {
                #expect(try await server.send("GET", id).status == 404)
            }
        }
    }

    @Test(arguments: ["no json", "[1]", "{", #"{"chunks":[{"fid":"none","size":1}]}"#])
    func fileThatOnlyClaimsToBeAManifestIsDeleted(content: String) async throws {
        try await ServiceFixture.run { server async throws in
            #expect(
                try await server.post("/3,01637037d6?cm=true", Array(content.utf8)).status == 201)
            #expect(try await server.send("DELETE", "/3,01637037d6").status == 202)
            #expect(try await server.send("GET", "/3,01637037d6?cm=false").status == 404)
        }
    }

    @Test func manifestWithUnreachableChunksStays() async throws {
        try await ServiceFixture.run { server async throws in
            let elsewhere = #"{"size":1,"chunks":[{"fid":"77,01637037d6","offset":0,"size":1}]}"#
            _ = try await server.post("/3,02637037d6?cm=true", Array(elsewhere.utf8))
            let remote = try await server.send("DELETE", "/3,02637037d6")
            #expect(remote.status == 500)
            #expect(
                remote.text
                    == #"{"error":"Delete chunks error: chunk 77,01637037d6: volume 77 is not on this server"}"#
            )
            #expect(try await server.send("GET", "/3,02637037d6?cm=false").status == 200)
        }
    }

    @Test func aConditionalDeleteThatLosesToAnUploadKeepsTheChunks() async throws {
        try await ServiceFixture.run { server async throws in
            for round in 10..<30 {
                let chunk = "3,\(round)01637037d6"
                let file = "/3,\(round)02637037d6"
                let list = #"{"size":1,"chunks":[{"fid":"\#(chunk)","offset":0,"size":1}]}"#
                _ = try await server.post("/" + chunk, [65])
                _ = try await server.post(file + "?cm=true", Array(list.utf8))
                let tag = try #require(try await server.send("GET", file)["etag"])
                async let delete = server.send("DELETE", file, [("If-Match", tag)])
                let upload = try await server.post(
                    file + "?cm=true", Array((list + " ").utf8), headers: [("If-Match", tag)])
                let statuses = try await [
                    upload.status, delete.status, server.send("GET", "/" + chunk).status,
                ]
                // The loser is asked to retry if both changes reach the same commit.
                let outcomes = [412, 503].flatMap { [[201, $0, 200], [$0, 202, 404]] }
                #expect(outcomes.contains(statuses))
            }
        }
    }

    @Test func aConditionalDeleteReportsTheChunksThatItLeaves() async throws {
        try await ServiceFixture.run { server async throws in
            let elsewhere = #"{"size":1,"chunks":[{"fid":"77,01637037d6","offset":0,"size":1}]}"#
            _ = try await server.post("/3,02637037d6?cm=true", Array(elsewhere.utf8))
            let response = try await server.send("DELETE", "/3,02637037d6", [("If-Match", "*")])
            #expect(response.status == 500 && response.text.contains("some chunks remain"))
            #expect(try await server.send("GET", "/3,02637037d6").status == 404)
        }
    }

    @Test func aBatchLeavesManifestsAlone() async throws {
        try await ServiceFixture.run { server async throws in
            _ = try await server.post("/3,01637037d6", [65])
            let manifest = #"{"size":1,"chunks":[{"fid":"3,01637037d6","offset":0,"size":1}]}"#
            _ = try await server.post("/3,02637037d6?cm=true", Array(manifest.utf8))
            let response = try await server.send("POST", "/delete?fid=3,02637037d6", body: [])
            #expect(
                response.text
                    == #"[{"fid":"3,02637037d6","size":0,"#
                    + #""error":"ChunkManifest: not allowed in batch delete mode."}]"#)
            #expect(try await server.send("GET", "/3,02637037d6").text == "A")
        }
    }

    @Test func batch() async throws {
        try await ServiceFixture.run { server async throws in
            _ = try await server.post("/3,01637037d6", [1], filename: "a")
            _ = try await server.post("/3,02637037d6", [1], filename: "b")
            let response = try await server.send(
                "POST", "/delete?fid=3,01637037d6&fid=3,02deadbeef&fid=x&fid=9,01637037d6", body: []
            )
            #expect(response.status == 202)
            #expect(
                response.text
                    == #"[{"fid":"3,01637037d6","size":14},"#
                    + #"{"fid":"3,02deadbeef","size":0,"error":"File Random Cookie does not match."},"#
                    + #"{"fid":"x","size":0,"error":"Invalid fid: x"},"#
                    + #"{"fid":"9,01637037d6","size":0,"error":"volume 9 not found"}]"#)
        }
    }
}
