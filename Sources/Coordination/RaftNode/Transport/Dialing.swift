import Glibc
import Model
import Raft
import Sockets

/// Opens connections to other masters.
enum Dialing {
    /// The connect timeout, excluding the name lookup.
    static let connectTimeout = Duration.seconds(1)

    /// Connects to `address`, and calls `then` once on the loop.
    static func connect(
        _ address: String, on loop: Loop,
        _ then: @escaping (Result<Connection, ContactFailure>) -> Void
    ) {
        guard let place = HostPort(address) else {
            return then(.failure(.other("'\(address)' is not host:port")))
        }
        loop.connect(host: place.host, port: place.port, within: connectTimeout, tls: .raftClient) {
            result in
            then(result.mapError(reason))
        }
    }

    /// Returns what a socket's error says about the address.
    static func reason(_ error: SocketError) -> ContactFailure {
        switch error.code {
        case ECONNREFUSED: .refused
        case ETIMEDOUT: .other("timed out")
        case EHOSTUNREACH, ENETUNREACH: .other("no route")
        case ECONNRESET: .other("reset")
        default: error.isLookupFailure ? .lookup("\(error)") : .other("\(error)")
        }
    }
}
