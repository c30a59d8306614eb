internal import Glibc
internal import HTTPClient

/// The error of an HTTP request to the cluster, or of a local file involved in it.
package enum ClusterError: Error, Sendable, Equatable, CustomStringConvertible {
    /// No master responded; the payload has one reason per master.
    case noMaster([String])
    /// A server could not be reached, or disconnected before responding.
    case unreachable(what: String, address: String, why: String)
    /// A server responded with an error.
    case refused(what: String, address: String, status: Int, text: String)
    /// A server's response was invalid.
    case malformed(what: String, address: String, why: String)
    /// A local file could not be read or written.
    case local(path: String, why: String)
    /// The text is not a valid file id.
    case badFileID(String)

    /// A message that says what failed, where, why, and what to do next.
    package var description: String {
        switch self {
        case .noMaster(let reasons):
            "cannot reach any master (\(reasons.joined(separator: "; "))): check that one is "
                + "running, or set -master=<host:port>"
        case .unreachable(let what, let address, let why):
            "\(what): \(address) is not responding: \(why); check that it is running and try again"
        case .refused(let what, let address, let status, let text):
            "\(what): \(address) returned status \(status)" + (text.isEmpty ? "" : ": \(text)")
        case .malformed(let what, let address, let why):
            "\(what): invalid response from \(address): \(why); check the address"
        case .local(let path, let why): "\(path): \(why)"
        case .badFileID(let text):
            "\"\(text.prefix(64))\" is not a file id, such as 3,01637037d6"
        }
    }

    /// A short form of the message, for a list of errors from several servers.
    var why: String {
        guard case .unreachable(_, let address, let why) = self else { return description }
        return "\(address): \(why)"
    }

    /// Whether the request may succeed later or on another server.
    var isRetryable: Bool {
        switch self {
        case .noMaster, .unreachable: true
        case .refused(_, _, let status, _): status >= 500 || status == 429
        case .malformed, .local, .badFileID: false
        }
    }

    /// Returns the error for a local file from an `errno` value.
    package static func local(_ path: String, code: CInt) -> ClusterError {
        .local(path: path, why: unsafe String(cString: strerror(code)))
    }

    /// Returns the underlying reason of a connection error.
    package static func reason(_ error: any Error) -> String {
        switch error {
        case ClientError.connect(_, let reason), ClientError.body(_, let reason): reason
        default: "\(error)"
        }
    }
}
