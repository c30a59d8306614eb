import Bytes
package import Model
import Sockets

/// An HTTP proxy through which connections are opened with `CONNECT`.
package struct Tunnel: Sendable, Equatable, CustomReflectable {
    /// Why no connection was opened.
    struct Failure: Error { let reason: String }

    typealias Completion = (Result<Connection, Failure>) -> Void

    /// The time that the proxy gets to reach the server, and again the time for the TLS handshake.
    fileprivate static let timeout = Duration.seconds(10)

    package let proxy: HostPort
    /// The value of the `Proxy-Authorization` header.
    package let authorization: String?
    /// The setting that names the proxy, for messages.
    private let setting: String

    package init(proxy: HostPort, authorization: String?, setting: String) {
        self.proxy = proxy
        self.authorization = authorization
        self.setting = setting
    }

    /// Keeps interpolation and `dump` from printing the password.
    package var customMirror: Mirror { Mirror(self, children: [:]) }

    /// Connects to `server` through the proxy; TLS ends at the server, so the proxy reads nothing.
    func connect(
        to server: HostPort, on loop: Loop, within limit: Duration, tls: TLSEndpoint?,
        _ then: @escaping Completion
    ) {
        func fail(_ problem: String) {
            then(.failure(Failure(reason: "the proxy \(proxy) of \(setting) \(problem)")))
        }
        let headers = authorization.map { [(name: "Proxy-Authorization", value: $0)] } ?? []
        let head = ClientRequest.head("CONNECT", "\(server)", to: "\(server)", headers: headers)
        loop.connect(host: proxy.host, port: proxy.port, within: limit) { result in
            switch result {
            case .failure(let error): fail("cannot be reached: \(error)")
            case .success(let connection):
                connection.events = ConnectResponse(on: connection, loop) { problem in
                    if let problem { return fail(problem) }
                    guard let tls else { return then(.success(connection)) }
                    tls.secure(connection, host: server.host, within: Self.timeout) {
                        then($0.mapError { Failure(reason: "\($0)") })
                    }
                }
                connection.write(head)
            }
        }
    }
}

/// Waits for a proxy's response to `CONNECT`.
private final class ConnectResponse: ConnectionEvents {
    private static let headLimit = 64 << 10

    private let connection: Connection
    private let loop: Loop
    private var pending = ByteBuffer()
    private var timer: LoopTimer?
    private var then: ((_ problem: String?) -> Void)?

    init(on connection: Connection, _ loop: Loop, then: @escaping (String?) -> Void) {
        self.connection = connection
        self.loop = loop
        self.then = then
        timer = loop.after(Tunnel.timeout) { self.finish("did not answer in time") }
    }

    func received(_ bytes: ByteBuffer) {
        pending.writeImmutableBuffer(bytes)
        do {
            if let head = try ResponseHead.take(from: &pending, hasBody: false) {
                finish((200..<300).contains(head.status) ? nil : "answered \(head.status)")
            } else if pending.readableBytes > Self.headLimit {
                finish("sent too many headers")
            }
        } catch {
            finish("does not speak HTTP")
        }
    }

    func inputClosed() { closed(nil) }
    func closed(_ error: SocketError?) { finish("closed the connection") }

    private func finish(_ problem: String?) {
        guard let then = then.take() else { return }
        timer.take()?.cancel()
        if problem != nil { connection.close() }
        // The connection is still delivering plaintext, so TLS begins after this event.
        loop.later { [connection] in
            then(problem ?? (connection.isWritable ? nil : "closed the connection"))
        }
    }
}
