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
        _ then: @escaping (Result<Connection, OneShotFailure>) -> Void
    ) {
        guard let place = HostPort(address) else {
            return then(.failure(.unreachable("'\(address)' is not host:port")))
        }
        loop.connect(host: place.host, port: place.port, within: connectTimeout, tls: .raftClient) {
            result in
            then(result.mapError { .unreachable(reason($0)) })
        }
    }

    /// Returns a short description of a failure for status messages.
    static func reason(_ error: SocketError) -> String {
        switch error.code {
        case ECONNREFUSED: refused
        case ETIMEDOUT: "timed out"
        case EHOSTUNREACH, ENETUNREACH: "no route"
        case ECONNRESET: "reset"
        default: error.isLookupFailure ? Bootstrap.lookupFailure + "\(error)" : "\(error)"
        }
    }

    /// The reason given when nothing listens at the address.
    static let refused = Bootstrap.refusal
}
