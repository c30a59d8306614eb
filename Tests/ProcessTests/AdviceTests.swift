import Foundation
import Testing

@testable import Program

extension BlackBox {
    /// Each command is taken from the message that recommends it, and must end the problem.
    @Suite("Command line: recommended commands") struct AdviceTests {
        @Test("a lost volume is a fault until it is forgotten, and then its server can be")
        func lost() throws {
            let cluster = try AdminCluster(servers: 1)
            let (_, id) = try cluster.firstFile("000")
            let gone = try cluster.server(0)
            try cluster.start()
            #expect(try cluster.run("volume forget \(id)").errors.contains("is not lost"))
            cluster.kill(0)
            let forget = try cluster.advice("volume forget")
            #expect(try cluster.run("cluster status").code == 1)
            #expect(
                try cluster.run("volume verify -all").output.contains("volume \(id) is unavailable")
            )
            #expect(try cluster.succeed("volume list -state=missing").contains("were on \(gone)"))
            #expect(try cluster.run("volume forget -node=\(gone)").code == 1)
            try cluster.succeed(forget)
            #expect(try cluster.succeed("cluster status").contains("DISCONNECTED"))
            try cluster.succeed(try cluster.advice("cluster forget"))
            #expect(try !cluster.succeed("cluster status").contains(gone))
        }

        @Test(
            "a replaced disk is repaired on request, and its running server is not to be restarted")
        func replacedDisk() throws {
            // The leader soon refills a replaced disk by itself, which would leave nothing to request.
            let cluster = try AdminCluster(servers: 2, master: "-repairAfterSeconds=0")
            let (fid, id) = try cluster.firstFile("001")
            let node = try cluster.server(1)
            cluster.kill(1)
            try cluster.waitUntil("missed", "cluster status") {
                $0.output.contains("Restart \(node)")
            }
            for line in ["volume verify -all", "volume mark -writable \(id)"] {
                let partial = try cluster.run(line)
                #expect(partial.code == 1, "\(line) ignores the missing replica: \(partial)")
            }
            #expect(try cluster.run("volume repair -all").errors.contains("no eligible server"))
            try FileManager.default.removeItem(atPath: cluster.directory(1))
            try FileManager.default.createDirectory(
                atPath: cluster.directory(1), withIntermediateDirectories: true)
            try cluster.start(1, "-port=\(node.split(separator: ":")[1])")
            try cluster.waitUntil("back", "cluster status") {
                $0.output.contains("is running without")
            }
            #expect(try !cluster.run("cluster status").output.lowercased().contains("restart"))
            try cluster.succeed(try cluster.advice("volume repair"))
            try cluster.awaitHealth()
            #expect(try cluster.succeed("volume jobs").contains("repair"))
            #expect(try cluster.get("\(fid)?proxied=true", on: 2) == "unmistakable")
        }

        @Test("replicas that differ are shown, then merged")
        func diverged() throws {
            let cluster = try AdminCluster(servers: 2)
            let (fid, id) = try cluster.firstFile("001")
            try cluster.put("only here", "\(fid)_1?type=replicate", on: 1)
            let all = try cluster.advice("volume merge")
            let one = try cluster.advice("volume merge") { cluster.master.errors }
            #expect(
                try cluster.advice("volume merge") { try cluster.run("volume verify \(id)").output }
                    == one)
            for line in [all, one] {
                let shown = try cluster.run(line)
                #expect(
                    shown.code == 1 && shown.output.contains("is not on 127.0.0.1:"),
                    "\(shown)")
            }
            #expect(try cluster.succeed(all + " -yes").hasSuffix("volume \(id): merged\n"))
            try cluster.awaitHealth()
            #expect(try cluster.get("\(fid)_1?proxied=true", on: 0) == "only here")
        }

        /// Starts a second server with a copy of the first one's volume, and perhaps a file that only it has.
        private func unlisted(hasOwnFile: Bool) throws -> (AdminCluster, fid: String, id: String) {
            let cluster = try AdminCluster(servers: 1)
            let (fid, id) = try cluster.firstFile("000")
            if hasOwnFile { try cluster.put("only there", "\(fid)_1", on: 0) }
            try cluster.plant("\(cluster.directory(0))/\(id).dat", as: id, on: 1)
            if hasOwnFile {
                _ = try Child.curl(["-XDELETE", "http://\(try cluster.server(0))/\(fid)_1"])
                try cluster.succeed("volume vacuum -garbage=0 \(id)")
            }
            try cluster.start()
            return (cluster, fid, id)
        }

        @Test(
            "an unlisted replica without files of its own is no fault, and can be deleted",
            arguments: [true, false])
        func redundant(isFromLog: Bool) throws {
            let (cluster, _, id) = try unlisted(hasOwnFile: false)
            let logged = try cluster.advice("volume delete") { cluster.master.errors }
            try cluster.awaitHealth()
            try cluster.succeed(isFromLog ? logged : try cluster.advice("volume delete"))
            #expect(!FileManager.default.fileExists(atPath: "\(cluster.directory(1))/\(id).dat"))
        }

        @Test(
            "an unlisted replica with a file of its own is merged or discarded",
            arguments: [true, false])
        func unique(isKept: Bool) throws {
            let (cluster, fid, id) = try unlisted(hasOwnFile: true)
            let merge = try cluster.advice("volume merge -node")
            #expect(try cluster.advice("volume merge -node") { cluster.master.errors } == merge)
            let refused = try cluster.run("volume delete -node=\(try cluster.server(1)) \(id)")
            #expect(refused.code == 1 && refused.errors.contains("-yes"), "\(refused)")
            if isKept {
                try cluster.succeed(merge + " -yes")
                #expect(try cluster.get("\(fid)_1", on: 0) == "only there")
            } else {
                #expect(
                    try cluster.succeed(try cluster.advice("volume delete")).contains(
                        "although 1 of the files"))
            }
            try cluster.awaitHealth()
        }

        @Test("a stale replica is accepted when no current one is left")
        func stale() throws {
            let (cluster, fid, id) = try unlisted(hasOwnFile: false)
            cluster.kill(0)
            let accept = try cluster.advice("volume accept")
            #expect(try cluster.run("volume forget \(id)").errors.contains("weed \(accept)"))
            try cluster.succeed(accept)
            try cluster.waitUntil("accepted", "volume verify \(fid.prefix { $0 != "," })") {
                $0.code == 0
            }
            #expect(try cluster.get(fid, on: 1) == "unmistakable")
        }

        @Test("a restarted replica goes on without the one that is missing")
        func unconfirmed() throws {
            let cluster = try AdminCluster(servers: 2)
            let (fid, _) = try cluster.firstFile("001")
            cluster.kill(0)
            cluster.kill(1)
            try cluster.start(0)
            try cluster.start(5)
            try cluster.succeed(try cluster.advice("volume accept"))
            try cluster.succeed("volume repair -all")
            try cluster.awaitHealth()
            #expect(try cluster.get("\(fid)?proxied=true", on: 3) == "unmistakable")
        }

        @Test("a read-only mark is no fault; a drain without a target is, until it is cancelled")
        func markAndDrain() throws {
            let cluster = try AdminCluster(servers: 1)
            let (_, id) = try cluster.firstFile("000")
            try cluster.succeed("volume mark -readonly \(id)")
            let clear = try cluster.advice("volume mark")
            try cluster.succeed("cluster status")
            try cluster.succeed(clear)
            let drained = try cluster.run("drain -patience=1 \(try cluster.server(0))")
            #expect(
                drained.code == 1 && drained.errors.contains("no eligible server"), "\(drained)")
            #expect(try cluster.run("cluster status").code == 1)
            try cluster.succeed(try cluster.advice("drain -stop"))
            try cluster.awaitHealth()
        }

        @Test("a replication that no server can meet is an error, and is set all the same")
        func impossible() throws {
            let cluster = try AdminCluster(servers: 1)
            let (_, id) = try cluster.firstFile("000")
            let raised = try cluster.run("volume replication 001 \(id)")
            #expect(raised.code == 1 && raised.errors.contains("no eligible server"), "\(raised)")
            try cluster.start()
            try cluster.awaitHealth()
            #expect(try cluster.succeed("volume verify \(id)").hasPrefix("2 files in 2 replicas"))
        }

        @Test("the page advises a second copy only where it fits, and all volumes can get one")
        func secondCopy() throws {
            let cluster = try AdminCluster(servers: 1)
            let (_, id) = try cluster.firstFile("000")
            try cluster.succeed("volume grow -count=1 -collection=pics")
            let page =
                "http://\(cluster.address.prefix(upTo: try #require(cluster.address.lastIndex(of: "."))))/"
            func waitForPage(_ text: String) throws {
                try cluster.waitUntil(text, "cluster status") { _ in
                    (try? Child.curl([page]))?.contains(text) == true
                }
            }
            try waitForPage("add a volume server for a second copy")
            try cluster.start()
            try waitForPage("replication=001")
            let raised = try cluster.succeed("volume replication 001 -all")
            #expect(raised.matches(of: /replication 001, added on/).count == 2)
            #expect(try cluster.succeed("volume verify \(id)").hasPrefix("2 files in 2 replicas"))
        }

        @Test("damage is in the status of master and server, whose commands find it")
        func damage() throws {
            let cluster = try AdminCluster(servers: 1)
            let (fid, id) = try cluster.firstFile("000")
            try cluster.damage("unmistakable", in: id, on: 0)
            #expect(try cluster.run("volume verify \(id)").code == 1)
            let own = try cluster.advice("volume verify") { try cluster.page(of: 0) }
            for line in [try cluster.advice("volume verify"), own] {
                #expect(try cluster.run(line).output.contains(fid))
            }
        }
    }
}
