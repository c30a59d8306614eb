import Flags
import Foundation
import Security
import TestSupport
import Testing

@testable import Program

@Suite("weed config and weed scaffold")
struct ConfigTests {
    private func run(_ arguments: [String], _ environment: [String: String] = [:]) throws -> (
        code: Int32, output: String, errors: String
    ) {
        let child = try Child(arguments, environment: environment)
        return (child.wait(), child.output, child.errors)
    }

    @Test("each value with where it is from; what is wrong ends with 2 as a start would")
    func config() throws {
        let directory = try TemporaryDirectory("weed-config")
        let file = directory.file("weed.toml")
        try Data("dir = ['/a', '/b']\n[master]\nport = 9000\n[volume]\nmax = 0\n".utf8).write(
            to: URL(filePath: file))
        let words = ["config", "server", "-options=\(file)", "-volume.port=8000", "-ip=127.0.0.1"]
        let shown = try run(words, ["WEED_MASTER_DEFAULTREPLICATION": "001"])
        #expect(shown.code == 0 && shown.errors == "weed: the configuration is valid\n")
        let lines = Set(
            shown.output.split(separator: "\n").map {
                $0.split(separator: " ", omittingEmptySubsequences: true).joined(separator: " ")
            })
        #expect(
            lines.isSuperset(of: [
                "dir /a,/b \(file):1", "master.port 9000 \(file):3", "volume.max 0 \(file):5",
                "volume.port 8000 command line", "sync always default",
                "master.defaultReplication 001 WEED_MASTER_DEFAULTREPLICATION",
                "volume.port.grpc (port + 10000) default",
                "security.file none no security.toml found: no tokens, and no TLS between servers",
            ]), "\(shown.output)")

        let json = try run(words + ["-o", "json"])
        let object = try JSONSerialization.jsonObject(with: Data(json.output.utf8))
        let fields = try #require(object as? [String: [String: Any]])
        #expect(fields["master.port"]?["value"] as? String == "9000")
        #expect(fields["master.port"]?["source"] as? String == "\(file):3")
        #expect(fields["volume.port.grpc"]?["value"] is NSNull)

        try Data("dir = '/a'\nmetricsPort = 8000\n".utf8).write(to: URL(filePath: file))
        let clash = try run(words)
        #expect(clash.code == 2)
        #expect(clash.errors.contains("the same port: 8000 (-metricsPort is set by \(file):2)\n"))

        try Data("dir = '/a'\n[master]\nprot = 9000\n".utf8).write(to: URL(filePath: file))
        for name in ["server", "master", "volume"] {
            let wrong = try run(["config", name, "-options=\(file)"])
            #expect(wrong.code == 2 && wrong.output == "")
            #expect(
                wrong.errors.hasPrefix(
                    "weed: \(file):3: unknown flag -master.prot; did you mean -master.port?\n"))
        }
        let check = try run(["config", "volume", "-max=1,2"])
        #expect(
            check.code == 2 && check.errors.hasPrefix("weed: -max has 2 values for 1 directories"))
        let log = try run(["config", "volume", "-accessLog=/no/such/access.log"])
        #expect(log.code == 0 && log.errors.contains("-accessLog: cannot write to /no/such"))
    }

    @Test("the sample is right for every server when its remarks become settings")
    func scaffold() throws {
        let directory = try TemporaryDirectory("weed-scaffold")
        let file = directory.file("weed.toml")
        #expect(try run(["scaffold", "-output=\(directory.path)"]).code == 0)
        let again = try run(["scaffold", "-output=\(directory.path)"])
        #expect(again.code == 1 && again.errors.contains("weed.toml already exists"))
        let text = try String(contentsOfFile: file, encoding: .utf8)
        #expect(try run(["scaffold"]).output == text)
        let plain = text.split(separator: "\n", omittingEmptySubsequences: false).map { line in
            line.hasPrefix("#") && !line.hasPrefix("# ") ? line.dropFirst() : line
        }.joined(separator: "\n")
        try Data(plain.utf8).write(to: URL(filePath: file))
        for name in ["server", "master", "volume"] {
            let shown = try run(["config", name, "-options=\(file)"])
            #expect(shown.code == 0, "\(shown.errors)")
            #expect(shown.output.contains("\(file):"))
        }
        // every flag of each server is in it
        for name in ["server", "master", "volume"] {
            let shown = try run(["config", name])
            for line in shown.output.split(separator: "\n").dropFirst()
            where !line.hasPrefix("security.file ") {
                let flag = line.prefix { $0 != " " }.split(separator: ".", maxSplits: 1)
                let last =
                    flag.count > 1 && ["master", "volume"].contains(flag[0])
                    ? flag[1] : flag.joined(separator: ".")[...]
                let isThere = ["\n\(last) = ", "\n\"\(last)\" = "].contains { plain.contains($0) }
                #expect(isThere || last == "mdir", "\(line)")
            }
        }
    }

    @Test("files of SeaweedFS that have no use here say so")
    func foreign() throws {
        let filer = try run(["scaffold", "-config=filer"])
        #expect(filer.code == 1 && filer.output == "")
        #expect(filer.errors.hasPrefix("weed: filer.toml is not supported"))
        let security = try run(["scaffold", "-config=security"]).output
        #expect(try SecuritySettings(text: security, path: "s").mentions("guard.white_list"))
        #expect(try run(["scaffold", "-config=master"]).output.contains("\n[master]\n"))
        #expect(try !run(["scaffold", "-config=master"]).output.contains("\n[volume]\n"))
    }
}
