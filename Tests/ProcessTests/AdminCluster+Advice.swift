import Foundation
import Testing

extension AdminCluster {
    /// Waits until a message recommends a command that begins so; returns it without `weed` and `-master`.
    func advice(_ start: String, in message: () throws -> String) throws -> String {
        var text = ""
        for _ in 0..<600 {
            text = try message()
            if let range = text.range(of: "weed \(start)") {
                let words = text[range.lowerBound...].prefix { !"`\n;<".contains($0) }.split(
                    separator: " ")
                return words.dropFirst().filter { !$0.hasPrefix("-master=") }.joined(separator: " ")
            }
            usleep(100_000)
        }
        throw ChildError(text: "nothing recommends weed \(start): \(text)")
    }

    /// The same for `weed cluster status`.
    func advice(_ start: String) throws -> String {
        try advice(start) { try run("cluster status").output }
    }

    @discardableResult
    func succeed(_ line: String) throws -> String {
        let result = try run(line)
        try #require(result.code == 0, "weed \(line): \(result)")
        return result.output
    }

    func awaitHealth() throws {
        try waitUntil("healthy", "cluster status") { $0.code == 0 }
    }

    func kill(_ number: Int) {
        servers[number].signal(SIGKILL)
        _ = servers[number].wait()
    }

    /// Stores a file in a volume of its own, the cluster's first.
    func firstFile(_ replication: String) throws -> (fid: String, id: String) {
        try succeed("volume grow -count=1 -replication=\(replication)")
        let fid = try upload("unmistakable", "-replication=\(replication)")
        try awaitHealth()
        return (fid, String(fid.prefix { $0 != "," }))
    }

    func put(_ text: String, _ path: String, on number: Int) throws {
        _ = try Child.curl([
            "-XPUT", "-HContent-Type: a/b", "-d", text, "http://\(try server(number))/\(path)",
        ])
    }

    func get(_ fid: String, on number: Int) throws -> String {
        try Child.curl(["-L", "http://\(try server(number))/\(fid)"])
    }

    /// Changes the first letter of a text in a server's data file.
    func damage(_ text: String, in id: String, on number: Int) throws {
        let file = try FileHandle(forUpdating: URL(filePath: "\(directory(number))/\(id).dat"))
        let place = try #require(try file.readToEnd()?.firstRange(of: Data(text.utf8)))
        try file.seek(toOffset: UInt64(place.lowerBound))
        try file.write(contentsOf: Data("#".utf8))
        try file.close()
    }

    /// Copies a data file into the directory of a server that has not started yet.
    func plant(_ path: String, as id: String, on number: Int) throws {
        try FileManager.default.createDirectory(
            atPath: directory(number), withIntermediateDirectories: true)
        try FileManager.default.copyItem(atPath: path, toPath: "\(directory(number))/\(id).dat")
    }

    func page(of number: Int) throws -> String {
        try Child.curl(["http://\(try server(number))/ui/index.html"])
    }
}
