import Bytes
import Glibc
import Log
import Raft
import RaftLog
import Sockets
import Locks
import TestSupport
import Testing

@testable import RaftNode

@Suite(.serialized) struct FailureTests {
    /// Starts three masters; returns their disks, by index, which can be slowed down and broken.
    private static func startOnSlowDisks(_ cluster: TestCluster) async throws -> [SlowStorage] {
        let disks = Mutex<[SlowStorage]>([])
        for index in 0..<3 {
            cluster.masters.append(
                try await TestMaster.start(
                    cluster.directory(index), port: cluster.ports[index], peers: cluster.peers(3),
                    electionTimeout: 1000,
                    storage: { log in
                        let disk = SlowStorage(log)
                        disks.withLock { $0.append(disk) }
                        return disk
                    }))
        }
        return disks.withLock { $0 }
    }

    /// Whether the leader keeps its term for two seconds of writes to a disk that takes 200 ms for
    /// each: less than an election timeout, but many in a row.
    private static func leadsOn(
        _ cluster: TestCluster, _ disks: [SlowStorage]
    ) async throws -> Bool {
        let leader = try await cluster.settled()
        let term = leader.node.leadership.term
        let index = try #require(cluster.masters.firstIndex { $0 === leader })
        disks[index].slowDown(milliseconds: 200)
        defer { disks[index].slowDown(milliseconds: 0) }
        let start = ContinuousClock.now
        while ContinuousClock.now - start < .seconds(2) {
            guard (try? await leader.node.propose(Tally.command(1))) != nil else { return false }
        }
        return cluster.masters.allSatisfy { $0.node.leadership.term == term }
    }

    @Test func aSlowDiskDoesNotStopHeartbeats() async throws {
        try await withCluster { cluster in
            let disks = try await Self.startOnSlowDisks(cluster)
            // a machine busy with other things ends a term now and then, but not one after the other
            var attempts = 1
            while try await !Self.leadsOn(cluster, disks), attempts < 5 { attempts += 1 }
            #expect(attempts < 5)
            // longer than an election timeout: it lets another lead
            let leader = try await cluster.settled()
            let index = try #require(cluster.masters.firstIndex { $0 === leader })
            disks[index].slowDown(milliseconds: 2500)
            // After a slow commit the leader waits longer for its disk, so one write may not do.
            let asked = Task {
                while (try? await leader.node.propose(Tally.command(1))) != nil,
                    !Task.isCancelled
                {}
            }
            defer { asked.cancel() }
            try await within(.seconds(30), "another leader") {
                cluster.masters.contains { $0 !== leader && $0.node.leadership.isServing }
            }
            disks[index].slowDown(milliseconds: 0)
            asked.cancel()
            await asked.value
            try await cluster.settled()
            try await cluster.agreed()
        }
    }

    @Test func aBrokenDiskEndsTheNode() async throws {
        try await withCluster { cluster in
            let disks = try await Self.startOnSlowDisks(cluster)
            let leader = try await cluster.settled()
            let index = try #require(cluster.masters.firstIndex { $0 !== leader })
            let codes = Mutex<[Int32]>([])
            let broken = cluster.masters[index]
            broken.node.onStop { code, _ in codes.withLock { $0.append(code) } }
            disks[index].breakDown()
            try await cluster.add(3)
            try await within(.seconds(30), "the node to stop") {
                broken.node.leadership.stopped != nil
            }
            #expect(codes.withLock { $0 } == [1])
            await #expect(throws: NodeError.self) {
                try await broken.node.propose(Tally.command(1))
            }
            try await cluster.add(4)
        }
    }

    @Test func aMasterThatIsTooOldIsIgnored() async throws {
        try await withCluster(ports: 1) { cluster in
            let master = try await TestMaster.start(
                cluster.directory(0), port: cluster.ports[0], peers: .none)
            cluster.masters = [master]
            try await within(.seconds(30), "serving") { cluster.leader != nil }
            for (level, term): (UInt8, Term) in [(0, 2000), (1, 1000)] {
                let boot = MarkedBootID.make(FormatSupport(level: level), random: 1)
                var hello = Hello(node: 77, boot: boot, phase: .member, advertise: "127.0.0.1:1")
                hello.identity = master.node.leadership.identity
                let heartbeat = Message(
                    from: 77, to: master.id, term: term, body: .heartbeat(commit: 0, sequence: 1))
                var bytes = ByteBuffer(bytes: RaftPreface.magic)
                Frame(kind: .hello, payload: hello.encoded).write(to: &bytes)
                Frame(kind: .message, payload: heartbeat.encoded).write(to: &bytes)
                try RawConnection.send(Array(bytes.readableBytesView), to: cluster.ports[0])
            }
            try await within(.seconds(30), "a new term") { master.node.leadership.term >= 1000 }
            try await cluster.add(1)
            #expect(master.node.leadership.term < 2000)
        }
    }

    @Test func garbageOnThePortHarmsNobody() async throws {
        try await withCluster(ports: 1) { cluster in
            cluster.masters = [
                try await TestMaster.start(
                    cluster.directory(0), port: cluster.ports[0], peers: .none)
            ]
            try await within(.seconds(30), "serving") { cluster.leader != nil }
            var seed = Seed("garbageOnThePortHarmsNobody")
            var greeting = ByteBuffer(bytes: RaftPreface.magic)
            let hello = Hello(node: 77, boot: 1, phase: .blank, advertise: "127.0.0.1:1")
            Frame(kind: .hello, payload: hello.encoded).write(to: &greeting)
            let whole = Array(greeting.readableBytesView)
            var message = ByteBuffer()
            let vote = Message(
                from: 77, to: cluster.masters[0].id, term: 1 << 60,
                body: .vote(lastIndex: 1 << 60, lastTerm: 1 << 60, isTransfer: true))
            Frame(kind: .message, payload: vote.encoded).write(to: &message)
            let term = cluster.masters[0].node.leadership.term
            for round in 0..<60 {
                let bytes: [UInt8] =
                    switch round % 4 {
                    case 0: RaftPreface.magic + seed.bytes(Int(seed.next() % 3000))
                    case 1: Array(whole.prefix(Int(seed.next() % UInt64(whole.count))))
                    case 2: whole + seed.bytes(200)
                    // The message is well-formed, but its sender is no member of this cluster.
                    default: whole + Array(message.readableBytesView)
                    }
                try RawConnection.send(bytes, to: cluster.ports[0])
            }
            try await cluster.add(1)
            #expect(cluster.masters[0].node.leadership.term == term)
            #expect(cluster.masters[0].node.leadership.isServing)
        }
    }

    /// It cannot make out the first bytes, and is dialed again several times a second; or it waits for the end of
    /// a line.
    @Test(arguments: [false, true])
    func aMasterOfTheOriginalIsNamedOnce(_ waitsForLine: Bool) async throws {
        try await withCluster(ports: 1) { cluster in
            let responses = Atomic(0)
            let original = try await Listener.start(host: "127.0.0.1", port: 0, on: .shared) {
                $0.events = WebServer($0, waitsForLine: waitsForLine) {
                    responses.wrappingAdd(1, ordering: .relaxed)
                }
            }
            let lines = Mutex<[String]>([])
            let address = "127.0.0.1:\(original.port)"
            let master = try await TestMaster.start(
                cluster.directory(0), port: cluster.ports[0],
                peers: .list(["127.0.0.1:\(cluster.ports[0])", address]),
                logger: Logger { line in lines.withLock { $0.append(line) } })
            cluster.masters = [master]
            let enough = waitsForLine ? 1 : 6
            try await within(.seconds(60), "answers") {
                responses.load(ordering: .relaxed) >= enough
            }
            let name = "it speaks only HTTP: a SeaweedFS master"
            try await within(.seconds(60), "its name") {
                master.node.leadership.waiting.first?.contains("\(address) (\(name)") == true
            }
            let closed = lines.withLock { $0.filter { $0.contains("connection closed") } }
            #expect(closed.count == 1 && closed.first?.contains(name) == true)
            await original.close()
        }
    }

    @Test func proposalsAreBounded() async throws {
        try await withCluster(ports: 1) { cluster in
            cluster.masters = [
                try await TestMaster.start(
                    cluster.directory(0), port: cluster.ports[0], peers: .none)
            ]
            let node = cluster.masters[0].node
            try await within(.seconds(30), "serving") { node.leadership.isServing }
            let start = ContinuousClock.now
            let outcomes = await withTaskGroup(of: Bool.self) { group in
                for _ in 0..<8000 {
                    group.addTask { (try? await node.propose(Tally.command(1))) != nil }
                }
                var done: UInt64 = 0
                for await isDone in group where isDone { done += 1 }
                return done
            }
            let time = ContinuousClock.now - start
            print("8000 proposals at once:", outcomes, "done in", time.milliseconds)
            #expect(outcomes > 0)
            #expect(node.state.count == outcomes)
        }
    }
}

/// Answers as a web server does to what it cannot make out.
private final class WebServer: ConnectionEvents {
    private let connection: Connection
    private let waitsForLine: Bool
    private let responded: () -> Void

    init(_ connection: Connection, waitsForLine: Bool, responded: @escaping () -> Void) {
        self.connection = connection
        self.waitsForLine = waitsForLine
        self.responded = responded
    }

    func received(_ bytes: ByteBuffer) {
        if waitsForLine, !Array(bytes.readableBytesView).starts(with: Array("\r\n\r\n".utf8)) {
            return
        }
        connection.write(ByteBuffer(bytes: Array("HTTP/1.1 400 Bad Request\r\n\r\n".utf8)))
        connection.closeWhenWritten()
        responded()
    }

    func inputClosed() { connection.close() }
    func closed(_ error: SocketError?) {}
}

/// Bytes to a port, then the end.
enum RawConnection {
    static func send(_ bytes: [UInt8], to port: Int) throws {
        let descriptor = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
        defer { close(descriptor) }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = in_port_t(port).bigEndian
        address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
        let result = unsafe withUnsafePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size))
            }
        }
        try #require(result == 0)
        _ = unsafe bytes.withUnsafeBytes { buffer in
            unsafe Glibc.send(descriptor, buffer.baseAddress, buffer.count, CInt(MSG_NOSIGNAL))
        }
    }
}
