import Bytes
import Glibc
import HTTPClient
import Sockets
import Testing

@Suite("How the client ends connections", .timeLimit(.minutes(1)))
struct ResetTests {
    /// Reports how its connection ended: with the error code of a reset, or 0.
    private final class Observer: ConnectionEvents {
        let connection: Connection
        let responses: Bool
        let report: AsyncStream<CInt>.Continuation

        init(_ connection: Connection, responses: Bool, _ report: AsyncStream<CInt>.Continuation) {
            self.connection = connection
            self.responses = responses
            self.report = report
        }

        func received(_ bytes: ByteBuffer) {
            guard responses else { return }
            connection.write(ByteBuffer(string: "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"))
        }

        func inputClosed() { connection.close() }

        func closed(_ error: SocketError?) { report.yield(error?.code ?? 0) }
    }

    /// Sends a body without a length, and ends the connection.
    private final class Unframed: ConnectionEvents {
        let connection: Connection

        init(_ connection: Connection, resets: Bool) {
            self.connection = connection
            connection.setResetsOnClose(resets)
        }

        func received(_ bytes: ByteBuffer) {
            connection.write(ByteBuffer(string: "HTTP/1.1 200 OK\r\n\r\npart"))
            connection.closeWhenWritten()
        }

        func inputClosed() { connection.close() }

        func closed(_ error: SocketError?) {}
    }

    @Test("a body without a length is whole only after an orderly close", arguments: [false, true])
    func unframed(isReset: Bool) async throws {
        let listener = try await Listener.start(
            host: "127.0.0.1", port: 0, on: .shared,
            accept: { $0.events = Unframed($0, resets: isReset) })
        let address = "127.0.0.1:\(listener.port)"
        let client = HTTPClient(loops: .shared)
        let response = try? await client.send {
            ClientRequest(
                address: address, head: ClientRequest.head("GET", "/", to: address, headers: []))
        }
        #expect(response?.body.readableBytes == (isReset ? nil : 4))
        client.shutdown()
        await listener.close()
    }

    @Test("a request that times out is reset, an idle connection is not", arguments: [false, true])
    func ending(hasResponded: Bool) async throws {
        let (ends, report) = AsyncStream.makeStream(of: CInt.self)
        let listener = try await Listener.start(
            host: "127.0.0.1", port: 0, on: .shared,
            accept: { $0.events = Observer($0, responses: hasResponded, report) })
        let address = "127.0.0.1:\(listener.port)"
        let client = HTTPClient(loops: .shared)
        let response = try? await client.send {
            var request = ClientRequest(
                address: address, head: ClientRequest.head("GET", "/", to: address, headers: []))
            if !hasResponded { request.timeout = .milliseconds(50) }
            return request
        }
        #expect((response != nil) == hasResponded)
        client.shutdown()
        #expect(await ends.first { _ in true } == (hasResponded ? 0 : ECONNRESET))
        await listener.close()
    }
}
