import Foundation
import Platform
import TestSupport
import Testing

private let one = "1,01aaaaaaaa"
private let two = "1,02bbbbbbbb"
private let three = "1,03cccccccc"

extension BlackBox {
    @Suite("Command line: restore") struct RestoreTests {
        @Test(
            "an empty cluster gets the volumes with their replication, and issues none of the old ids"
        )
        func emptyCluster() throws {
            let old = try BackupSetup(
                servers: 2, volume: "-replication=001 -collection=pics -ttl=3d")
            try old.put(one, "first")
            try old.put(two, "")
            try old.put("1,700000000000eeeeeeee", "far ahead")
            try old.delete("1,700000000000eeeeeeee")
            #expect(try old.cluster.run("volume grow").code == 0)
            try old.run("backup -collection=pics")

            let new = try BackupSetup(volume: nil, directory: old.directory)
            #expect(try new.run("restore", code: 1).contains("no place for replication 001"))
            try new.cluster.start()
            try new.run("restore -disk=ssd", code: 1)
            #expect(try new.run("restore").contains("created, 2 files verified on 2 replicas"))
            #expect(try [one, two, "1,700000000000eeeeeeee"].map(new.get) == ["first", "", "404"])
            #expect(try new.master("/vol/replicas").text.contains(#""ttl":"3d""#))
            try new.put(three, "new")
            let fid = try #require(
                try new.master("/dir/assign").text.firstMatch(of: /"(\d+),(\w+)\w{8}"/))
            #expect((Int(fid.1) ?? 0) > 2 && (UInt64(fid.2, radix: 16) ?? 0) > 0x7000_0000_0000)
            #expect(try new.run("restore").contains("2 files verified"))
            #expect(try new.master("/vol/ids?maxVolumeId=4294967295", "POST").status == 400)
        }

        @Test("newer data is changed only as far as the flags say, and on every replica")
        func runningCluster() throws {
            let setup = try BackupSetup(servers: 2, volume: "-replication=001")
            let large = String(repeating: "5", count: 5 << 20)
            let pair = [("Seaweed-Owner", "me")]
            #expect(
                try setup.request("PUT", one + "?ts=1700000000", large, headers: pair).status == 201
            )
            let headers = try setup.request("GET", one).headers.filter {
                $0.name != "Date" && !$0.name.lowercased().contains("request-id")
            }
            #expect(headers.contains { $0.value == "me" })
            try setup.put(two, "second")
            try setup.run("backup")
            try setup.delete(one)
            try setup.put(two, "newer")
            try setup.put(three, "later")

            let report = try setup.run("restore", code: 1)
            #expect(report.contains("1 deleted since the backup and left so (\(one))"))
            #expect(report.contains("1 changed since the backup and left so (\(two))"))
            #expect(!report.contains("-missing") && !report.contains("-overwrite"))
            #expect(try setup.run("restore \(two)", code: 1).contains("-overwrite \(two) "))
            try setup.run("restore -damaged -lost")
            try setup.run("restore -damaged \(one)", code: 1)
            try setup.run("restore 1,01ffffffff", code: 1)
            #expect(try [one, two].map(setup.get) == ["404", "newer"])
            try setup.run("restore -missing", code: 1)
            #expect(try setup.get(two) == "newer")
            try setup.run("restore -overwrite")
            #expect(try [two, three].map(setup.get) == ["second", "later"])
            for port in try setup.ports(one) {
                let file = try HTTPClient(port: port).get("/\(one)")
                #expect(file.body.elementsEqual(large.utf8))
                #expect(headers.allSatisfy { file[$0.name] == $0.value })
                #expect(file["Last-Modified"] == "Tue, 14 Nov 2023 22:13:20 GMT")
            }
        }

        @Test("a directory that is given as an argument leads to -dir")
        func directoryArgument() throws {
            let cluster = try AdminCluster(servers: 0)
            for line in ["backup /srv/b", "backup b", "restore b", "backup forget ./b"] {
                let result = try cluster.run(line)
                #expect(result.code == 2 && result.errors.contains(/(with|write) -dir/), "\(line)")
            }
        }

        @Test("a chunked file comes back with its chunks")
        func chunked() throws {
            let setup = try BackupSetup(volume: "-count=3")
            let text = (0..<400_000).map { "\($0)," }.joined()
            let fid = try setup.cluster.upload(text, "-maxMB=1")
            try setup.run("backup")
            try setup.delete(fid)
            try setup.vacuum()
            try setup.run("restore \(fid)")
            #expect(try setup.request("GET", fid).body.elementsEqual(text.utf8))
            #expect(try setup.run("restore \(fid)").contains("is there already"))
        }

        @Test("damage in the backup is reported, and the rest is restored")
        func damagedBackup() throws {
            let setup = try BackupSetup()
            try setup.put(one, "old version")
            try setup.put(one, "first")
            try setup.put(two, "second")
            try setup.run("backup")
            try BackupSetup.damage(setup.dataFiles()[0], at: "first")
            #expect(try setup.run("restore -verify", code: 1).contains("damaged files: \(one)"))
            let new = try BackupSetup(volume: nil, directory: setup.directory)
            try new.run("restore", code: 1)
            #expect(try [one, two].map(new.get) == ["500", "second"])

            try BackupSetup.damage("\(setup.directory)/generations/volumes/1/1.json", at: "length")
            #expect(try setup.run("restore -verify", code: 1).contains("1.json is damaged"))
            #expect(try setup.run("backup").contains("volume 1: full"))
            try setup.run("restore -verify")
        }

        @Test("a version that damage in the backup has uncovered replaces nothing")
        func uncoveredVersion() throws {
            let setup = try BackupSetup()
            try setup.put(one, "old version")
            try setup.put(one, "new version")
            try setup.put(two, "second")
            try setup.run("backup")
            try BackupSetup.damage(setup.dataFiles()[0], at: "new version", offset: -20, count: 20)
            try setup.run("restore -overwrite", code: 1)
            try setup.run("restore -overwrite \(one)", code: 1)
            #expect(try setup.get(one) == "new version")
        }

        /// Changes the server in a record of the fixture, and updates the record's checksum.
        private func replaceSource(in path: String, with server: String) throws {
            let text = try String(contentsOfFile: path, encoding: .utf8)
            let record = text.components(separatedBy: #""record":"#)[1].dropLast(2)
                .replacing("127.0.0.1:8080", with: server)
            let bytes = Array(record.utf8)
            let checksum = String(unsafe CRC32C.checksum(bytes.span.bytes), radix: 16)
            let digits = ("0000000" + checksum).suffix(8)
            try #"{"format":1,"crc32c":"\#(digits)","record":\#(record)}\#n"#
                .write(toFile: path, atomically: true, encoding: .utf8)
        }

        @Test("a directory of 0.2 restores in every generation, and the next run continues it")
        func releasedDirectory() throws {
            let setup = try BackupSetup(servers: 0, volume: nil)
            let archive = Repository.fixtures + "/backup/release-0.2.tar.gz"
            let root = setup.cluster.url.path
            try #require(try Child(["-xzf", archive, "-C", root], program: "/bin/tar").wait() == 0)
            try setup.cluster.start(nil, "-dir=\(root)/volumes")
            try setup.cluster.waitUntil("they are listed", "volume list 1-2") {
                $0.output.contains("pics")
            }
            // The backup of a vacuumed volume continues only from the same address.
            try replaceSource(
                in: "\(setup.directory)/generations/volumes/1/3.json", with: setup.cluster.server(0)
            )
            #expect(try setup.run("backup").contains("volume 1: unchanged"))

            let last = ["404", "changed", "third"]
            let files = [["first", "second", "404"], ["first", "changed", "404"], last, last]
            for (number, wanted) in zip(1..., files) {
                let new = try BackupSetup(volume: nil, directory: setup.directory)
                try new.run("restore -generation=\(number)" + (number == 1 ? " -volumeId=1" : ""))
                #expect(try [one, two, three].map(new.get) == wanted)
                guard number > 1 else { continue }
                #expect(try new.request("GET", "2,04dddddddd")["Owner"] == "me")
                #expect(try !new.master("/vol/replicas").text.contains(#""ttl":"1m""#))
            }
        }

        @Test("a file whose name or pairs have changed is not the same")
        func metadata() throws {
            let setup = try BackupSetup()
            func put(owner: String) throws {
                let response = try setup.request(
                    "PUT", one + "?ts=1700000000", "same", headers: [("Seaweed-Owner", owner)])
                try #require(response.status == 201)
            }
            try put(owner: "me")
            try setup.run("backup -ttl=1m")
            try put(owner: "us")
            #expect(try setup.run("restore", code: 1).contains("1 changed since the backup"))
            try setup.run("restore -overwrite")
            #expect(try setup.request("GET", one)["Owner"] == "me")
            let new = try BackupSetup(volume: nil, directory: setup.directory)
            try new.run("restore")
            #expect(try new.master("/vol/replicas").text.contains(#""ttl":"""#))
            // The original still runs, so this cluster does not take over its directory.
            #expect(try new.run("backup", code: 78).contains("-rebind"))
        }

        @Test("a backup of format 1 is restored")
        func fixture() throws {
            let setup = try BackupSetup(volume: nil)
            let archive = Repository.fixtures + "/backup/format-1.tar.gz"
            let tar = try Child(
                ["-xzf", archive, "-C", setup.cluster.url.path], program: "/bin/tar")
            try #require(tar.wait() == 0)
            try setup.run("restore")
            #expect(try [one, two, three].map(setup.get) == ["404", "changed", "third"])
            #expect(try setup.ports("2,04dddddddd").isEmpty)
            try setup.run("restore -generation=1 -overwrite")
            #expect(
                try [one, two, "2,04dddddddd"].map(setup.get) == ["first", "second", "picture"])
        }
    }
}
