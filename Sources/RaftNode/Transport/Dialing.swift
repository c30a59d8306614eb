import Glibc
import Model
import Raft
import Sockets

/// Opens connections to other masters.
enum Dialing {
    /// Time for a connection to come about, once its name is resolved.
    static let connectTimeout = Duration.seconds(1)

    /// Connects; `then` is called once, on the loop, with the connection or why there is none, in a word.
    static func connect(
        _ address: String, on loop: Loop,
        _ then: @escaping (Result<Connection, InquiryFailure>) -> Void
    ) {
        guard let place = HostPort(address) else {
            return then(.failure(.unreachable("'\(address)' is not host:port")))
        }
        loop.connect(host: place.host, port: place.port, within: connectTimeout, tls: .raftClient) {
            result in
            then(result.mapError { .unreachable(reason($0)) })
        }
    }

    /// A failure in a word, as the waiting lines say it.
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
