import Access
import BucketMessages
import Bytes
package import HTTPServer
import Sockets

/// Serves the requests of S3 gateways in other processes, once their caller has been admitted.
package struct BucketRoute: Sendable {
    /// The most bytes of requests that a server holds at a time.
    private static let memory = MemoryBudget(bytes: 512 << 20)

    private let service: VolumeService

    package init(service: VolumeService) { self.service = service }

    package func serve(_ request: HTTPRequest, _ exchange: Exchange) {
        guard request.method == .post,
            let length = request.contentLength,
            (1...HostRequest.byteLimit).contains(length)
        else {
            return service.respond(
                exchange, to: request, 400, error: "this route is for weed's S3 gateway")
        }
        let keys = service.policy.gatewayTokens
        if keys.hasKey, keys.isRequired,
            (try? keys.verify(request.token, for: HostRequest.tokenSubject)) != .server
        {
            return service.respond(
                exchange, to: request, 401,
                error: "wrong jwt: the gateway needs this server's security.toml")
        }
        guard Self.memory.take(Int(length)) else {
            return fail(exchange, BucketError(.unavailable, "the server is overloaded"))
        }
        let anticipates = request.hasHeader(HostRequest.anticipationHeader)
        exchange.readBody(limit: length) { result in
            let body = try? result.get()
            exchange.loop.spawn {
                await respond(to: body ?? ByteBuffer(), anticipates: anticipates, exchange)
                Self.memory.release(Int(length))
            }
        }
    }

    private func respond(to body: ByteBuffer, anticipates: Bool, _ exchange: Exchange) async {
        do {
            var request = try HostRequest(decoding: body)
            request.anticipates = anticipates
            let reply = try await service.buckets.perform(
                request, on: exchange.loop, inputEnd: exchange.inputEnd)
            exchange.respond(200, body: .bytes(reply.body(for: request)))
        } catch {
            fail(exchange, error)
        }
    }

    private func fail(_ exchange: Exchange, _ error: BucketError) {
        let status: HTTPStatus = [.conflict, .sealed].contains(error.kind) ? 409 : 503
        exchange.respond(status, body: .bytes(ByteBuffer(string: error.description))) {
            $0.add("Content-Type", "text/plain; charset=utf-8")
            $0.add(HostRequest.errorHeader, error.kind.rawValue)
        }
    }
}
