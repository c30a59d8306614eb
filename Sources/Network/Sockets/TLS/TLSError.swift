import COpenSSL

/// Why certificates, keys or TLS settings cannot be used.
public struct TLSError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The error message.
    public let description: String

    /// Creates an error with the given message.
    public init(_ description: String) { self.description = description }

    /// Creates an error whose message is `text`, followed by the reason from OpenSSL's error queue.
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
