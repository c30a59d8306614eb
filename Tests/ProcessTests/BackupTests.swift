import Foundation
import TestSupport
import Testing

private let one = "1,01aaaaaaaa"
private let two = "1,02bbbbbbbb"
private let three = "1,03cccccccc"

extension BlackBox {
    @Suite("Command line: backup") struct BackupTests {
        @Test("a run copies what was appended, also after a move, and all again after a vacuum")
        func incremental() throws {
            let setup = try BackupSetup(servers: 2)
            try setup.put(one, String(repeating: "1", count: 100_000))
            #expect(try setup.run("backup").contains("volume 1: full"))
            #expect(try setup.run("backup -volumeId=1").contains("unchanged, 0 bytes"))
            try setup.put(two, "second")
            #expect(try setup.cluster.run("volume move 1").code == 0)
            try setup.delete(one)
            #expect(try setup.run("backup").contains(/incremental, \d+ bytes copied/))
            #expect(setup.dataFiles().count == 1)
            try setup.vacuum()
            #expect(try setup.run("backup -generations=3").contains("volume 1: full"))

            try setup.run("restore \(one)", code: 1)
            try setup.run("restore -generation=1 \(one)", code: 1)
            try setup.run("restore -generation=2 \(one)")
            #expect(try setup.get(one).count == 100_000)
            for _ in 0..<2 { try setup.run("backup") }
            #expect(setup.dataFiles().count == 1, "the directory remembers the number")
        }

        @Test("a killed run leaves the generations alone, and is continued")
        func resume() throws {
            let setup = try BackupSetup()
            try setup.put(one, "first")
            try setup.run("backup -generations=1")
            try setup.put(two, String(repeating: "2", count: 24 << 20))
            let slow = try Child([
                "backup", "-dir=\(setup.directory)", "-master=\(setup.cluster.address)", "-full",
                "-limitMBps=1",
            ])
            try slow.waitUntil("it has saved its progress") { _ in
                Files.exist("\(setup.directory)/generations/volumes/1/incoming/state.json")
            }
            #expect(try setup.run("backup", code: 78).contains("in use by pid \(slow.pid)"))
            slow.signal(SIGKILL)
            _ = slow.wait()
            #expect(try setup.run("restore -list").contains("unfinished"))
            #expect(try setup.run("restore -verify").contains("1 file of generation 1 verified"))
            let output = try setup.run("backup")
            #expect(output.contains("full, resumed") && !output.contains("24.0 MiB"))
            #expect(try setup.run("restore -verify").contains("2 files of generation 2 verified"))
        }

        @Test(
            "an unreachable volume fails the run and keeps its generations; a deleted one ages out")
        func unreachable() throws {
            let setup = try BackupSetup()
            try setup.put(one, "first")
            #expect(try setup.cluster.run("volume grow -collection=gone").code == 0)
            try setup.put("2,04dddddddd", "doomed")
            try setup.run("backup -generations=2")
            #expect(try setup.cluster.run("collection delete -yes gone").code == 0)
            try setup.run("backup")
            #expect(try setup.run("restore -volumeId=2", code: 1).contains("try -generation=1"))
            try setup.run("restore -generation=1 2,04dddddddd")
            #expect(try setup.get("2,04dddddddd") == "doomed")
            #expect(try setup.cluster.run("collection delete -yes gone").code == 0)

            setup.cluster.servers[0].signal(SIGKILL)
            try setup.cluster.waitUntil("it is missed", "cluster status") { $0.code == 1 }
            for _ in 0..<2 {
                #expect(try setup.run("backup", code: 1).contains("volume 1: not backed up"))
            }
            #expect(setup.dataFiles(2).isEmpty && !Files.exist("\(setup.directory)/gone_2.dat"))
            #expect(try setup.run("restore -verify").contains("1 file of generation 2 verified"))

            try setup.cluster.start()
            #expect(try setup.run("restore", code: 1).contains("-replaceLost"))
            try setup.run("restore -replaceLost")
            #expect(try setup.get(one) == "first")
        }

        @Test(
            "a damaged record comes from another replica, else from the backup, else it is named",
            arguments: [(offset: 0, count: 1), (offset: -20, count: 20)])
        func damagedSource(offset: Int, count: Int) throws {
            let setup = try BackupSetup(servers: 2, volume: "-replication=001")
            func damage(_ text: String, on servers: Int...) throws {
                for server in servers {
                    let path = "\(setup.cluster.directory(server))/1.dat"
                    try BackupSetup.damage(path, at: text, offset: offset, count: count)
                }
            }
            try setup.put(one, "old version")
            try setup.put(one, "first file")
            try setup.put(two, "second file")
            try setup.put(three, "old third")
            try damage("first file", on: 0)
            try damage("second file", on: 1)
            try setup.run("backup -generations=1")
            try damage("first file", on: 1)
            try setup.run("backup -full")

            try setup.put(three, "new third")
            try setup.put("1,04dddddddd", "last")
            try damage("new third", on: 0, 1)
            #expect(try setup.run("backup", code: 1).contains("intact: 1,03"))
            try setup.run("restore -verify -generation=2")

            let new = try BackupSetup(volume: nil, directory: setup.directory)
            try new.run("restore -replication=000", code: 1)
            #expect(try [one, two].map(new.get) == ["first file", "second file"])
            #expect(try !["old third", "404"].contains(new.get(three)))
            try new.run("restore -generation=2 -overwrite \(three)")
            #expect(try new.get(three) == "old third")
        }

        @Test("a server can open the directory, and what it does there spoils no generation")
        func served() throws {
            let setup = try BackupSetup()
            try setup.put(one, "first")
            try setup.run("backup")
            for vacuums in [false, true] {
                let reader = try BackupSetup(servers: 0, volume: nil)
                let server = try reader.cluster.start(nil, "-dir=\(setup.directory)")
                try reader.cluster.waitUntil("it is listed", "volume list 1") { $0.code == 0 }
                #expect(try reader.get(one) == "first")
                try reader.delete(one)
                if vacuums { try reader.vacuum() }
                try setup.run("backup", code: 78)
                server.signal(SIGTERM)
                _ = server.wait()
                try FileManager.default.removeItem(atPath: "\(setup.directory)/cluster.json")
                #expect(try setup.run("backup").contains("unchanged"))
                let served = Files.read("\(setup.directory)/1.dat") ?? []
                #expect(
                    Files.read("\(setup.cluster.directory(0))/1.dat")?.starts(with: served) == true)
                try setup.put(two, "second \(vacuums)")
                #expect(try setup.run("backup").contains("incremental"))
            }
            #expect(try setup.run("restore -verify -generation=1").contains("1 file "))
            #expect(try setup.run("restore").contains("2 files verified"))
        }

        @Test("a volume that is forgotten before its TTL ends fails the run")
        func silentLoss() throws {
            let setup = try BackupSetup(volume: "-ttl=1y")
            try setup.put(one, "first")
            try setup.run("backup -generations=1")
            setup.cluster.servers[0].signal(SIGKILL)
            _ = setup.cluster.servers[0].wait()
            try setup.cluster.waitUntil("it is forgotten", "volume forget 1") { $0.code == 0 }
            #expect(try setup.run("backup", code: 1).contains("its generations are kept"))
            #expect(try setup.run("restore -verify").contains("1 file "))
        }

        @Test("a sole replica that was rolled back fails the run, also when it has grown again")
        func rollback() throws {
            let setup = try BackupSetup(servers: 0, volume: nil)
            let disk = setup.cluster.directory(0)
            let image = setup.cluster.directory(1)
            var server = try setup.cluster.start()
            let port = String(try setup.cluster.server(0).drop { $0 != ":" }.dropFirst())
            func whileStopped(_ body: (FileManager) throws -> Void) throws {
                server.signal(SIGTERM)
                _ = server.wait()
                try body(.default)
                server = try setup.cluster.start(0, "-port=\(port)")
                try setup.cluster.waitUntil("it is back", "cluster status") { $0.code == 0 }
            }
            func restoreImage() throws {
                try whileStopped { files in
                    try files.removeItem(atPath: disk)
                    try files.copyItem(atPath: image, toPath: disk)
                }
            }
            try setup.cluster.waitUntil("grown", "volume grow") { $0.code == 0 }
            try setup.put(one, "first")
            try whileStopped { try $0.copyItem(atPath: disk, toPath: image) }
            try setup.put(two, "second")
            try setup.run("backup -generations=1")

            try restoreImage()
            #expect(try setup.run("backup", code: 1).contains("bytes and had"))
            // Its record ends where the lost one did.
            try setup.put(three, "second")
            try setup.put("1,04dddddddd", "fourth")
            #expect(try setup.run("backup", code: 1).contains("no longer has the last record"))
            try setup.run("restore -missing")
            #expect(try setup.get(two) == "second")
            try setup.delete(one)
            try setup.vacuum()
            try setup.run("backup")
            #expect(try setup.run("restore -verify").contains("3 files"))

            try restoreImage()
            #expect(try setup.run("backup", code: 1).contains("before its last vacuum"))
            try setup.run("backup -full")
            #expect(try setup.run("backup").contains("unchanged"))
        }

        @Test("the age of the last complete backup is listed, and written as a metric")
        func age() throws {
            let setup = try BackupSetup()
            let file = setup.cluster.url.appending(path: "backup.prom").path
            func metrics() -> String { String(decoding: Files.read(file) ?? [], as: UTF8.self) }
            try setup.put(one, "first")
            try setup.run("backup -metricsFile=\(file)")
            let complete = try #require(
                metrics().firstMatch(of: /last_complete_timestamp_seconds\{.*\} \d{10}/)
            ).0
            #expect(metrics().contains(/last_run_success\{.*\} 1/))
            #expect(try setup.run("restore -list -o json").contains(/"ageSeconds": \d{1,2},/))
            setup.cluster.servers[0].signal(SIGKILL)
            try setup.run("backup -metricsFile=\(file)", code: 1)
            #expect(metrics().contains(complete) && metrics().contains(/last_run_success\{.*\} 0/))
        }

        @Test("an output path keeps its link and its permissions")
        func outputPaths() throws {
            let setup = try BackupSetup()
            try setup.put(one, "first")
            let link = setup.directory + ".link"
            let target = setup.directory + ".prom"
            try FileManager.default.createSymbolicLink(atPath: link, withDestinationPath: target)
            for _ in 0..<2 { try setup.run("backup -metricsFile=\(link)") }
            #expect(try FileManager.default.destinationOfSymbolicLink(atPath: link) == target)
            #expect(Files.read(target)?.isEmpty == false)
            let archive = setup.directory + ".tar"
            #expect(
                FileManager.default.createFile(
                    atPath: archive, contents: nil, attributes: [.posixPermissions: 0o600]))
            try setup.cluster.succeed("export -o=\(archive)")
            let mode = try FileManager.default.attributesOfItem(atPath: archive)[.posixPermissions]
            #expect(mode as? Int == 0o600 && Files.read(archive)?.isEmpty == false)
        }

        @Test("a run that a signal ends counts as failed")
        func interruptedMetrics() throws {
            let setup = try BackupSetup()
            let file = setup.cluster.url.appending(path: "backup.prom").path
            try setup.run("backup -metricsFile=\(file)")
            try setup.put(one, String(repeating: "1", count: 24 << 20))
            let slow = try Child([
                "backup", "-dir=\(setup.directory)", "-master=\(setup.cluster.address)",
                "-limitMBps=1", "-metricsFile=\(file)",
            ])
            try slow.waitUntil("it is copying") { _ in
                Files.exist("\(setup.directory)/generations/volumes/1/incoming")
            }
            slow.signal(SIGTERM)
            _ = slow.wait()
            let metrics = String(decoding: Files.read(file) ?? [], as: UTF8.self)
            #expect(metrics.contains(/last_run_success\{.*\} 0/), "\(metrics)")
        }

        @Test(
            "an export takes damaged files from another replica, continues, and keeps an earlier archive"
        )
        func export() throws {
            let setup = try BackupSetup(servers: 2, volume: "-replication=001")
            let folder = setup.directory + "/"
            let archive = setup.directory + ".tar"
            try setup.put(one, "first file")
            try setup.put(two, "second file")
            try BackupSetup.damage("\(setup.cluster.directory(0))/1.dat", at: "first file")
            try BackupSetup.damage("\(setup.cluster.directory(1))/1.dat", at: "second file")
            for _ in 0..<2 { #expect(try setup.cluster.run("export -o=\(folder)").code == 0) }
            let files = Files.names(in: folder).compactMap { Files.read(folder + $0) }
            #expect(
                files.map { String(decoding: $0, as: UTF8.self) } == ["first file", "second file"])

            #expect(try setup.cluster.run("export -o=\(archive)").code == 0)
            let whole = Files.read(archive)
            #expect(try setup.cluster.run("export -collection=nothing -o=\(archive)").code == 1)
            for server in setup.cluster.servers { server.signal(SIGKILL) }
            #expect(try setup.cluster.run("export -o=\(archive)").code == 1)
            #expect(Files.read(archive) == whole)
        }

        @Test("wrong flags and foreign directories are refused")
        func refusals() throws {
            let setup = try BackupSetup()
            for flag in [
                "-generations=0", "-volumeId=0", "-ttl=x", "-replication=abc", "-limitMBps=-1",
            ] {
                try setup.run("backup \(flag)", code: 2)
            }
            #expect(try setup.run("backup -volumeId=7", code: 1).contains("has no volume 7"))
            #expect(try setup.run("restore -list", code: 1).contains("has no backups"))
            let data = try setup.cluster.run("backup -dir=\(setup.cluster.directory(0))")
            #expect(data.code == 78 && data.errors.contains("did not put there"))
            try setup.run("backup -ttl=3d -replication=010")
            #expect(Files.read("\(setup.directory)/1.dat") == [3, 10, 3, 3, 0, 0, 0, 0])
            let typo = try setup.cluster.run(
                "restore -list -dir=\(setup.directory) -collection=typo")
            #expect(typo.code == 0 && typo.errors.contains("known collections: \""))
            let other = try BackupSetup(directory: setup.directory)
            #expect(try other.run("backup", code: 78).contains("has backups of cluster"))
        }
    }
}
