import Sockets
import Testing

@testable import RPC

/// When a silent caller is pinged, and when it is given up.
@Suite struct KeepaliveTests {
    private let loop = Loops.manual().next()
    private let socket = ScriptedSocket()

    init() {
        loop.open(socket) {
            $0.events = HTTP2Connection($0, isServer: true, silence: KeepaliveSettings())
        }
        // what every client begins with
        hear(Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8) + [0, 0, 0, 4, 0, 0, 0, 0, 0])
        _ = socket.takeSent()
    }

    private func hear(_ bytes: [UInt8]) {
        socket.arrivals.append(.bytes(bytes))
        loop.settle()
    }

    private func pass(_ seconds: Int) {
        for _ in 0..<seconds {
            loop.advance(by: .seconds(1))
            loop.settle()
        }
    }

    /// How many pings that ask were sent.
    private func pings() -> Int {
        var rest = socket.takeSent()[...]
        var count = 0
        while rest.count >= 9 {
            let frame = Array(rest.prefix(9))
            if frame[3] == 6, frame[4] == 0 { count += 1 }
            rest = rest.dropFirst(9 + Int(frame[0]) << 16 + Int(frame[1]) << 8 + Int(frame[2]))
        }
        return count
    }

    /// A ping that answers, or asks.
    private func ping(isResponse: Bool) -> [UInt8] {
        [0, 0, 8, 6, isResponse ? 1 : 0, 0, 0, 0, 0] + [UInt8](repeating: 0, count: 8)
    }

    @Test("An idle connection whose pings are answered is never closed")
    func responded() {
        for _ in 0..<30 {
            pass(60)
            #expect(pings() == 1)
            hear(ping(isResponse: true))
        }
        #expect(!socket.isClosed)
    }

    @Test("One that says goodbye is closed, as its next call would get no answer")
    func leaving() {
        hear([0, 0, 8, 7, 0, 0, 0, 0, 0] + [UInt8](repeating: 0, count: 8))
        #expect(socket.isClosed)
    }

    @Test("One that talks is not pinged")
    func talking() {
        for _ in 0..<30 {
            pass(39)
            hear(ping(isResponse: false))
        }
        #expect(pings() == 0 && !socket.isClosed)
    }

    @Test("One that does not answer is closed after 20 seconds more")
    func silent() {
        pass(59)
        #expect(pings() == 0)
        pass(1)
        #expect(pings() == 1)
        pass(19)
        #expect(!socket.isClosed)
        pass(1)
        #expect(socket.isClosed)
        // its timer is gone with it
        pass(600)
        #expect(pings() == 0)
    }
}
