/// The headers with which a caller checks, over HTTP or gRPC, that it has reached the right server.
///
/// Servers that do not know these headers ignore them; see `docs/internals/connections.md`.
package enum IdentityHeader {
    /// The request header: the dialed `host:port`, then a space and the expected identity, if any.
    package static let expected: StaticString = "x-weed-peer"
    /// The response header of a server that accepts the request, with its advertised address.
    package static let accepted: StaticString = "x-weed-identity"
    /// The response header of a server that is not the expected one, with its advertised address.
    package static let refused: StaticString = "x-weed-wrong-peer"

    /// Returns whether two addresses or ids are equal, apart from case and IPv6 brackets.
    static func areEqual(_ one: some StringProtocol, _ other: some StringProtocol) -> Bool {
        func normalized(_ text: some StringProtocol) -> String {
            text.lowercased().filter { $0 != "[" && $0 != "]" }
        }
        return one == other || normalized(one) == normalized(other)
    }
}

/// The identities of a server, which decide whether a request was meant for it.
public struct LocalIdentity: Sendable {
    /// A server's answer to a caller that has asked who it is.
    package struct Verdict: Sendable, Equatable {
        /// Whether the server may act on the request.
        package let isAccepted: Bool
        /// The `host:port` that the server advertises.
        package let address: String

        /// The name of the response header that carries ``address``.
        package var header: StaticString {
            isAccepted ? IdentityHeader.accepted : IdentityHeader.refused
        }

        /// The error message of a refusal.
        package var refusal: String { "the request was meant for another server than \(address)" }
    }

    private let address: @Sendable () -> String
    private let ids: @Sendable () -> [String]

    /// Creates the identity of a server from its advertised `host:port` and its persistent ids.
    ///
    /// Both closures are called on event loops, and must not block.
    public init(
        address: @escaping @Sendable () -> String, ids: @escaping @Sendable () -> [String]
    ) {
        self.address = address
        self.ids = ids
    }

    /// Judges the value of a request's ``IdentityHeader/expected``.
    ///
    /// `host` is the `Host` header of an HTTP request. If it differs from the dialed address, a
    /// server that does not know the header has relayed one that was meant for itself, and the result is `nil`.
    package func verdict(on value: String, host: String? = nil) -> Verdict? {
        let parts = value.split(separator: " ", maxSplits: 1)
        guard let dialed = parts.first, host.map({ $0 == dialed }) != false else { return nil }
        let own = address()
        let isAccepted =
            parts.count == 1 || ([own] + ids()).contains { IdentityHeader.areEqual($0, parts[1]) }
        return Verdict(isAccepted: isAccepted, address: own)
    }
}
