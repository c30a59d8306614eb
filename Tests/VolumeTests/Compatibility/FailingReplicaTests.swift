import Bytes
import Foundation
import HTTPClient
import HTTPServer
import Log
import Model
import Platform
import Sockets
import Locks
import Testing

@testable import Volume

@Suite("Replicas that fail, and what is pending for them")
struct FailingReplicaTests {
    @Test("a replica that answers wrongly is a failure that is not forgotten")
    func badResponses() async throws {
        let responses: [@Sendable (HTTPRequest, Exchange) -> Void] = [
            { _, exchange in exchange.respond(500, body: .empty) },
            // Other bytes were stored.
            { _, exchange in
                exchange.respond(201, body: .empty) { $0.add("Etag", "\"00000001\"") }
            },
            { _, exchange in exchange.respond(201, body: .empty) },
            { _, exchange in exchange.respond(302, body: .empty) { $0.add("Location", "/x") } },
        ]
        for response in responses {
            try await FakeReplica.run(response) { address, _ in
                try await CopiesFixture.run(1) { cluster in
                    try await cluster.makeVolume(3, on: [0])
                    cluster.master.set(3, [cluster[0].service.url, address])
                    let failed = try await cluster[0].post("/3,01637037d6", [1])
                    #expect(failed.status == 500)
                    #expect(failed.text.contains("failed to write to replicas for volume 3"))
                    #expect(failed.text.contains(address))
                    #expect(cluster[0].service.compatibility.hintLog.hints.count == 1)
                }
            }
        }
    }

    @Test(
        "a file that SeaweedFS would take for parameters is sent inside a form",
        arguments: [("text/plain", "PUT"), ("application/X-WWW-form-urlencoded; a=b", "POST")])
    func urlEncoded(type: String, method: String) async throws {
        try await FakeReplica.run({ _, exchange in exchange.respond(500, body: .empty) }) {
            address, replica in
            try await CopiesFixture.run(1) { cluster in
                try await cluster.makeVolume(3, on: [0])
                cluster.master.set(3, [cluster[0].service.url, address])
                _ = try await cluster[0].send(
                    "PUT", "/3,01637037d6", [("Content-Type", type)], body: [7])
                #expect(replica.requests.first?.hasPrefix(method + " /3,01637037d6?") == true)
            }
        }
    }

    @Test("a replica that is slow is waited for, and one that breaks off is not")
    func slowAndBroken() async throws {
        let slow: @Sendable (HTTPRequest, Exchange) -> Void = { _, exchange in
            exchange.readBody(limit: 1 << 20) { _ in
                exchange.loop.after(.milliseconds(400)) {
                    exchange.respond(201, body: .empty) {
                        $0.add("Etag", "\"\(PreparedUpload.eTag(CRC32C.checksum([7])))\"")
                    }
                }
            }
        }
        try await FakeReplica.run(slow) { address, replica in
            try await CopiesFixture.run(1) { cluster in
                try await cluster.makeVolume(3, on: [0])
                cluster.master.set(3, [cluster[0].service.url, address])
                #expect(try await cluster[0].post("/3,01637037d6", [7]).status == 201)
                let request = try #require(replica.requests.first)
                #expect(request.hasPrefix("POST /3,01637037d6?type=replicate&ts="))
            }
        }
        let broken = try await Listener.start(host: "127.0.0.1", port: 0, on: .shared) {
            $0.events = BreakingOff($0)
        }
        try await CopiesFixture.run(1) { cluster in
            try await cluster.makeVolume(3, on: [0])
            let address = "127.0.0.1:\(broken.port)"
            cluster.master.set(3, [cluster[0].service.url, address])
            for size in [1, 300_000, 9_000_000] {
                let failed = try await cluster[0].post(
                    "/3,01637037d6", [UInt8](repeating: 1, count: size))
                #expect(failed.status == 500)
            }
            #expect(cluster[0].service.compatibility.hintLog.hints.count == 1)
        }
        await broken.close()
    }

    @Test("that nobody has a volume is believed for a moment, who has it for longer")
    func absence() async throws {
        let master = ScriptedMaster()
        let time = Mutex(ContinuousClock.now)
        let table = LocationCache(master: master, now: { time.withLock { $0 } }) { "own:1" }
        func pass(_ amount: Duration) { time.withLock { $0 = $0 + amount } }
        #expect(await table.find(3, copies: 1) == .success([]))
        master.set(3, ["own:1", "other:1"])
        #expect(await table.find(3, copies: 1) == .success([]))
        #expect(master.questions == 1)
        pass(LocationCache.shortageTime)
        #expect(await table.find(3, copies: 1) == .success(["other:1"]))
        pass(LocationCache.shortageTime)
        #expect(await table.find(3, copies: 1) == .success(["other:1"]))
        #expect(master.questions == 2)
    }

    @Test("what a server with an old copy is asked to change is changed on the others")
    func changesThroughAnOldCopy() async throws {
        try await CopiesFixture.run(3) { cluster in
            try await cluster.makeVolume(3, on: [0, 1, 2])
            cluster.master.set(3, [0, 1].map { cluster[$0].service.url })
            let kept = "3,01637037d6"
            let gone = "3,02637037d6"
            for id in [kept, gone] {
                #expect(try await cluster[2].post("/\(id)", [1]).status == 201)
            }
            #expect(try await cluster[2].send("DELETE", "/\(gone)").status == 202)
            for server in 0...1 {
                #expect(try cluster.stored(server, kept) != nil)
                #expect(try cluster.stored(server, gone) == nil)
            }
            #expect(try cluster.stored(2, kept) == nil)
        }
    }

    @Test("a server that the master leaves out does not count itself")
    func leftOut() async throws {
        let master = ScriptedMaster()
        let time = Mutex(ContinuousClock.now)
        let table = LocationCache(master: master, now: { time.withLock { $0 } }) { "own:1" }
        master.set(3, ["other:1"])
        #expect(await table.find(3, copies: 2) == .failure(.tooFew(1)))
        #expect(table.isLeftOut(3))
        #expect(await table.find(3, copies: 1) == .success(["other:1"]))
        time.withLock { $0 = $0 + LocationCache.shortageTime }
        master.set(3, ["other:1", "own:1"])
        #expect(await table.find(3, copies: 2) == .success(["other:1"]))
        #expect(!table.isLeftOut(3))
        // Without a master for so long, another server may have got a copy in place of the one here.
        master.fail()
        time.withLock { $0 = $0 + LocationCache.staleFallbackTime - .seconds(1) }
        #expect(await table.find(3, copies: 2) == .success(["other:1"]))
        time.withLock { $0 = $0 + .seconds(1) }
        #expect(await table.find(3, copies: 2) == .failure(.unknown("down")))
    }

    @Test("what is pending moves to the first directory that works")
    func moves() async throws {
        let base = "/tmp/volume-hints-\(UUID().uuidString)"
        let directories = ["/a", "/b", "/c"].map { base + $0 }
        for directory in directories {
            try FileManager.default.createDirectory(
                atPath: directory, withIntermediateDirectories: true)
        }
        defer { try? FileManager.default.removeItem(atPath: base) }
        let pool = WorkerPool(name: "test", count: 1)
        let logger = Logger.silent
        func run(_ body: (HintLog) async throws -> Void) async throws {
            try await body(
                HintLog.open(inFirstOf: directories, disk: PosixDisk(), pool: pool, logger: logger))
        }
        let ids = (1...3).map { FileID(volume: 3, key: NeedleKey($0), cookie: 9) }
        func recordHint(_ id: FileID, _ hintLog: HintLog) async {
            await withCheckedContinuation { continuation in
                hintLog.recordHint(for: id) { continuation.resume() }
            }
        }
        try await run { await recordHint(ids[0], $0) }
        // the first takes no note any more
        let file = directories[0] + "/" + HintFile.name
        try FileManager.default.moveItem(atPath: file, toPath: file + ".away")
        try FileManager.default.createDirectory(atPath: file, withIntermediateDirectories: false)
        try await run { hintLog in
            #expect(hintLog.hints.isEmpty)
            await recordHint(ids[1], hintLog)
            guard case .started = hintLog.begin(ids[2], start: { _ in }) else {
                return #expect(Bool(false), "nothing was under way")
            }
        }
        try FileManager.default.removeItem(atPath: file)
        try FileManager.default.moveItem(atPath: file + ".away", toPath: file)
        for _ in 0..<2 {
            try await run { #expect(Set($0.hints.keys) == Set(ids.map { Hint($0) })) }
            #expect(try FileManager.default.contentsOfDirectory(atPath: directories[1]) == [])
        }
        pool.shutdown()
    }

    @Test("what is pending and what was under way outlive the process")
    func hintLog() async throws {
        let directory = "/tmp/volume-hints-\(UUID().uuidString)"
        try FileManager.default.createDirectory(
            atPath: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let pool = WorkerPool(name: "test", count: 1)
        let logger = Logger.silent
        func open() throws -> HintLog {
            try HintLog(in: directory, disk: PosixDisk(), pool: pool, logger: logger)
        }
        func recordHint(_ hintLog: HintLog, _ id: FileID) async {
            await withCheckedContinuation { continuation in
                hintLog.recordHint(for: id) { continuation.resume() }
            }
        }
        let ids = (1...4).map { FileID(volume: 3, key: NeedleKey($0), cookie: 9) }
        do {
            let hintLog = try open()
            await recordHint(hintLog, ids[0])
            await recordHint(hintLog, ids[1])
            guard case .started(let slot) = hintLog.begin(ids[2], start: { _ in }),
                case .started = hintLog.begin(ids[3], start: { _ in })
            else { return #expect(Bool(false), "nothing was under way") }
            hintLog.end(ids[2], slot)
            let repairing = try #require(hintLog.beginReplay(Hint(ids[0])))
            #expect(hintLog.endReplay(Hint(ids[0]), repairing, isEqual: true))
            await recordHint(hintLog, ids[1])
        }
        #expect(Set(try open().hints.keys) == [Hint(ids[1]), Hint(ids[3])])
        // A damaged record costs that record, a torn one nothing.
        let path = directory + "/" + HintFile.name
        var bytes = try Data(contentsOf: URL(fileURLWithPath: path))
        bytes[40] ^= 1
        bytes.append(contentsOf: [1, 2, 3])
        try bytes.write(to: URL(fileURLWithPath: path))
        let hintLog = try open()
        #expect(Set(hintLog.hints.keys) == [Hint(ids[3])])
        await recordHint(hintLog, ids[0])
        #expect(Set(try open().hints.keys) == [Hint(ids[0]), Hint(ids[3])])
        // Replayed hints do not make the file grow forever. The writer waits for the end of the loop, because
        // a rewrite in the middle would leave a number of later records that depends on timing.
        let loopEnded = DispatchSemaphore(value: 0)
        pool.submit { loopEnded.wait() }
        for key in 1000..<3200 {
            let id = FileID(volume: 4, key: NeedleKey(key), cookie: 1)
            hintLog.recordHint(for: id) {}
            let repairing = try #require(hintLog.beginReplay(Hint(id)))
            #expect(hintLog.endReplay(Hint(id), repairing, isEqual: true))
        }
        loopEnded.signal()
        for key in 1...2 {
            await recordHint(hintLog, FileID(volume: 5, key: NeedleKey(key), cookie: 1))
        }
        #expect(try Data(contentsOf: URL(fileURLWithPath: path)).count < 1000)
        #expect(try open().hints.count == 4)
        pool.shutdown()
    }

    /// What is sent to mend a copy was read before: it must not arrive behind a change that was answered.
    @Test("of one file one change runs at a time, and mending is one")
    func repairingAndChanges() async throws {
        let directory = "/tmp/volume-hints-\(UUID().uuidString)"
        try FileManager.default.createDirectory(
            atPath: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let pool = WorkerPool(name: "test", count: 1)
        let hintLog = try HintLog(
            in: directory, disk: PosixDisk(), pool: pool, logger: .silent)
        let id = FileID(volume: 3, key: 1, cookie: 9)
        await withCheckedContinuation { continuation in
            hintLog.recordHint(for: id) { continuation.resume() }
        }
        let started = Mutex<[Int]>([])
        func mustWait() {
            let begin = hintLog.begin(id) { slot in started.withLock { $0.append(slot) } }
            guard case .waiting = begin else {
                return #expect(Bool(false), "two changes of one file at a time")
            }
        }
        // another server leads two, one here waits for both, and those that come later for it
        #expect(hintLog.follow(id) && hintLog.follow(id))
        #expect(hintLog.beginReplay(Hint(id)) == nil)
        mustWait()
        #expect(!hintLog.follow(id))
        hintLog.unfollow(id)
        #expect(started.withLock { $0 } == [])
        hintLog.unfollow(id)
        let first = try #require(started.withLock { $0.first })
        #expect(!hintLog.follow(id) && hintLog.beginReplay(Hint(id)) == nil)
        hintLog.end(id, first)
        // the same while it is mended here
        let repairing = try #require(hintLog.beginReplay(Hint(id)))
        #expect(!hintLog.follow(id) && hintLog.beginReplay(Hint(id)) == nil)
        mustWait()
        mustWait()
        hintLog.recordHint(for: id) {}
        #expect(started.withLock { $0.count } == 1)
        #expect(!hintLog.endReplay(Hint(id), repairing, isEqual: true), "it is owed anew")
        #expect(started.withLock { $0.count } == 2)
        hintLog.end(id, try #require(started.withLock { $0.last }))
        #expect(started.withLock { $0.count } == 3)
        hintLog.end(id, try #require(started.withLock { $0.last }))
        let last = try #require(hintLog.beginReplay(Hint(id)))
        #expect(hintLog.endReplay(Hint(id), last, isEqual: true))
        #expect(hintLog.hints.isEmpty && hintLog.follow(id))
        hintLog.unfollow(id)
        // one that is told later than a newer one does not replace it
        let version = hintLog.newVersion(id)
        #expect(hintLog.follow(id, version - 1) == .superseded(version))
        #expect(hintLog.follow(id, version) == .started && hintLog.follow(id, version + 1) == .busy)
        hintLog.unfollow(id)
        #expect(hintLog.follow(id, version + 1) == .started)
        hintLog.unfollow(id)
        #expect(hintLog.follow(id, version) == .superseded(version + 1))
        pool.shutdown()
    }
}

/// Closes the connection with the first bytes that come.
private final class BreakingOff: ConnectionEvents {
    private weak var connection: Connection?

    init(_ connection: Connection) { self.connection = connection }

    func received(_ bytes: ByteBuffer) { connection?.close() }

    func inputClosed() { connection?.close() }

    func closed(_ error: SocketError?) {}
}

extension CRC32C {
    fileprivate static func checksum(_ bytes: [UInt8]) -> UInt32 {
        unsafe checksum(bytes.span.bytes)
    }
}
