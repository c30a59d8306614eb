internal import COpenSSL

/// Why certificates, keys or TLS settings cannot be used.
public struct TLSError: Error, Sendable, Equatable, CustomStringConvertible {
    /// What is wrong, and where.
    public let description: String

    /// An error with this text.
    public init(_ description: String) { self.description = description }

    /// An error with this text and the reason that OpenSSL gives.
    init(library text: String) { description = "\(text): \(TLSError.takeReason())" }

    /// Empties this thread's OpenSSL error queue, and returns the reason of its first entry.
    static func takeReason() -> String {
        defer { ERR_clear_error() }
        guard let text = unsafe ERR_reason_error_string(ERR_peek_error()) else {
            return "unknown error"
        }
        return unsafe String(cString: text)
    }
}
