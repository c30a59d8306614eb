import Foundation
import Testing

@Suite("Command line: compare")
struct CompareTests {
    private func compare(_ arguments: String...) throws -> (code: Int32, output: String) {
        let run = try Child(["compare"] + arguments)
        let code = run.wait()
        return (code, run.output + run.errors)
    }

    /// `host:port.grpcPort` of a server on free ports.
    private func address(_ server: Child) throws -> String {
        let url = try #require(server.address("volume server")).dropFirst("http://".count)
        let words = server.errors.split { " \n".contains($0) }
        return String(try #require(words.first { $0.hasPrefix(url + ".") }))
    }

    @Test("a copy of a directory is the same, served or not, until a file of it changes")
    func copies() throws {
        let root = FileManager.default.temporaryDirectory
            .appending(path: "weed-compare-\(UInt64.random(in: 0 ... .max))")
        defer { try? FileManager.default.removeItem(at: root) }
        let one = root.appending(path: "one")
        let other = root.appending(path: "other")
        try FileManager.default.createDirectory(at: one, withIntermediateDirectories: true)
        let first = try Child.server(one)
        let master = try #require(first.address("master"))
        var last = ""
        for number in 0..<20 {
            let content = number == 0 ? "" : "file \(number)"
            last = try Child.curl(["-F", "file=\(content);filename=a.txt", "\(master)/submit"])
        }
        let fid = try #require(last.split(separator: "\"").first { $0.contains(",") && $0 != "," })
        first.signal(SIGTERM)
        #expect(first.wait() == 0)
        try FileManager.default.copyItem(at: one, to: other)

        let same = try compare(one.path, other.path)
        #expect(same.code == 0 && same.output.hasPrefix("20 files of "), "\(same)")
        let left = try Child.server(one)
        let right = try Child.server(other)
        let served = try compare(try address(left), try address(right))
        #expect(served.code == 0 && served.output.hasPrefix("20 files of "), "\(served)")
        let mixed = try compare(try address(left), other.path)
        #expect(mixed.code == 0 && mixed.output.hasPrefix("20 files of "), "\(mixed)")

        let url = try #require(right.address("volume server"))
        _ = try Child.curl(["-X", "DELETE", "\(url)/\(fid)"])
        for (a, b) in [
            (try address(left), try address(right)), (one.path, other.path),
            (try address(left), other.path),
        ] {
            let found = try compare(a, b)
            #expect(found.code == 1)
            let name =
                b.hasPrefix("/") ? b : b.split(separator: ".").dropLast().joined(separator: ".")
            #expect(found.output.contains("\(fid) is not on \(name)\n"), "\(found)")
            #expect(found.output.contains("weed: 1 of 20 files of "), "\(found)")
        }
        for server in [left, right] {
            server.signal(SIGTERM)
            #expect(server.wait() == 0)
        }
    }
}
