import Bytes
import Sockets
import Synchronization
import Testing

@testable import HTTPServer

final class Seconds: Sendable {
    let value = Atomic<Int64>(0)
}

/// One connection on a loop whose time the test makes.
struct Line {
    let loop: Loop
    let shared: LoopContext
    let socket = ScriptedSocket()
    let connection: ConnectionHandler
    let released = Recorder<Bool>()
    /// Seconds that the wall clock is on.
    let second = Seconds()

    init(
        limits: Limits = Limits(),
        handler: @escaping @Sendable (HTTPRequest, Exchange) -> Void = { _, exchange in
            exchange.respond(200, body: .empty)
        }
    ) throws {
        let loop = Loops.manual().all[0]
        let shared = LoopContext(
            loop: loop, limits: limits, handler: Closure(body: handler), logger: silent,
            wallClock: { [second] in 1_400_000_000 + second.value.load(ordering: .relaxed) })
        var connection: ConnectionHandler?
        loop.open(socket) { [released] in
            shared.startSweeping()
            connection = ConnectionHandler($0, shared: shared) { released.add(true) }
        }
        self.loop = loop
        self.shared = shared
        self.connection = try #require(connection)
    }

    /// Lets so many seconds go by.
    func pass(_ seconds: Int) {
        for _ in 0..<seconds {
            loop.advance(by: .seconds(1))
            loop.settle()
        }
    }

    func receive(_ text: String) {
        socket.arrivals.append(.bytes(Array(text.utf8)))
        loop.settle()
    }

    /// Does something on the loop, and what follows from it.
    func perform(_ work: () -> Void) {
        loop.perform(work)
        loop.settle()
    }

    /// All that was sent since the last call.
    func sent() -> String { String(decoding: socket.takeSent(), as: UTF8.self) }

    /// How many answers were sent since the last call.
    func responses() -> Int {
        sent().utf8.split(separator: 0x0a).count { $0.starts(with: "HTTP/1.1 ".utf8) }
    }

    /// Whether the client reads what is sent.
    func setReading(_ isReading: Bool) {
        // each turn takes one of them
        socket.room = isReading ? [] : [Int](repeating: 0, count: 100_000)
        loop.settle()
    }

    var isOpen: Bool { !socket.isClosed }
}

@Suite(OwnThread()) struct TimeLimitTests {
    private let get = "GET / HTTP/1.1\r\nHost: h\r\n\r\n"

    @Test func idleConnectionsAreClosed() throws {
        let line = try Line()
        line.pass(29)
        #expect(line.isOpen)
        line.receive(get)
        #expect(
            line.sent().hasPrefix("HTTP/1.1 200 OK\r\nDate: Tue, 13 May 2014 16:53:20 GMT\r\n"))
        line.pass(29)
        #expect(line.isOpen)
        line.pass(1)
        #expect(!line.isOpen)
        #expect(line.sent().isEmpty)
        #expect(line.released.all == [true])
    }

    @Test func theDateIsThatOfTheResponse() throws {
        let line = try Line { request, exchange in
            exchange.respond(request.path == "/" ? 200 : 404, body: .empty)
        }
        // no sweep goes by between the answers
        for (path, second) in [("/", 20), ("/", 21), ("/x", 22), ("/", 23)] {
            line.receive("GET \(path) HTTP/1.1\r\nHost: h\r\n\r\n")
            #expect(line.sent().contains("Date: Tue, 13 May 2014 16:53:\(second) GMT\r\n"))
            line.second.value.add(1, ordering: .relaxed)
        }
    }

    @Test func slowHeadsAreAnsweredAndClosed() throws {
        let line = try Line()
        line.pass(5)
        line.receive("GET / HTTP/1.1\r\n")
        for _ in 0..<9 {
            line.pass(1)
            line.receive("X: y\r\n")
        }
        #expect(line.isOpen)
        #expect(line.sent().isEmpty)
        line.pass(1)
        let response = line.sent()
        #expect(response.hasPrefix("HTTP/1.1 408 Request Timeout\r\n"))
        #expect(response.contains("Connection: close\r\n"))
        #expect(response.contains("Content-Type: application/json\r\n"))
        #expect(response.hasSuffix(#"{"error":"request head not received in time"}"#))
        #expect(line.socket.isOutputClosed && line.isOpen, "the client has time to read it")
        line.pass(2)
        #expect(!line.isOpen)
    }

    @Test func theHeadsTimeBeginsWithItsFirstByte() throws {
        let line = try Line()
        line.pass(20)
        line.receive("GET / HTTP/1.1\r\nHost: h\r\n")
        line.pass(9)
        line.receive("\r\n")
        #expect(line.sent().contains("200 OK"))
    }

    @Test func stalledBodiesFail() throws {
        let notes = Recorder<NotingSink.Note>()
        let line = try Line { _, exchange in
            exchange.readBody(
                limit: 100,
                into: NotingSink(notes) { error in
                    if let error { exchange.refuse(error.status, error) }
                })
        }
        line.receive("PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 9\r\n\r\n")
        line.pass(29)
        line.receive("abc")
        line.pass(29)
        #expect(notes.all == [.piece(3)])
        line.pass(1)
        #expect(notes.all == [.piece(3), .failed(.timedOut)])
        #expect(line.sent().contains("408 Request Timeout"))
        #expect(line.socket.isOutputClosed && line.isOpen, "the client has time to read it")
        line.pass(30)
        #expect(!line.isOpen)
    }

    @Test func aPausedBodyHasNoTimeLimit() throws {
        let notes = Recorder<NotingSink.Note>()
        let kept = Recorder<Exchange>()
        let line = try Line { _, exchange in
            kept.add(exchange)
            exchange.readBody(
                limit: 100,
                into: NotingSink(notes) {
                    exchange.pauseReading()
                } onEnd: { _ in
                    exchange.respond(201, body: .empty)
                })
        }
        line.receive("PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 6\r\n\r\nabc")
        line.pass(100)
        line.receive("def")
        #expect(notes.all == [.piece(3)])
        line.perform { kept.all.first?.resumeReading() }
        line.perform { kept.all.first?.resumeReading() }
        #expect(notes.all == [.piece(3), .piece(3), .end])
        #expect(line.sent().contains("201 Created"))
    }

    @Test func handlersMayTakeTheirTime() throws {
        let kept = Recorder<Exchange>()
        let line = try Line { _, exchange in kept.add(exchange) }
        line.receive(get)
        line.pass(1_000)
        #expect(line.isOpen)
        line.perform { kept.all.first?.respond(200, body: .empty) }
        #expect(line.sent().contains("200 OK"))
    }

    @Test func clientsThatDoNotReadGetNoMoreAnswers() throws {
        let count = Recorder<String>()
        let body = ByteBuffer(repeating: 0x61, count: 100_000)
        let line = try Line { request, exchange in
            count.add(request.path)
            exchange.respond(200, body: .bytes(body))
        }
        line.setReading(false)
        line.receive(get)
        line.receive(get + get + get)
        line.pass(29)
        #expect(count.all.count == 1 && line.isOpen)
        line.setReading(true)
        #expect(count.all.count == 4)
        line.setReading(false)
        line.receive(get + get)
        // the first look finds other bytes unsent than the one before
        line.pass(61)
        #expect(count.all.count == 5 && !line.isOpen)
    }

    @Test(arguments: [(false, 300), (true, 2000)])
    func aDownloadMayPauseForTheIdleTimeoutOrLongerIfRelayed(isRelayed: Bool, pause: Int) throws {
        var limits = Limits()
        limits.idleSeconds = 300
        let line = try Line(limits: limits) { _, exchange in
            if isRelayed { exchange.noteRelayed() }
            exchange.respond(200, body: .bytes(ByteBuffer(repeating: 0x61, count: 5 << 20)))
        }
        line.setReading(false)
        line.receive(get)
        line.pass(pause - 1)
        #expect(line.isOpen)
        line.pass(3)
        #expect(line.isOpen == isRelayed)
    }

    @Test func aClientGetsTimeToReadWhatItHasAccepted() {
        var watch = SendWatch()
        func hasExpired(at second: Int, accepted: UInt64) -> Bool {
            watch.hasExpired(
                unsent: 1, acknowledged: accepted, lastProgress: .zero, now: .seconds(second),
                Limits())
        }
        // Reading 128 KiB may take 120 s, and a pause 30 s more.
        var outcomes = [0, 149].map { hasExpired(at: $0, accepted: 128 << 10) }
        outcomes += [150, 299, 300].map { hasExpired(at: $0, accepted: 256 << 10) }
        #expect(outcomes == [false, false, false, false, true])
        outcomes = [301, 810, 811].map { hasExpired(at: $0, accepted: 1 << 40) }
        #expect(outcomes == [false, false, true])
    }

    @Test func aSlowBodyMovesFromItsBufferToASink() throws {
        let notes = Recorder<NotingSink.Note>()
        let line = try Line { _, exchange in
            exchange.readBody(
                limit: 100, onPiece: nil,
                whenSlow: { NotingSink(notes) { _ in exchange.respond(201, body: .empty) } },
                completion: { _ in exchange.respond(200, body: .empty) })
        }
        line.receive("PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 9\r\n\r\nabc")
        line.receive("de")
        line.pass(1)
        #expect(notes.all.isEmpty)
        line.pass(1)
        line.receive("fghi" + get)
        #expect(notes.all == [.piece(5), .piece(4), .end])
        #expect(line.sent().hasPrefix("HTTP/1.1 201"))
    }

    @Test func aHeldUpLoopDoesNotBlameItsClients() throws {
        let line = try Line()
        line.receive("GET / HTTP/1.1\r\n")
        line.loop.advance(by: .seconds(3600))
        line.loop.settle()
        #expect(line.isOpen)
    }

    @Test func drainingClosesIdleConnectionsAndFinishesOthers() throws {
        let kept = Recorder<Exchange>()
        let gone = Recorder<Int>()
        let line = try Line { _, exchange in kept.add(exchange) }
        line.receive(get)
        line.perform { line.shared.drain(grace: .seconds(60)) { gone.add(1) } }
        #expect(line.isOpen)
        line.perform { kept.all.first?.respond(200, body: .empty) }
        #expect(line.sent().contains("Connection: close\r\n"))
        #expect(!line.isOpen)
        #expect(gone.all == [1])

        let idle = try Line()
        idle.perform { idle.shared.drain(grace: .seconds(60)) { gone.add(2) } }
        #expect(idle.isOpen, "a request may be on its way")
        idle.loop.advance(by: idle.shared.limits.lastRequestTime)
        idle.loop.settle()
        #expect(gone.all == [1, 2])
        #expect(!idle.isOpen)
    }

    @Test func workForALoopIsDoneInOrder() throws {
        let kept = Recorder<Exchange>()
        let order = Recorder<Int>()
        let line = try Line { _, exchange in kept.add(exchange) }
        line.receive(get)
        let exchange = try #require(kept.all.first)
        for number in 0..<100 {
            exchange.enqueue { exchange in
                order.add(number)
                if number == 50 { exchange.respond(200, body: .empty) }
                if number == 60 { exchange.enqueue { _ in order.add(100) } }
            }
        }
        #expect(order.all.isEmpty)
        line.loop.settle()
        #expect(order.all == Array(0...100))
        #expect(line.responses() == 1)
    }

    @Test func bytesUnderstoodAreNotKept() throws {
        let line = try Line()
        // Every read ends within a head, so there is never a moment without pending bytes.
        let part = String((get + get + get).dropLast(10))
        line.receive(part)
        for _ in 0..<20_000 {
            line.receive(String(get.suffix(10)) + part)
        }
        #expect(line.connection.pending.storageCapacity < 4_096)
        #expect(line.responses() == 60_002)
    }
}
