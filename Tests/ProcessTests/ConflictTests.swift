import Foundation
import Testing

extension BlackBox {
    /// Conflicts between directories and between servers are faults, and the printed remedies end them.
    @Suite("Command line: conflicting directories and servers") struct ConflictTests {
        private let files = FileManager.default

        private func awaitFault(_ title: String, in cluster: AdminCluster) throws {
            try cluster.waitUntil("reported", "cluster status") {
                $0.code == 1 && $0.output.contains(title)
            }
        }

        @Test("a second copy on one server is reported until it is deleted")
        func secondCopy() throws {
            let cluster = try AdminCluster(servers: 1)
            let (fid, id) = try cluster.firstFile("000")
            try cluster.plant("\(cluster.directory(0))/\(id).dat", as: id, on: 5)
            try cluster.put("a later version", fid, on: 0)
            cluster.kill(0)
            try cluster.start(0, "-dir=\(cluster.directory(5)),\(cluster.directory(0))")
            try awaitFault("has a second copy", in: cluster)
            #expect(try cluster.get(fid, on: 1) == "a later version")
            try files.removeItem(atPath: "\(cluster.directory(5))/\(id).dat")
            try cluster.awaitHealth()
        }

        @Test("a cloned directory is reported, and is compared once it has an id of its own")
        func clone() throws {
            let cluster = try AdminCluster(servers: 1)
            let (fid, id) = try cluster.firstFile("000")
            let copy = cluster.directory(1)
            try files.createDirectory(atPath: copy, withIntermediateDirectories: true)
            // The running server may rename a temporary file before it is copied.
            for name in try files.contentsOfDirectory(atPath: cluster.directory(0)) {
                do {
                    try files.copyItem(
                        atPath: "\(cluster.directory(0))/\(name)", toPath: "\(copy)/\(name)")
                } catch let error as CocoaError
                    where [.fileNoSuchFile, .fileReadNoSuchFile].contains(error.code)
                {
                    continue
                }
            }
            try cluster.put("a later version", fid, on: 0)
            let clone = try Child([
                "volume", "-dir=\(copy)", "-mserver=\(cluster.address)", "-ip=127.0.0.1", "-port=0",
            ])
            try awaitFault("claim the same id or directory", in: cluster)
            clone.signal(SIGKILL)
            _ = clone.wait()
            for name in ["vol_dir.uuid", "\(id).replica"] {
                try files.removeItem(atPath: "\(copy)/\(name)")
            }
            try cluster.start()
            try cluster.succeed(try cluster.advice("volume merge -yes"))
            try cluster.awaitHealth()
            #expect(try cluster.get(fid, on: 0) == "a later version")
        }

        @Test("a server that refuses its peer is a fault before any client has failed")
        func refusingPeer() throws {
            let cluster = try AdminCluster(servers: 2)
            let (fid, _) = try cluster.firstFile("001")
            cluster.kill(1)
            try cluster.start(1, "-whiteList=192.0.2.1")
            try awaitFault("cannot send changes", in: cluster)
            cluster.kill(2)
            try cluster.start(1)
            try cluster.awaitHealth()
            try cluster.put("a later version", fid, on: 0)
            #expect(try cluster.get(fid, on: 3) == "a later version")
        }

        @Test("a server that needs tokens which the master cannot sign is a fault")
        func otherKey() throws {
            let cluster = try AdminCluster(servers: 0)
            let path = cluster.url.appending(path: "security.toml")
            try Data("[jwt.signing]\nkey = \"a key that only this server has\"\n".utf8).write(
                to: path)
            try cluster.start(0, "-config_dir=\(cluster.url.path)")
            try awaitFault("keys for write tokens differ", in: cluster)
        }

        @Test("the last of two servers goes on alone as status says")
        func lastServer() throws {
            let cluster = try AdminCluster(servers: 2)
            let (fid, _) = try cluster.firstFile("001")
            cluster.kill(1)
            let commands = try ["volume accept", "volume replication"].map(cluster.advice)
            for command in commands { try cluster.succeed(command) }
            try cluster.awaitHealth()
            try cluster.put("a later version", fid, on: 0)
            #expect(try cluster.get(fid, on: 0) == "a later version")
        }

        @Test("weed server finds its master's state in any directory, and refuses two")
        func directoryOrder() throws {
            let root = files.temporaryDirectory.appending(path: "weed-order-\(UUID())")
            defer { try? files.removeItem(at: root) }
            func start(_ names: String...) throws -> Child {
                let paths = names.map { root.appending(path: $0).path }.joined(separator: ",")
                return try Child(
                    Child.overriding(Child.serverArguments(root), with: ["-dir=\(paths)"]))
            }
            func foundsCluster(_ server: Child) throws -> Bool {
                try server.waitUntil("it is ready") { $0.contains("try it:") }
                server.signal(SIGTERM)
                #expect(server.wait() == 0)
                return server.errors.contains("new cluster")
            }
            #expect(try foundsCluster(start("a", "b")))
            #expect(try !foundsCluster(start("b", "a")))
            #expect(try foundsCluster(start("c")))
            let refused = try start("a", "c")
            #expect(refused.wait() == 78 && refused.errors.contains("-master.dir"))
            let unmounted = try start("empty", "b")
            #expect(unmounted.wait() == 78 && unmounted.errors.contains("mount the disk"))
        }

        @Test("a master without its state founds no second cluster beside its data unless told to")
        func secondCluster() throws {
            let root = files.temporaryDirectory.appending(path: "weed-founding-\(UUID())")
            defer { try? files.removeItem(at: root) }
            let state = root.appending(path: "state").path
            let data = root.appending(path: "data").path
            func start(_ flags: String...) throws -> Child {
                try Child(Child.overriding(Child.serverArguments(root), with: flags))
            }
            func foundsCluster(_ server: Child) throws -> Bool {
                try server.waitUntil("it is ready") { $0.contains("try it:") }
                server.signal(SIGTERM)
                #expect(server.wait() == 0)
                return server.errors.contains("new cluster")
            }
            #expect(try foundsCluster(start("-dir=\(state),\(data)")))
            let empty = root.appending(path: "empty").path
            let refused = [
                try start("-dir=\(data)"), try start("-dir=\(data)", "-master.peers=None"),
                try start("-dir=\(data)", "-master.dir=\(empty)"),
                try Child(["master", "-mdir=\(data)", "-ip=127.0.0.1", "-port=0"]),
            ]
            for server in refused {
                #expect(server.wait() == 78 && server.errors.contains("newCluster"))
            }
            #expect(!files.fileExists(atPath: "\(data)/raft") && !files.fileExists(atPath: empty))
            #expect(try !foundsCluster(start("-dir=\(state),\(data)")))
            #expect(try foundsCluster(start("-dir=\(data)", "-master.newCluster")))
        }
    }
}
