import Locks
import Platform

/// Counts the accepted connections of each client on all ports, so that none can take them all.
///
/// Nothing is closed to make room. A client that holds many connections reaches each limit earlier
/// instead, whether its connections are idle, slow or busy.
enum ConnectionHolders {
    private static let counts = Mutex<[IPAddress: Int]>([:])

    /// Returns how many connections the client at `address` holds.
    static func held(by address: IPAddress) -> Int { counts.withLock { $0[client(address)] ?? 0 } }

    /// Counts a connection: 1 when it opens, and -1 when it closes.
    static func count(_ change: Int, for address: IPAddress) {
        DescriptorBudget.countConnections(change)
        let client = client(address)
        counts.withLock { counts in
            let count = (counts[client] ?? 0) + change
            assert(count >= 0, "a connection was counted as closed twice")
            counts[client] = count > 0 ? count : nil
        }
    }

    /// An IPv6 host may use any address of its /64 network, so that network is one client.
    private static func client(_ address: IPAddress) -> IPAddress {
        address.high == 0 ? address : IPAddress(high: address.high, low: 0)
    }
}

extension Connection {
    /// Returns whether a port with this `limit` may keep the connection, as one of `count`.
    ///
    /// The client must leave as many places as it holds connections, up to an eighth of the limit.
    package func fits(asOneOf count: Int, limit: Int) -> Bool {
        count + min(heldByClient, limit / 8) <= limit
    }
}
