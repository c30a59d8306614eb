import Glibc
import HTTPClient

/// The error of an HTTP request to the cluster, or of a local file involved in it.
package enum ClusterError: Error, Sendable, Equatable, CustomStringConvertible {
    /// No master responded; the payload has one reason per master.
    case noMaster([String])
    /// A server could not be reached, or disconnected before responding.
    case unreachable(what: String, address: String, why: String, wasSent: Bool = true)
    /// A server responded with an error.
    case refused(what: String, address: String, status: Int, text: String)
    /// A server's response was invalid.
    case malformed(what: String, address: String, why: String)
    /// A chunked file exists, but its content cannot be assembled.
    case incomplete(fid: String, why: String)
    /// A local file could not be read or written.
    case local(path: String, why: String)
    /// The text is not a valid file id.
    case badFileID(String)
    /// The user has stopped the command.
    case interrupted

    /// A message that says what failed, where, why, and what to do next.
    package var description: String {
        switch self {
        case .noMaster(let reasons):
            "cannot reach any master (\(reasons.joined(separator: "; "))): check that one is "
                + "running, or set -master=<host:port>"
        case .unreachable(let what, let address, let why, _):
            "\(what): \(address) is not responding: \(why); check that it is running and try again"
        case .refused(let what, let address, let status, let text):
            "\(what): \(address) returned status \(status)" + (text.isEmpty ? "" : ": \(text)")
        case .malformed(let what, let address, let why):
            "\(what): invalid response from \(address): \(why); check the address"
        case .incomplete(let fid, let why): "\(fid) cannot be read: \(why)"
        case .local(let path, let why): "\(path): \(why)"
        case .badFileID(let text):
            "\(String(text.prefix(64)).debugDescription) is not a file id, such as 3,01637037d6"
        case .interrupted: "interrupted"
        }
    }

    /// A short form of the message, for a list of errors from several servers.
    var why: String {
        guard case .unreachable(_, let address, let why, _) = self else { return description }
        return "\(address): \(why)"
    }

    /// The reason without the advice, for a notice about a wait.
    var cause: String {
        switch self {
        case .noMaster(let reasons): reasons.joined(separator: "; ")
        case .refused(_, _, _, let text) where !text.isEmpty: text
        default: why
        }
    }

    /// The status with which a server has refused the request, if it has.
    package var status: Int? {
        if case .refused(_, _, let status, _) = self { status } else { nil }
    }

    /// Whether a read that failed with this error has found the file missing or damaged.
    package var provesLoss: Bool {
        if case .incomplete = self { true } else { status == 404 || status == 500 }
    }

    /// Whether a change that failed with this error may have been made.
    var mayHaveEffect: Bool {
        if case .unreachable(_, _, _, let wasSent) = self {
            wasSent
        } else {
            isRetryable && status != 503
        }
    }

    /// Whether requests for other files would fail alike.
    var concernsAllFiles: Bool {
        if case .noMaster = self { true } else { [401, 403, 406].contains(status) }
    }

    /// Whether waiting may help a read; a 500 means damage there.
    var isPassing: Bool { isRetryable && status != 500 }

    /// Whether the request may succeed later or on another server.
    var isRetryable: Bool {
        switch self {
        case .noMaster, .unreachable: true
        case .refused(_, _, let status, _): status >= 500 || status == 429
        case .malformed, .incomplete, .local, .badFileID, .interrupted: false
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
