import Bytes
import HTTPServer
import Sockets
import Synchronization
import Testing

/// Answers with what it was sent.
private final class Echo: ConnectionEvents {
    private let connection: Connection

    init(_ connection: Connection) { self.connection = connection }

    func received(_ bytes: ByteBuffer) { connection.write(bytes) }
    func inputClosed() { connection.close() }
    func closed(_ error: SocketError?) {}
}

@Suite(OwnThread()) struct TakeoverTests {
    private static let magic: [UInt8] = [0xD3, 0x41, 0x42, 0x43]

    /// Runs `body` with a server that hands connections over, and the first bytes it handed over.
    private func withTakeover(
        limits: Limits = Limits(), _ body: (HTTPServer, Recorder<[UInt8]>) async throws -> Void
    ) async throws {
        let handed = Recorder<[UInt8]>()
        let takeover = Takeover(magic: TakeoverTests.magic) { connection, bytes in
            handed.add(Array(bytes.readableBytesView))
            connection.events = Echo(connection)
            connection.write(bytes)
        }
        let server = try await HTTPServer.start(
            host: "127.0.0.1", port: 0, loops: .shared, limits: limits, logger: silent,
            takeover: takeover,
            handler: Closure { _, exchange in
                exchange.respond(200, body: .bytes(ByteBuffer(string: "x")))
            }
        )
        do {
            try await body(server, handed)
        } catch {
            await server.shutdown(grace: .zero)
            throw error
        }
        await server.shutdown(grace: .zero)
    }

    @Test func handsOverWhatWasReceived() async throws {
        try await withTakeover { server, handed in
            let client = try Client(port: server.port)
            try client.send(TakeoverTests.magic + [1, 2, 3])
            var echoed: [UInt8] = []
            while echoed.count < 7, let more = try client.receive() { echoed += more }
            #expect(echoed == TakeoverTests.magic + [1, 2, 3])
            try client.send([9, 8])
            #expect(try client.receive() == [9, 8])
            client.shutdownWrite()
            #expect(try client.isClosedByServer())
            #expect(handed.all == [TakeoverTests.magic + [1, 2, 3]])
        }
    }

    @Test func waitsForAllOfTheMagic() async throws {
        try await withTakeover { server, handed in
            let client = try Client(port: server.port)
            for byte in TakeoverTests.magic.dropLast() {
                try client.send([byte])
                try await Task.sleep(for: .milliseconds(2))
            }
            #expect(handed.all.isEmpty)
            try client.send([TakeoverTests.magic[3], 7])
            _ = try await handed.wait(for: 1)
            // a client that ends within it is closed
            let cut = try Client(port: server.port)
            try cut.send([TakeoverTests.magic[0]])
            cut.shutdownWrite()
            #expect(try cut.isClosedByServer())
            #expect(handed.all.count == 1)
        }
    }

    @Test func leavesOthersAlone() async throws {
        try await withTakeover { server, handed in
            let client = try Client(port: server.port)
            #expect(try client.ask("GET / HTTP/1.1\r\nHost: a\r\n\r\n").status == 200)
            // not at the beginning of the connection: refused like any garbage
            try client.send(TakeoverTests.magic)
            #expect(try client.readResponse()?.status == 400)
            let similar = try Client(port: server.port)
            try similar.send([0xD3, 0x41, 0x42, 0x44])
            #expect(try similar.readResponse()?.status == 400)
            #expect(handed.all.isEmpty)
        }
    }

    @Test func doesNotCountThem() async throws {
        var limits = Limits()
        limits.connections = 1
        try await withTakeover(limits: limits) { server, handed in
            let taken = try Client(port: server.port)
            try taken.send(TakeoverTests.magic)
            _ = try await handed.wait(for: 1)
            let client = try Client(port: server.port)
            #expect(try client.ask("GET / HTTP/1.1\r\nHost: a\r\n\r\n").status == 200)
        }
    }
}
