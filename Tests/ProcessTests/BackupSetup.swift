import Foundation
import TestSupport
import Testing

/// A cluster and a backup directory.
struct BackupSetup {
    let cluster: AdminCluster
    let directory: String

    /// With `volume`, flags of `weed volume grow`, it has volume 1.
    init(servers: Int = 1, volume: String? = "", directory: String? = nil) throws {
        cluster = try AdminCluster(servers: servers)
        self.directory = directory ?? cluster.url.appending(path: "backup").path
        guard let volume else { return }
        try cluster.waitUntil("grown", "volume grow \(volume)") { $0.code == 0 }
    }

    /// Runs `weed backup` or `weed restore` on the directory, and returns all that it says.
    @discardableResult
    func run(
        _ line: String, code: Int32 = 0, sourceLocation: SourceLocation = #_sourceLocation
    ) throws -> String {
        let words = line.split(separator: " ", maxSplits: 1)
        let result = try cluster.run("\(words[0]) -dir=\(directory) \(words.dropFirst().joined())")
        try #require(result.code == code, "\(line): \(result)", sourceLocation: sourceLocation)
        return result.output + result.errors
    }

    func master(_ path: String, _ method: String = "GET") throws -> HTTPResponse {
        let port = try #require(cluster.address.firstMatch(of: /:(\d+)/).flatMap { Int($0.1) })
        return try HTTPClient(port: port).request(method, path)
    }

    /// The ports of the servers that have a file's volume.
    func ports(_ fid: String) throws -> [Int] {
        try master("/dir/lookup?volumeId=\(fid.prefix { $0 != "," })").text
            .matches(of: /"url":"[\d.]+:(\d+)/).compactMap { Int($0.1) }
    }

    func request(
        _ method: String, _ fid: String, _ text: String? = nil, headers: [(String, String)] = []
    ) throws -> HTTPResponse {
        try HTTPClient(port: try #require(try ports(fid).first)).request(
            method, "/\(fid)", headers: [("Content-Type", "a/b")] + headers,
            body: text.map { Array($0.utf8) })
    }

    func put(_ fid: String, _ text: String) throws {
        try #require(try request("PUT", fid, text).status == 201)
    }

    func delete(_ fid: String) throws { try #require(try request("DELETE", fid).status == 202) }

    /// The content of a file, or the status if that is not 200.
    func get(_ fid: String) throws -> String {
        let response = try request("GET", fid)
        return response.status == 200 ? response.text : "\(response.status)"
    }

    func vacuum() throws {
        try cluster.waitUntil("vacuumed", "volume vacuum -garbage=0") { $0.code == 0 }
    }

    /// The data files of a volume's generations.
    func dataFiles(_ volume: Int = 1) -> [String] {
        let folder = "\(directory)/generations/volumes/\(volume)"
        return Files.names(in: folder).filter { $0.hasSuffix(".dat") }.map { "\(folder)/\($0)" }
    }

    /// Changes `count` bytes of a file, `offset` bytes from where a text begins.
    static func damage(_ path: String, at text: String, offset: Int = 0, count: Int = 1) throws {
        let file = try FileHandle(forUpdating: URL(filePath: path))
        let place = try #require(try file.readToEnd()?.firstRange(of: Data(text.utf8)))
        try file.seek(toOffset: UInt64(place.lowerBound + offset))
        try file.write(contentsOf: Data(repeating: 0x7f, count: count))
        try file.close()
    }
}
