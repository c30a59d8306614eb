/// Checks whether a caller's IP address belongs to a set of host names or addresses.
///
/// On a miss the names are resolved again, because a host may have moved. An address stays valid
/// until a successful lookup no longer returns it.
public struct HostTable: Sendable {
    private let resolver: Resolver

    /// Creates a table that uses `resolver`.
    public init(resolver: Resolver = .shared) { self.resolver = resolver }

    /// Starts DNS lookups of hosts that are expected to connect.
    public func prepare(_ hosts: Set<String>) {
        for host in hosts { resolver.lookUp(host) }
    }

    /// Returns whether `address` is a cached address of one of `hosts`, without waiting.
    ///
    /// A miss starts DNS lookups in the background, so that a later call can succeed.
    public func isKnown(_ address: String, in hosts: Set<String>) -> Bool {
        guard let address = IPAddress(address) else { return false }
        if address.isLoopback, hosts.contains("localhost"),
            ["127.0.0.1", "::1"].contains(where: { IPAddress($0) == address })
        {
            return true
        }
        let isKnown = hosts.contains { resolver.known($0).contains { IPAddress($0) == address } }
        if !isKnown { prepare(hosts) }
        return isKnown
    }

    /// Returns whether one of `hosts` resolves to `address`, waiting for lookups if necessary.
    public func contains(_ address: String, in hosts: Set<String>) async -> Bool {
        if isKnown(address, in: hosts) { return true }
        guard let address = IPAddress(address) else { return false }
        let (responses, feed) = AsyncStream.makeStream(of: [String].self)
        for host in hosts { resolver.lookUp(host) { feed.yield((try? $0.get()) ?? []) } }
        for await found in responses.prefix(hosts.count)
        where found.contains(where: { IPAddress($0) == address }) {
            return true
        }
        return false
    }
}
