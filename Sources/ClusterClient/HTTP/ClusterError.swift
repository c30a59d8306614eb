internal import Glibc
internal import HTTPClient

/// Why something that was asked of the cluster was not done.
package enum ClusterError: Error, Sendable, Equatable, CustomStringConvertible {
    /// No master of the list answered; one reason each.
    case noMaster([String])
    /// A server could not be reached, or went away before it had answered.
    case unreachable(what: String, address: String, why: String)
    /// A server answered and did not do it.
    case refused(what: String, address: String, status: Int, text: String)
    /// An answer that means nothing.
    case malformed(what: String, address: String, why: String)
    /// A file of this machine could not be read or written.
    case local(path: String, why: String)
    /// What was given is no file id.
    case badFileID(String)

    /// What, where, why, and what to do next.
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

    /// Why a server could not be asked, in a list of such reasons.
    var why: String {
        guard case .unreachable(_, let address, let why) = self else { return description }
        return "\(address): \(why)"
    }

    /// Whether another server or a little later may do what this one did not.
    var isWorthAnotherTry: Bool {
        switch self {
        case .noMaster, .unreachable: true
        case .refused(_, _, let status, _): status >= 500 || status == 429
        case .malformed, .local, .badFileID: false
        }
    }

    /// A reason of the operating system.
    package static func local(_ path: String, code: CInt) -> ClusterError {
        .local(path: path, why: unsafe String(cString: strerror(code)))
    }

    /// What was wrong with a connection, without the layers it failed through.
    package static func reason(_ error: any Error) -> String {
        switch error {
        case ClientError.connect(_, let reason), ClientError.body(_, let reason): reason
        default: "\(error)"
        }
    }
}
