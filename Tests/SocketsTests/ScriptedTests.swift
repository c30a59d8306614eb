import Bytes
import Glibc
import Platform
import Sockets
import TestSupport
import Testing

/// A loop without a thread: the test gives it its turns, its time and what its sockets say.
@Suite struct ScriptedTests {
    /// Settles the loop repeatedly, because it is also idle each time that the socket is full.
    private func drain(_ socket: ScriptedSocket, on loop: Loop) {
        for _ in 0...socket.room.count { loop.settle() }
    }

    /// Bytes that come late, in any pieces, with interruptions and empty events, are echoed whole and in order
    /// through a socket that takes as little as it likes; every callback comes once.
    @Test func tornReadsAndWritesLoseNothing() {
        let seed = Seed("torn reads and writes").value
        for run in 0..<100 {
            var random = SeededGenerator(seed: seed &+ UInt64(run))
            let loop = Loops.manual().next()
            let socket = ScriptedSocket()
            let fill = Bool.random(using: &random) ? Int.random(in: 1...3000, using: &random) : 0
            var echo: Echo?
            loop.open(socket) { echo = Echo($0, fillCount: fill) }
            let length = Int.random(in: 0...20_000, using: &random)
            let content = (0..<length).map { _ in UInt8.random(in: 0...255, using: &random) }
            var rest = content[...]
            while !rest.isEmpty || Bool.random(using: &random) {
                if !rest.isEmpty, Int.random(in: 0..<3, using: &random) > 0 {
                    let count = Int.random(in: 1...min(7_000, rest.count), using: &random)
                    socket.arrivals.append(.bytes(Array(rest.prefix(count))))
                    rest = rest.dropFirst(count)
                }
                if Int.random(in: 0..<5, using: &random) == 0 { socket.arrivals.append(.nothing) }
                if Int.random(in: 0..<5, using: &random) == 0 {
                    socket.arrivals.append(.interruption)
                }
                if Bool.random(using: &random) {
                    let most = [0, 1, 100, 100_000].randomElement(using: &random) ?? 0
                    socket.room.append(Int.random(in: 0...most, using: &random))
                }
                if Bool.random(using: &random) { loop.turn() }
            }
            socket.arrivals.append(.end)
            drain(socket, on: loop)
            // what was asked for by `fill` and never came whole stays with nobody
            let isWhole =
                content.starts(with: socket.sent)
                && content.count - socket.sent.count < max(1, fill)
            #expect(isWhole, "seed \(seed &+ UInt64(run))")
            #expect(echo?.ends == [nil] && socket.isClosed, "seed \(seed &+ UInt64(run))")
            #expect(echo?.written == Array(repeating: true, count: echo?.asked ?? -1))
            #expect(echo.map { $0.checked >= $0.filledBytes } == true)
        }
    }

    @Test func buffersAndSharedSlicesKeepTheirOrderThroughShortWrites() {
        let seed = Seed("shared slices").value
        var random = SeededGenerator(seed: seed)
        let loop = Loops.manual().next()
        let socket = ScriptedSocket()
        var echo: Echo?
        loop.open(socket) { echo = Echo($0) }
        let content = (0..<20_000).map { _ in UInt8.random(in: 0...255, using: &random) }
        socket.room = (0..<400).map { _ in Int.random(in: 0...60, using: &random) }
        var rest = content[...]
        while !rest.isEmpty {
            let part = rest.prefix(Int.random(in: 0...40, using: &random))
            let isShared = Bool.random(using: &random)
            rest = rest.dropFirst(part.count)
            loop.perform {
                guard !isShared else { return echo?.connection.write(shared: part) ?? () }
                echo?.connection.write(ByteBuffer(bytes: Array(part)))
            }
        }
        drain(socket, on: loop)
        #expect(socket.sent == content, "seed \(seed)")
    }

    @Test func aFailureIsToldOnceAndWritesThatNeverLeftAreSaid() {
        let loop = Loops.manual().next()
        let socket = ScriptedSocket()
        var echo: Echo?
        loop.open(socket) { echo = Echo($0) }
        socket.room = [3, 0, 0, 0, 0, 0]
        socket.arrivals = [.bytes(Array("hello".utf8)), .failure(ECONNRESET)]
        loop.settle()
        #expect(echo?.ends == [SocketError(code: ECONNRESET)])
        #expect(echo?.written == [false])
        loop.perform { echo?.connection.close() }
        loop.settle()
        #expect(echo?.ends.count == 1)
    }

    /// A connection that is held back must not make the loop spin when the other side resets it.
    @Test func aFailureOfAConnectionThatIsNotReadingEndsIt() {
        let loop = Loops.manual().next()
        let socket = ScriptedSocket()
        var echo: Echo?
        loop.open(socket) { echo = Echo($0) }
        loop.perform { echo?.connection.isReading = false }
        socket.arrivals = [.bytes([1])]
        loop.settle()
        #expect(socket.sent.isEmpty)
        socket.hasFailed = true
        loop.settle()
        #expect(echo?.ends == [nil] && socket.isClosed)
    }

    @Test func holdingReadsBackKeepsWhatArrives() {
        let loop = Loops.manual().next()
        let socket = ScriptedSocket()
        var echo: Echo?
        loop.open(socket) { echo = Echo($0) }
        loop.perform { echo?.connection.isReading = false }
        socket.arrivals = [.bytes([1, 2, 3])]
        loop.settle()
        #expect(socket.sent.isEmpty)
        loop.perform { echo?.connection.isReading = true }
        loop.settle()
        #expect(socket.sent == [1, 2, 3])
    }

    @Test func writabilityFollowsWhatIsUnsent() {
        let loop = Loops.manual().next()
        let socket = ScriptedSocket()
        var echo: Echo?
        loop.open(socket) { echo = Echo($0) }
        socket.room = [10_000, 0, 10_000, 0]
        loop.perform {
            echo?.connection.write(ByteBuffer(repeating: 7, count: 70_000))
            #expect(echo?.connection.isWritable == false)
        }
        loop.turn()
        #expect(echo?.connection.isWritable == false && echo?.writable == 0)
        loop.settle()
        #expect(echo?.connection.isWritable == true && echo?.writable == 1)
        #expect(socket.sent.count == 70_000)
    }

    @Test func ourSideClosesAfterWhatWasWritten() {
        let loop = Loops.manual().next()
        let socket = ScriptedSocket()
        var echo: Echo?
        loop.open(socket) { echo = Echo($0) }
        socket.room = [1, 0, 1, 0]
        loop.perform {
            echo?.connection.write(ByteBuffer(string: "abc"))
            echo?.connection.closeOutput()
        }
        loop.turn()
        #expect(!socket.isOutputClosed)
        loop.settle()
        #expect(socket.sent == Array("abc".utf8) && socket.isOutputClosed && !socket.isClosed)
    }

    @Test func timersAreCalledInTheOrderOfTheirTimes() {
        let loop = Loops.manual().next()
        var calls: [String] = []
        loop.perform {
            loop.after(.seconds(3)) { calls.append("three") }
            loop.after(.seconds(1)) { calls.append("one") }
            loop.after(.seconds(1)) { calls.append("one, too") }
            loop.after(.seconds(2)) { calls.append("cancelled") }.cancel()
            loop.after(.zero) { calls.append("zero") }
        }
        loop.settle()
        #expect(calls == ["zero"])
        loop.advance(by: .milliseconds(999))
        loop.settle()
        #expect(calls.count == 1)
        loop.advance(by: .seconds(5))
        loop.settle()
        #expect(calls == ["zero", "one", "one, too", "three"])
    }

    @Test func aRepeatedTimerMakesUpForNothing() {
        let loop = Loops.manual().next()
        var calls = 0
        let timer = loop.perform { loop.every(.seconds(1)) { calls += 1 } }
        loop.advance(by: .seconds(10))
        loop.settle()
        #expect(calls == 1)
        loop.advance(by: .seconds(1))
        loop.settle()
        #expect(calls == 2)
        timer.cancel()
        loop.advance(by: .seconds(9))
        loop.settle()
        #expect(calls == 2)
    }

    @Test func aLargeBodyGetsFourMebibytesATurn() {
        let loop = Loops.manual().next()
        let socket = ScriptedSocket()
        var echo: Echo?
        loop.open(socket) {
            echo = Echo($0)
            $0.fill(ByteBuffer(capacity: 5 << 20), count: 5 << 20)
        }
        socket.arrivals = Array(repeating: .bytes(Array(repeating: 7, count: 256 << 10)), count: 21)
        loop.turn()
        #expect(echo?.checked == 4 << 20)
        loop.turn()
        #expect(echo?.filledBytes == 5 << 20)
        #expect(socket.arrivals.count == 1, "what follows it is not taken for a part of it")
    }

    /// Many timers, some cancelled, against a sorted list.
    @Test func anyTimersComeInOrder() {
        let seed = Seed("timers").value
        var random = SeededGenerator(seed: seed)
        let loop = Loops.manual().next()
        var expected: [(Int, Int)] = []
        var calls: [Int] = []
        loop.perform {
            for index in 0..<2000 {
                let delay = Int.random(in: 1...500, using: &random)
                let timer = loop.after(.milliseconds(delay)) { calls.append(index) }
                if Int.random(in: 0..<4, using: &random) == 0 {
                    timer.cancel()
                } else {
                    expected.append((delay, index))
                }
            }
        }
        for _ in 0..<50 {
            loop.advance(by: .milliseconds(10))
            loop.settle()
        }
        #expect(calls == expected.sorted { $0 < $1 }.map(\.1), "seed \(seed)")
    }
}
