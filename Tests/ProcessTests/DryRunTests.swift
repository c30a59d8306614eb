import Flags
import Foundation
import Testing

@testable import Program

/// Runs every command that changes data with `-dryRun`, where the real run would change something.
@Suite final class DryRunTests {
    /// The servers, and the commands that only read; every other command must be previewed below.
    private static let exempt: Set = [
        "server", "master", "volume", "version", "compare", "cluster status", "collection list",
        "collection rules", "cat", "stat",
        "volume list", "volume files", "volume verify", "raft list", "raft status", "raft log",
        "backup list",
        "backup verify", "index stats", "index list", "index get", "index verify", "config service",
        "config server", "config master", "config volume", "completion bash", "completion zsh",
        "completion fish", "mirror run", "mirror status", "tier list", "s3", "config s3",
        "bucket history",
        "bucket list", "bucket info", "key list",
    ]

    private let cluster: AdminCluster
    private var previewed: Set<String> = []
    private var root: String { cluster.url.path }

    init() throws { cluster = try AdminCluster(servers: 2) }

    private static func names(below command: Command, _ prefix: String = "") -> [String] {
        command.commands.filter { $0.original == nil }.flatMap {
            ($0.isGroup ? [] : [prefix + $0.name]) + names(below: $0, "\(prefix)\($0.name) ")
        }
    }

    @discardableResult
    private func run(_ line: String, code: Int32 = 0) throws -> String {
        let child = try Child(
            line.split(separator: " ").map(String.init),
            environment: ["WEED_MASTER": cluster.address])
        #expect(child.wait() == code, "\(line): \(child.errors)")
        return child.output + child.errors
    }

    private func preview(_ command: String, _ arguments: String, says text: String, code: Int32 = 0)
        throws
    {
        previewed.insert(command)
        let output = try run("\(command) -dryRun \(arguments)", code: code)
        #expect(output.contains(text), "\(command) \(arguments)")
    }

    /// The files, and the leader's state; a running server changes its indexes and logs by itself.
    private func state(isRunning: Bool) throws -> [String: String] {
        var state: [String: String] = [:]
        for name in try FileManager.default.subpathsOfDirectory(atPath: root) {
            let isServers = ["m/", "v0/", "v1/"].contains(where: name.hasPrefix)
            if isRunning, isServers, ![".dat", ".vif"].contains(where: name.hasSuffix) { continue }
            if name.hasSuffix("lock") { continue }
            let attributes = try FileManager.default.attributesOfItem(atPath: "\(root)/\(name)")
            let isFile = attributes[.type] as? FileAttributeType == .typeRegular
            let time = (attributes[.modificationDate] as? Date)?.timeIntervalSince1970 ?? 0
            state[name] = isFile ? "\(attributes[.size] ?? 0) \(time)" : ""
        }
        guard isRunning else { return state }
        let master = try #require(cluster.master.address("master"))
        state["leader"] = try Child.curl([
            "\(master)/vol/ids", "\(master)/vol/replication", "\(master)/vol/drains",
            "\(master)/col/rules",
        ])
        state["catalog"] = try Child.curl([1, 2].map { "\(master)/vol/replicas?volumeId=\($0)" })
            .matches(of: /"(?:volume|replication|role|node)":[^,]*/).map { $0.output }.joined()
        return state
    }

    private func expectNoChange(isRunning: Bool = true, _ body: () throws -> Void) throws {
        let before = try state(isRunning: isRunning)
        try body()
        let after = try state(isRunning: isRunning)
        #expect(Set(before.keys).union(after.keys).filter { before[$0] != after[$0] } == [])
    }

    @Test func `no dry run changes anything`() throws {
        let first = try cluster.server(0)
        let second = try cluster.server(1)
        try run("volume grow -collection=a -replication=001")
        try run("volume grow -collection=b -node=\(second)")
        try run("volume grow -collection=c")
        let kept = try cluster.upload("kept", "-collection=a -replication=001")
        let deleted = try cluster.upload("deleted", "-collection=a -replication=001")
        let lost = try cluster.upload("lost", "-collection=c")
        try run("backup -dir=\(root)/backup")
        for name in ["a", "b"] { try run("key create \(name) -admin -config=\(root)/s3.json") }
        try run("key disable b -master=none -config=\(root)/s3.json")
        try run("delete \(deleted)")
        try run("collection delete -yes c")
        try expectNoChange {
            try previewFiles(kept: kept, deleted: deleted, lost: lost)
            try previewAdministration(first, second)
            try previewObstacles(second, fid: kept)
            // Tests/System/sites/mirror.py has the dry runs that need two sites.
            let peer = "-peer=\(cluster.address)"
            try preview("mirror follow", peer, says: "the same cluster", code: 1)
            try preview("mirror promote", "-force", says: "not part of a mirror", code: 1)
            try preview(
                "mirror resolve", "\(peer) -keep -dir=\(root)/kept", says: "not part of a mirror",
                code: 1)
            try preview("mirror refill", peer, says: "not part of a mirror", code: 1)
            try preview("mirror detach", "", says: "nothing would be changed")
        }
        try run("volume mark -readonly 1")
        try cluster.waitUntil("the leader knows the mark", "volume list 1") {
            $0.output.contains("read-only")
        }
        try preview("delete", kept, says: "rejects deletes", code: 1)
        try run("volume mark -writable 1")
        cluster.servers[1].signal(SIGTERM)
        _ = cluster.servers[1].wait()
        try cluster.waitUntil("a server is gone", "volume list 2") {
            $0.output.contains("unavailable")
        }
        try expectNoChange {
            for (command, reason) in [
                ("volume repair", "no eligible server"), ("volume move", "repaired first"),
            ] {
                try preview(command, "1", says: reason, code: 1)
                #expect(try run("\(command) 1", code: 1).contains(reason))
            }
            try preview("drain", first, says: "repaired first", code: 1)
            try preview("volume accept", "1", says: "without \(second)")
            try preview("volume forget", "2", says: "would be forgotten")
            try preview("cluster forget", second, says: "still a member", code: 1)
            try preview("backup", "-dir=\(root)/backup 2", says: "no connected server", code: 1)
        }
        for process in [cluster.servers[0], cluster.master] {
            process.signal(SIGTERM)
            _ = process.wait()
        }
        try expectNoChange(isRunning: false, previewOffline)
        #expect(Set(Self.names(below: Weed.command)).symmetricDifference(Self.exempt) == previewed)
    }

    /// Runs a command's dry run and then the command, and expects the same exit code from both.
    @discardableResult
    private func runBoth(_ command: String, _ arguments: String, code: Int32) throws -> (
        preview: String, real: String
    ) {
        (
            try run("\(command) -dryRun \(arguments)", code: code),
            try run("\(command) \(arguments)", code: code)
        )
    }

    @Test func `a dry run and the real run choose the same volumes`() throws {
        let first = try cluster.server(0)
        let second = try cluster.server(1)
        try run("volume grow -collection=a -node=\(first)")
        try run("volume grow -collection=b -replication=001")

        // Volume 1 is not on that server, which must not keep the command from volume 2.
        let mark = try runBoth("volume mark", "-readonly -node=\(second) 1-2", code: 1)
        #expect(mark.preview.contains("volume 2: would be marked read-only on \(second)"))
        #expect(mark.real.contains("volume 2 on \(second): read-only"), "\(mark)")
        try run("volume mark -writable 2")

        // There is no volume 9, which must not hide that the other replica is deleted.
        let replica = try runBoth("volume delete", "-yes -node=\(second) 2 9", code: 1)
        #expect(replica.preview.contains("volume 2: would be deleted on \(second)"), "\(replica)")
        #expect(replica.real.contains("volume 2 on \(second): deleted"), "\(replica)")
    }

    @Test func `a dry run fails if the real run needs the HTTP API that the leader lacks`() throws {
        let closed = try AdminCluster(servers: 2, master: "-disableHttp")
        #expect(try closed.run("volume grow").code == 0)
        for command in ["delete -yes", "replication 001", "move", "move -disk=ssd"] {
            for flag in ["-dryRun", ""] {
                let result = try closed.run("volume \(command) \(flag) 1")
                #expect(result.code == 1 && result.errors.contains("-disableHttp"), "\(result)")
            }
        }
    }

    private func previewFiles(kept: String, deleted: String, lost: String) throws {
        let backup = "-dir=\(root)/backup"
        try preview("upload", "\(root)/upload.txt", says: "would be uploaded")
        try preview("upload", "-replication=100 \(root)/upload.txt", says: "data center", code: 1)
        try preview("download", "-dir=\(root) \(kept)", says: "would replace \(root)/upload.txt")
        try preview("delete", kept, says: #""action":"would be deleted (4 bytes)""#)
        try preview("delete", deleted, says: "no such file", code: 1)
        try preview("undelete", deleted, says: #""status":"deleted""#)
        try preview("benchmark", "-n=5 -list=\(root)/ids", says: "would get 5 files")
        try preview("backup", "-dir=\(root)/new -metricsFile=\(root)/prom", says: "in generation 1")
        try preview("backup", "\(backup) -generations=1 1-2", says: "generations to prune: 1")
        try preview("backup forget", backup, says: "would be forgotten")
        try preview("backup forget", "-dir=/none", says: "no such backup", code: 1)
        try preview("restore", "\(backup) -missing", says: "1 would be restored")
        try preview("restore", "\(backup) -collection=c", says: "would be created with 1 file")
        try preview("restore", "\(backup) \(deleted) \(lost)", says: "\(lost) would be restored")
    }

    private func previewAdministration(_ first: String, _ second: String) throws {
        try preview("collection delete", "-yes a", says: "volume 1: would be deleted")
        try preview("collection set", "-quota=1B a", says: "new files are refused")
        try preview("volume delete", "-yes -collection=b 2", says: "volume 2: would be deleted")
        try preview("volume delete", "-node=\(first) 1", says: "kept on \(second)")
        try preview("volume delete", "-node=\(second) 2", says: "last replica", code: 1)
        try preview("volume mark", "-readonly 1-2", says: "would be marked read-only")
        try preview("volume replication", "000 1", says: "1 replica to delete")
        try preview("volume replication", "-collection=b 001 2", says: "1 replica to create")
        try preview("volume replication", "-collection=b 000 1", says: "no volume 1", code: 1)
        try preview("volume grow", "-count=2", says: "would get 2 new volumes")
        try preview("volume vacuum", "-garbageThreshold=0", says: "would be vacuumed")
        try preview("volume move", "-to=\(first) 2", says: "from \(second) to \(first)")
        try preview("volume encode", "1", says: "10+4", code: 1)
        // Tests/System/sites/tier.py has the dry runs that need a store.
        try preview("volume tier", "1", says: "has no object store", code: 1)
        try preview("tier prune", "", says: "no object store", code: 78)
        // Tests/System/s3/s3.py has the dry runs that need a bucket.
        for command in ["sweep", "check", "delete"] {
            try preview("bucket \(command)", "pics", says: "no bucket pics", code: 1)
        }
        try preview("bucket undelete", "-within=1h pics", says: "no bucket pics", code: 1)
        try preview("bucket rewind", "-within=1h pics", says: "no bucket pics", code: 1)
        try preview("bucket create", "pics", says: "would be created")
        try preview("bucket create", "-quota=1GB -public pics", says: "would get -quota=1GB")
        try preview("bucket set", "-quota=1GB pics", says: "no bucket pics", code: 1)
        let keys = "-config=\(root)/s3.json"
        try preview("key create", "\(keys) -bucket=pics c", says: "Write:pics")
        try preview("key rotate", "\(keys) a", says: "would be replaced")
        try preview("key delete", "\(keys) a", says: "would be deleted")
        try preview("key disable", "\(keys) a", says: "would be disabled")
        try preview("key enable", "\(keys) b", says: "would be enabled")
        // Tests/System/s3/s3_disks.py has the dry run that needs a dead disk.
        try preview("volume degrade", "", says: "only for a server with -eachDisk", code: 1)
        try preview("volume decode", "1", says: "nothing would be changed")
        try preview("volume merge", "-yes 1", says: "no file would change")
        try preview("cluster replication", "001", says: "would be 001")
        try preview("cluster balance", "-now", says: "\(first): holds")
        try preview(
            "drain", "\(second):\(cluster.directory(1))", says: "volume 2: would be moved", code: 1)
        try preview("jobs", "-stop=9999", says: "job 9999", code: 1)
        try preview("raft add", first, says: "no master responds", code: 1)
        let master = try #require(cluster.master.address("master")).replacing("http://", with: "")
        try preview("raft remove", master, says: "last voter", code: 1)
        try preview("raft transfer", "", says: "another voter", code: 1)
        try preview(
            "compact", "-dir=\(cluster.directory(0)) -force 1", says: "would keep", code: 78)
    }

    private func previewObstacles(_ server: String, fid: String) throws {
        try preview("volume replication", "200 2", says: "only 1 of 3 replicas", code: 1)
        try preview("drain", "\(server):/nope", says: "has no directory", code: 1)
        try preview("drain", server, says: "volume 1: no eligible server", code: 1)
        try preview("volume move", "-from=\(server) 1", says: "no eligible server", code: 1)
        let source = "-dir=\(cluster.directory(0))"
        let blocked = "\(root)/upload.txt/a/"
        let outputs = [
            ("export", "\(source) -force -o=\(root)/none/a.tar"),
            ("export", "\(source) -o=\(blocked)"),
            ("index export", "\(source) -o=\(root)/none/a.idx 1"), ("backup", "-dir=\(blocked)"),
            ("download", "-dir=\(blocked) \(fid)"), ("certs", "-dir=\(blocked) a.test"),
            ("scaffold", "-output=\(blocked)"),
        ]
        for (command, arguments) in outputs {
            try preview(command, arguments, says: "cannot write to", code: 1)
        }
    }

    private func previewOffline() throws {
        let data = "-dir=\(cluster.directory(1))"
        let master = "-mdir=\(root)/m"
        try preview("compact", "\(data) 1-2", says: "volume 2: would be skipped: it has no garbage")
        try preview("compact", "\(data) -force 1-2", says: "volume 2: would keep 0 files")
        try preview("fix", data, says: "the index of 1 file would be rebuilt")
        try preview("index export", "\(data) -offsetBytes=4", says: "a_1.idx: would be")
        try preview("index export", "\(data) -collection=b", says: "b_2.idx: would be")
        try preview("index export", "\(data) -collection=x", says: "has no volume", code: 1)
        try preview("export", "\(data) -o=\(root)/files/", says: "may be out of date", code: 1)
        try preview("export", "\(data) -force -o=\(root)/files/", says: "would be exported")
        try preview("certs", "-dir=\(root)/certs a.test", says: "a.test: would be created")
        try preview("scaffold", "-output=\(root)/etc", says: "weed.toml: would be created")
        let node = try #require(
            run("raft status \(master)").firstMatch(of: /node:? +([0-9a-f]{16})/)
        ).1
        try preview("raft readdress", "\(master) -node=\(node) -to=a.test:1", says: "at a.test:1")
        try preview("raft reset", master, says: "would be moved aside")
        try preview("raft recover", "\(master) -keep=\(node)", says: "would be kept")
        let source = "-from=\(cluster.directory(0))/cluster.json -address=\(cluster.address)"
        try preview("raft adopt", "-mdir=\(root)/adopted \(source)", says: "would be created")
    }
}
