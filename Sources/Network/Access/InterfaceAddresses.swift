import Platform
import Locks
import Sockets

/// A cache of this machine's IP addresses, which are too slow to list for every request.
enum InterfaceAddresses {
    private static let lifetime = Duration.seconds(1)
    private static let cache = Mutex<(addresses: Set<String>, expiry: ContinuousClock.Instant)>(
        ([], .now))

    static func contains(_ address: String) -> Bool { all.contains(address) }

    static func contains(_ address: IPAddress) -> Bool { all.contains { IPAddress($0) == address } }

    private static var all: Set<String> {
        cache.withLock { cache in
            let now = ContinuousClock.now
            if now >= cache.expiry {
                cache = (Set(OwnAddresses.all.map(\.address)), now + lifetime)
            }
            return cache.addresses
        }
    }
}
