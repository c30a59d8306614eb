import Foundation
import TestSupport
import Testing

@Suite("Names that must not harm other data")
struct InputSafetyTests {
    @Test func aCollectionIsDeletedOnlyByItsOwnBytes() async throws {
        try await onThread {
            let directory = try TemporaryDirectory("names")
            var configuration = ServerProcess.Configuration(directory: directory.path)
            configuration.maxVolumes = 60
            let server = try ServerProcess(configuration)
            let master = HTTPClient(port: server.masterPort)
            let volume = HTTPClient(port: server.volumePort)
            let fids = try ["%C3%85", "A%CC%8A", "x%EF%BF%BD"].map { name in
                let response = try master.get("/dir/assign?collection=\(name)")
                let fid = try JSONDecoder().decode(Assigned.self, from: Data(response.body)).fid
                #expect(try volume.upload("/\(fid)", MultipartFile([1], name: "a")).status == 201)
                return fid
            }
            #expect(try master.get("/dir/assign?collection=x%FF").status == 400)
            let deletes = try ["%E2%84%AB", "x%FE", "A%CC%8A"].map {
                try master.get("/col/delete?collection=\($0)").status
            }
            #expect(deletes == [400, 400, 204])
            #expect(try fids.map { try volume.get("/\($0)").status == 200 } == [true, false, true])
        }
    }

    @Test func aDownloadLeavesAServersFilesAlone() async throws {
        try await onThread {
            let cluster = try AdminCluster(servers: 1)
            let file = cluster.url.appending(path: "77.dat")
            try Data("content".utf8).write(to: file)
            let data = cluster.directory(0)
            let options = cluster.url.appending(path: "options")
            try Data("dir=\(data)\n".utf8).write(to: options)
            let inherited = ["WEED_DIR": data, "WEED_OPTIONS": options.path]
            let upload = try Child(
                ["upload", "-master=\(cluster.address)", file.path], environment: inherited)
            try #require(upload.wait() == 0, "\(upload.errors)")
            let results = try JSONDecoder().decode([Assigned].self, from: Data(upload.output.utf8))
            let fid = try #require(results.first).fid
            try FileManager.default.removeItem(at: file)
            let download = try Child(
                [
                    "-C", cluster.url.path, Repository.weed, "download",
                    "-master=\(cluster.address)", fid,
                ], program: "/usr/bin/env", environment: inherited)
            #expect(download.wait() == 0, "\(download.errors)")
            #expect(Files.read(file.path) == Array("content".utf8))
            #expect(try cluster.run("download -dir=\(data) \(fid)").code == 0)
            #expect(Files.read("\(data)/77.dat") == nil)
            #expect(Files.read("\(data)/77.dat-\(fid)") == Array("content".utf8))
        }
    }

    private struct Assigned: Decodable {
        let fid: String
    }
}
