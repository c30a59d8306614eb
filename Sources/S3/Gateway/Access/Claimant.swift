import Sockets

/// Whose share of a gateway's memory and image workers a request uses.
struct Claimant: Hashable, Sendable {
    /// The callers that share a budget; the numbers are ``Identity/keyID``.
    enum Group: Hashable, Sendable {
        case anonymous
        /// The holders of one key's presigned URLs and forms, who may be anybody.
        case presigned(Int)
        /// The clients that have the key itself.
        case signed(Int)
    }

    var group = Group.anonymous
    /// The client, so that one public caller cannot take the whole share of the others.
    let address: IPAddress?

    /// Whether the callers of the group need no key of their own.
    var isPublic: Bool { if case .signed = group { false } else { true } }
}
