/// The failure of a call to another server.
public struct PeerError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The categories of failure.
    public enum Kind: Sendable, Equatable {
        /// The server has no such volume or collection.
        case notFound
        /// The call was rejected, and a retry will not help.
        case refused
        /// The call failed, but a retry may succeed.
        case failed
        /// The server did not respond.
        case unreachable
    }
    /// The category of this failure.
    public var kind: Kind
    /// The error message.
    public var description: String
    /// Whether a lookup failed because the leader knows that no server serves the volume.
    package var isOutage = false

    /// Creates an error.
    public init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }
}
