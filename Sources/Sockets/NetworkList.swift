internal import Synchronization

/// Addresses and networks that are let in; can be exchanged while servers ask.
public final class NetworkList: Sendable {
    private let networks: Mutex<[IPNetwork]>

    /// A list of these.
    public init(_ networks: [IPNetwork]) { self.networks = Mutex(networks) }

    /// Whether nobody is on it.
    public var isEmpty: Bool { networks.withLock(\.isEmpty) }

    /// Whether an address is on it; `nil` when nobody is.
    public func admits(_ text: String) -> Bool? {
        networks.withLock { networks in
            guard !networks.isEmpty else { return nil }
            guard let address = IPAddress(text) else { return false }
            return networks.contains { $0.contains(address) || $0.isLocalhost(as: address) }
        }
    }

    /// Puts others in the place of those that are on it.
    public func replace(with networks: [IPNetwork]) { self.networks.withLock { $0 = networks } }
}
