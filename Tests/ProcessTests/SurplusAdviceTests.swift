import Foundation
import Model
import PeerCalls
import Sockets
import TestSupport
import Testing

extension BlackBox {
    /// Like ``AdviceTests``, for replicas that are one too many or have to go.
    @Suite("Command line: recommended commands for unwanted replicas") struct SurplusAdviceTests {
        @Test("the surplus of an over-replicated volume is deleted")
        func overReplicated() async throws {
            let cluster = try AdminCluster(servers: 1)
            let (fid, id) = try cluster.firstFile("000")
            try cluster.start()
            // SeaweedFS's `volume.copy` makes this call, which adds a member.
            let addresses = try (0..<2).map { try cluster.rpcAddress($0) }
            let channels = PeerChannels(loops: .shared)
            try await RemoteVolumeServer(addresses[1], channels: channels).copyVolume(
                try #require(VolumeID(id)), from: addresses[0], diskType: "", isJoining: false
            ) { _ in }
            await channels.close()
            try cluster.succeed(try cluster.advice("volume replication"))
            try cluster.awaitHealth()
            #expect(try cluster.succeed("volume verify \(id)").hasPrefix("1 file in 1 replica"))
            #expect(try cluster.get(fid, on: 1) == "unmistakable")
        }

        @Test("a replica of a deleted volume is brought back or deleted", arguments: [true, false])
        func orphan(isKept: Bool) throws {
            let cluster = try AdminCluster(servers: 1)
            let (fid, id) = try cluster.firstFile("000")
            try cluster.plant("\(cluster.directory(0))/\(id).dat", as: id, on: 1)
            try cluster.succeed("volume delete -yes \(id)")
            try cluster.start()
            try cluster.succeed(try cluster.advice(isKept ? "volume accept" : "volume delete"))
            try cluster.awaitHealth()
            #expect((try? cluster.get(fid, on: 1)) == (isKept ? "unmistakable" : nil))
            let path = "\(cluster.directory(1))/\(id).dat"
            #expect(FileManager.default.fileExists(atPath: path) == isKept)
        }

        @Test(
            "without a catalog, a server's page says to delete its damaged replica",
            .requires(.seaweedFS))
        func damagedWithoutCatalog() throws {
            let cluster = try AdminCluster(serversUnderSeaweedFS: 2)
            let fid = try cluster.upload("unmistakable", "-replication=001")
            let id = String(fid.prefix { $0 != "," })
            try cluster.damage("unmistakable", in: id, on: 0)
            #expect(try cluster.run("volume verify \(id)").code == 1)
            try cluster.succeed(try cluster.advice("volume delete") { try cluster.page(of: 0) })
            #expect(!FileManager.default.fileExists(atPath: "\(cluster.directory(0))/\(id).dat"))
            #expect(try cluster.get(fid, on: 1) == "unmistakable")
        }

        @Test("the loss of a part of a volume is accepted as the server's page says")
        func lostPart() throws {
            let cluster = try AdminCluster(servers: 1)
            let (_, id) = try cluster.firstFile("000")
            cluster.servers[0].signal(SIGTERM)
            _ = cluster.servers[0].wait()
            let file = try FileHandle(
                forUpdating: URL(filePath: "\(cluster.directory(0))/\(id).dat"))
            try file.truncate(atOffset: 8)
            try file.close()
            try cluster.start(0)
            let accept = try cluster.advice("volume mark") { try cluster.page(of: 1) }
            try cluster.waitUntil("accepted", accept) { $0.code == 0 }
            #expect(try !cluster.page(of: 1).contains("weed volume mark"))
        }

        @Test(
            "an unlisted replica that takes a write of its own is no longer redundant",
            .requires(.seaweedFS))
        func writtenAfterComparison() throws {
            let cluster = try AdminCluster(servers: 1)
            let (fid, id) = try cluster.firstFile("000")
            try cluster.plant("\(cluster.directory(0))/\(id).dat", as: id, on: 1)
            // weed would refuse a write to an unlisted replica.
            try cluster.startSeaweedFS()
            try cluster.waitUntil("compared", "cluster status") {
                $0.output.contains("nothing needs")
            }
            let delete = try cluster.advice("volume delete")
            try cluster.put("a later version", fid, on: 1)
            let refused = try cluster.run(delete)
            #expect(refused.code == 1 && refused.errors.contains("only on"), "\(refused)")
            try cluster.waitUntil("compared again", "cluster status") {
                $0.code == 1 && $0.output.contains("1 file only on")
            }
        }

        @Test("another volume with the same id is merged only by force")
        func collision() throws {
            let cluster = try AdminCluster(servers: 1)
            let other = try AdminCluster(servers: 1)
            let (fid, id) = try cluster.firstFile("000")
            let (_, otherID) = try other.firstFile("000")
            // Clusters begin at random keys, so the same key with another cookie is arranged.
            let key = fid.dropFirst(id.count + 1).dropLast(8)
            try other.put("another file", "\(otherID),\(key)0badc0de", on: 0)
            try cluster.plant("\(other.directory(0))/\(otherID).dat", as: id, on: 1)
            try cluster.start()
            let merge = try cluster.advice("volume merge -node") + " -yes"
            let refused = try cluster.run(merge)
            #expect(refused.code == 1 && refused.errors.contains("-force"), "\(refused)")
            #expect(try cluster.get(fid, on: 0) == "unmistakable")
            try cluster.succeed(merge + " -force")
        }

        @Test("a replica that cannot be opened is deleted and copied again")
        func unopenable() throws {
            let cluster = try AdminCluster(servers: 2)
            let (fid, id) = try cluster.firstFile("001")
            cluster.kill(0)
            let file = try FileHandle(
                forUpdating: URL(filePath: "\(cluster.directory(0))/\(id).dat"))
            try file.write(contentsOf: Data([0xff]))
            try file.close()
            try cluster.start(0)
            try cluster.succeed(try cluster.advice("volume delete"))
            try cluster.succeed(try cluster.advice("volume repair"))
            try cluster.awaitHealth()
            #expect(try cluster.get("\(fid)?proxied=true", on: 2) == "unmistakable")
        }

        @Test("an unlisted replica that cannot be opened is deleted only with -yes")
        func unopenableAndUnlisted() throws {
            let cluster = try AdminCluster(servers: 1)
            let (fid, id) = try cluster.firstFile("000")
            try FileManager.default.createDirectory(
                atPath: cluster.directory(1), withIntermediateDirectories: true)
            // one volume has a row, and the other has none
            let paths = ["\(id)", "900"].map { ($0, "\(cluster.directory(1))/\($0).dat") }
            for (_, path) in paths {
                try Data(repeating: 0xff, count: 64).write(to: URL(filePath: path))
            }
            try cluster.start()
            for (volume, path) in paths {
                let line = "volume delete -node=\(try cluster.server(1)) \(volume)"
                let refused = try cluster.run(line)
                #expect(refused.code == 1 && refused.errors.contains("pass -yes"), "\(refused)")
                #expect(FileManager.default.fileExists(atPath: path))
                try cluster.waitUntil("deleted", line + " -yes") { $0.code == 0 }
                #expect(!FileManager.default.fileExists(atPath: path))
            }
            #expect(
                try cluster.run("volume delete -node=\(try cluster.server(0)) 900 -yes").code == 1)
            try cluster.awaitHealth()
            #expect(try cluster.get(fid, on: 0) == "unmistakable")
        }

        @Test(
            "a data file that is removed while it is open is a fault, and a drain saves its files")
        func removedWhileOpen() throws {
            let cluster = try AdminCluster(servers: 1)
            let (fid, id) = try cluster.firstFile("000")
            try FileManager.default.removeItem(atPath: "\(cluster.directory(0))/\(id).dat")
            try cluster.start()
            try cluster.waitUntil("noticed", "cluster status") {
                $0.code == 1 && $0.output.contains("no longer in its directory")
            }
            try cluster.succeed("drain \(try cluster.server(0))")
            #expect(try cluster.get("\(fid)?proxied=true", on: 1) == "unmistakable")
        }
    }
}
