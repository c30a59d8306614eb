import CommandSupport
import Foundation
import Model
import TestSupport
import Testing

@testable import Program

@Suite("Client commands in a shell")
struct ClientCommandTests {
    /// Runs a script in which `weed` is the program, `$M` the master's flag and `$V` a volume server.
    private static func shell(
        _ script: String, _ cluster: AdminCluster
    ) throws -> (code: Int32, output: String, errors: String) {
        let variables = [
            "W": Repository.weed, "M": "-master=\(cluster.address)", "HOME": cluster.url.path,
            "V": try cluster.server(0),
        ]
        let child = try Child(
            ["-c", #"set -eo pipefail; cd; weed() { "$W" "$@"; }; "# + script],
            program: "/bin/bash",
            environment: variables)
        return (child.wait(), child.output, child.errors)
    }

    private static func objects(_ output: String) throws -> [[String: Any]] {
        try output.split(separator: "\n").flatMap { line in
            try #require(JSONSerialization.jsonObject(with: Data(line.utf8)) as? [[String: Any]])
        }
    }

    @Test func pipesOfAnyLengthComeBackWhole() async throws {
        try await onThread {
            let cluster = try AdminCluster(servers: 1)
            let result = try Self.shell(
                """
                for size in 0 5 1048576 1048577 6291456; do
                    head -c $size /dev/urandom > in
                    fid=$(cat in | weed upload $M -maxMB=1 -name=out -o text - | cut -f1)
                    weed download $M -dir=~/new/$size $fid
                    cmp in new/$size/*
                done
                weed upload $M <(echo named)
                """, cluster)
            try #require(result.code == 0, "\(result)")
            #expect(try Self.objects(result.output).map { $0["size"] as? Int } == [6])
        }
    }

    @Test func aLinkedTreeIsUploadedWithItsPaths() async throws {
        try await onThread {
            let cluster = try AdminCluster(servers: 1)
            let result = try Self.shell(
                """
                mkdir -p site/de other; echo 1 > site/de/index; echo 2 > other/index
                ln -s ../other site/en; ln -s site link; ln -s ../.. site/up
                weed upload $M -dir=~/link
                """, cluster)
            let lines = try Self.objects(result.output)
            #expect(result.code == 1)
            #expect(lines.map { $0["path"] as? String } == ["de/index", "en/index", "up"])
            #expect(lines.map { $0["fid"] != nil } == [true, true, false])
        }
    }

    @Test func lostOutputIsAFailure() async throws {
        try await onThread {
            let cluster = try AdminCluster(servers: 1)
            for line in [
                "echo 1 | weed upload $M - > /dev/full", "weed volume list $M -o json >&-",
                "weed --version > /dev/full", "weed help > /dev/full",
            ] {
                let result = try Self.shell(line, cluster)
                #expect(result.code == 1, "\(line)")
                #expect(result.errors.contains("cannot write to standard output"), "\(line)")
            }
            let piped = try Self.shell("exec 3> >(true); wait $!; weed scaffold >&3", cluster)
            #expect(piped.code == 1 && piped.errors.isEmpty)
        }
    }

    @Test func listingsAreJSONOnRequest() async throws {
        try await onThread {
            let cluster = try AdminCluster(servers: 1)
            let fid = try cluster.upload("text")
            for (line, text) in [
                ("--version", Version.text), ("raft list $M", "voter"),
                ("download $M \(fid)", "upload.txt"),
                ("compare v0 v0", "differentFiles"), ("raft status -mdir=~/m", "lastTerm"),
            ] {
                if line.hasPrefix("raft status") {
                    cluster.master.signal(SIGTERM)
                    _ = cluster.master.wait()
                }
                let result = try Self.shell("weed \(line) -o json", cluster)
                #expect(result.code == 0 && result.output.contains(text), "\(line): \(result)")
                _ = try JSONSerialization.jsonObject(with: Data(result.output.utf8))
            }
        }
    }

    @Test(arguments: ["plain", "", "my disk", "it's", "`id` $HOME;*", "'\u{301}", "a\n\\'b", "~"])
    func aShellReadsAQuotedWordBack(word: String) throws {
        let child = try Child(["-c", "printf '<%s>' \(word.shellWord)"], program: "/bin/bash")
        #expect(child.wait() == 0)
        #expect(Array(child.output.utf8) == Array("<\(word)>".utf8))
        #expect(!word.shellWord.contains("\n"))
    }
}
