/// Tells whether a caller's address belongs to one of some hosts, given by name or number.
///
/// The names are looked up again when a caller is at none of their known addresses, because a host
/// may have moved. An address counts until a successful lookup no longer has it.
public struct HostTable: Sendable {
    private let resolver: Resolver

    /// A table that asks `resolver`.
    public init(resolver: Resolver = .shared) { self.resolver = resolver }

    /// Starts lookups of hosts that are expected to call.
    public func prepare(_ hosts: Set<String>) {
        for host in hosts { resolver.lookUp(host) }
    }

    /// Whether one of the hosts is known to have an address; never waits.
    ///
    /// If none has, the names are looked up for the caller's next attempt.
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

    /// Whether one of the hosts has an address; waits for lookups until the first one matches.
    public func contains(_ address: String, in hosts: Set<String>) async -> Bool {
        if isKnown(address, in: hosts) { return true }
        guard let address = IPAddress(address) else { return false }
        let (answers, feed) = AsyncStream.makeStream(of: [String].self)
        for host in hosts { resolver.lookUp(host) { feed.yield((try? $0.get()) ?? []) } }
        for await found in answers.prefix(hosts.count)
        where found.contains(where: { IPAddress($0) == address }) {
            return true
        }
        return false
    }
}
