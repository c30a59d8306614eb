import Foundation
import TestSupport
import Testing

extension BlackBox {
    /// What docs/operations/drills.md has operators try.
    @Suite struct CrashDrillTests {
        @Test("a server is killed while files come: what it had answered is listed, and there")
        func killed() throws {
            let directory = try TemporaryDirectory("weed-drill")
            let data = URL(filePath: directory.file("data"))
            try FileManager.default.createDirectory(at: data, withIntermediateDirectories: true)
            func size() -> Int {
                let names = (try? FileManager.default.contentsOfDirectory(atPath: data.path)) ?? []
                return names.filter { $0.hasSuffix(".dat") }.reduce(0) { sum, name in
                    let path = data.appending(path: name).path
                    let facts = try? FileManager.default.attributesOfItem(atPath: path)
                    return sum + (facts?[.size] as? Int ?? 0)
                }
            }
            func master(_ server: Child) throws -> String {
                "-master=" + (try #require(server.address("master"))).replacing("http://", with: "")
            }
            let first = try Child.server(data)
            let list = directory.file("files")
            let writer = try Child([
                "benchmark", try master(first), "-n=10000000", "-c=4", "-read=false",
                "-list=\(list)",
            ])
            try writer.waitUntil("some files are there") { _ in size() > 300_000 }
            first.signal(SIGKILL)
            #expect(writer.wait() == 1)
            let count = try String(contentsOfFile: list, encoding: .utf8).split(separator: "\n")
                .count
            #expect(count > 0)
            let second = try Child.server(data)
            let reader = try Child([
                "benchmark", try master(second), "-n=\(count)", "-write=false", "-list=\(list)",
            ])
            #expect(reader.wait() == 0, "\(reader.errors)")
            second.signal(SIGTERM)
            #expect(second.wait() == 0)
        }
    }
}
