import Bytes

@testable import Sockets

/// An authority that lives in memory.
struct TestAuthority {
    let file: PEMFile
    private let authority: CertificateAuthority

    init(_ name: String) throws {
        let issued = try CertificateAuthority.create(name: name, days: 30)
        file = PEMFile(name: "\(name).crt", bytes: issued.certificate)
        authority = try CertificateAuthority(
            certificates: file, key: PEMFile(name: "\(name).key", bytes: issued.key))
    }

    func identity(_ name: String, hosts: [String] = [], days: Int = 2) throws -> TLSIdentity {
        let issued = try authority.issue(name: name, hosts: hosts, days: days)
        return TLSIdentity(
            chain: PEMFile(name: "\(name).crt", bytes: issued.certificate),
            key: PEMFile(name: "\(name).key", bytes: issued.key))
    }

    /// A context for mutual TLS within this authority, after `change`.
    func context(
        _ side: TLSOptions.Side, _ change: (inout TLSOptions) throws -> Void = { _ in }
    ) throws -> TLSContext {
        var options = TLSOptions(
            side: side, identity: try identity("node", hosts: ["a.test", "10.0.0.1"]),
            trust: .authorities(file))
        try change(&options)
        return try TLSContext(options)
    }
}

/// Records what happens to a connection.
final class Recorder: ConnectionEvents {
    let connection: Connection
    var bytes: [UInt8] = []
    private(set) var hasInputEnded = false
    private(set) var outdatedCalls = 0
    private(set) var ends: [SocketError?] = []

    init(_ connection: Connection) {
        self.connection = connection
        connection.events = self
    }

    func received(_ piece: ByteBuffer) { bytes += piece.readableBytesView }
    func filled(_ buffer: consuming ByteBuffer) { bytes += buffer.readableBytesView }
    func inputClosed() { hasInputEnded = true }
    func outdated() { outdatedCalls += 1 }
    func closed(_ error: SocketError?) { ends.append(error) }
}

/// A dialed and an accepted connection on one manual loop, with the test as their network.
final class TLSLink {
    let loop = Loops.manual().next()
    let clientSocket = ScriptedSocket()
    let serverSocket = ScriptedSocket()
    private(set) var client: Recorder?
    private(set) var server: Recorder?
    private(set) var dialError: SocketError?
    /// Everything that either side has sent.
    private(set) var wire: [UInt8] = []
    /// The size of the next piece that arrives.
    var pieceBytes: () -> Int = { .max }

    init(from dialer: TLSEndpoint, to acceptor: TLSAcceptor, host: String = "a.test") {
        loop.open(serverSocket) {
            acceptor.begin($0, among: PendingHandshakes(limit: 1)) { self.server = Recorder($0) }
        }
        loop.open(clientSocket) {
            dialer.secure($0, host: host, within: .seconds(3)) { result in
                switch result {
                case .success(let connection): self.client = Recorder(connection)
                case .failure(let error): self.dialError = error
                }
            }
        }
    }

    convenience init(_ client: TLSContext, _ server: TLSContext, host: String = "a.test") {
        self.init(
            from: TLSEndpoint("client", .client, policy: .required(client)),
            to: TLSAcceptor(TLSEndpoint("server", .server, policy: .required(server))), host: host)
    }

    /// Why the client failed, in the handshake or just after it.
    var failure: String { (dialError ?? client?.ends.first ?? nil).map { "\($0)" } ?? "" }

    /// A turn in which a socket stays full looks idle.
    private var isWaitingForRoom: Bool {
        loop.scripted.contains { $0.unsentBytes > 0 || $0.tls?.hasOutput == true }
    }

    /// Carries bytes both ways until nothing moves.
    func settle() {
        repeat {
            loop.settle()
        } while carry(clientSocket, serverSocket)
            || carry(serverSocket, clientSocket) || isWaitingForRoom
    }

    /// Sends a text from the client; returns whether the server's owner got it.
    func delivers(_ text: String = "secret") -> Bool {
        settle()
        server?.bytes = []
        loop.perform { client?.connection.write(ByteBuffer(string: text)) }
        settle()
        return server?.bytes == Array(text.utf8)
    }

    private func carry(_ source: ScriptedSocket, _ target: ScriptedSocket) -> Bool {
        var rest = source.takeSent()[...]
        wire += rest
        let hasMoved = !rest.isEmpty
        while !rest.isEmpty {
            let piece = rest.prefix(pieceBytes())
            target.arrivals.append(.bytes(Array(piece)))
            rest = rest.dropFirst(piece.count)
        }
        if case .end = target.arrivals.last { return hasMoved }
        guard source.isClosed || source.isOutputClosed else { return hasMoved }
        target.arrivals.append(.end)
        return true
    }
}
