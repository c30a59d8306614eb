/// An allow list of IP networks.
public struct NetworkList: Sendable {
    private let networks: [IPNetwork]

    /// Creates a list that allows `networks`.
    public init(_ networks: [IPNetwork]) { self.networks = networks }

    /// Whether the list has no entries.
    public var isEmpty: Bool { networks.isEmpty }

    /// Returns whether every entry is a loopback network, or a single address for which `isOwn` holds.
    package func hasOnly(_ isOwn: (IPAddress) -> Bool) -> Bool {
        networks.allSatisfy { ($0.bits == 128 || $0.first.isLoopback) && isOwn($0.first) }
    }

    /// Returns whether the list allows `address`, or `nil` if the list is empty.
    public func admits(_ address: IPAddress?) -> Bool? {
        guard !networks.isEmpty else { return nil }
        guard let address else { return false }
        return networks.contains { $0.contains(address) || $0.isLocalhost(as: address) }
    }
}
