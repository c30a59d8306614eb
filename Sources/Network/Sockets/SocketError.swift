import Glibc
import Platform

/// An error from a socket, a DNS lookup or TLS.
public struct SocketError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The error code, normally an `errno` value.
    ///
    /// After a failed DNS lookup, it is 0 if the host is unknown, and otherwise a negative `EAI_`
    /// value.
    public let code: CInt

    /// The description of a TLS failure.
    private var tlsReason: String?
    /// Whether a TLS handshake failed: nothing that was written has reached the peer's application.
    public private(set) var isHandshakeFailure = false

    /// A failure with an `errno` value.
    public init(code: CInt) { self.code = code }

    /// A failure of an established TLS session.
    init(tls reason: String) {
        code = EPROTO
        tlsReason = "TLS error: \(reason)"
    }

    /// A failure to establish a TLS session.
    init(handshake reason: String) {
        code = EPROTO
        tlsReason = "TLS handshake failed: \(reason)"
        isHandshakeFailure = true
    }

    /// A failure of `getaddrinfo`.
    init(lookup code: CInt) {
        // EAI_NODATA, a GNU extension: the name exists and has no address.
        let noData: CInt = -5
        self.code = code == EAI_NONAME || code == noData ? 0 : code
    }

    /// No name server knows the host.
    public static let noSuchHost = SocketError(code: 0)
    /// No name server responded; a later lookup may succeed.
    public static let lookupFailed = SocketError(code: EAI_AGAIN)
    /// The operation timed out.
    public static let timedOut = SocketError(code: ETIMEDOUT)

    /// The process has no file descriptor to spare.
    package static let noDescriptor = SocketError(code: EMFILE)

    /// Whether the error is a timeout.
    public var isTimeout: Bool { code == ETIMEDOUT }

    /// Whether a name could not be resolved.
    public var isLookupFailure: Bool { code <= 0 }

    /// The error message, such as `Connection refused`.
    public var description: String {
        if let tlsReason { return tlsReason }
        if code == 0 { return "no such host" }
        if code < 0 { return unsafe String(cString: gai_strerror(code)) }
        return unsafe String(cString: strerror(code)) + Shortage.advice(for: code)
    }
}
