internal import Synchronization

/// A thread-safe allowlist of IP networks that can be replaced at run time.
public final class NetworkList: Sendable {
    private let networks: Mutex<[IPNetwork]>

    /// Creates a list that allows `networks`.
    public init(_ networks: [IPNetwork]) { self.networks = Mutex(networks) }

    /// Whether the list has no entries.
    public var isEmpty: Bool { networks.withLock(\.isEmpty) }

    /// Returns whether the list allows the address `text`, or `nil` if the list is empty.
    public func admits(_ text: String) -> Bool? {
        networks.withLock { networks in
            guard !networks.isEmpty else { return nil }
            guard let address = IPAddress(text) else { return false }
            return networks.contains { $0.contains(address) || $0.isLocalhost(as: address) }
        }
    }

    /// Replaces all entries atomically.
    public func replace(with networks: [IPNetwork]) { self.networks.withLock { $0 = networks } }
}
