import Flags
import Glibc
import Platform
import Sockets

/// The address that a server advertises to clients and peers.
struct AdvertisedAddress: Sendable, Equatable {
    /// A host name or an address, without port.
    let host: String
    /// How the address was chosen, for the start-up report.
    let reason: String

    /// Chooses `-ip`, else `-ip.bind`, else the first non-loopback address, else 127.0.0.1.
    static func choose(flag: String?, bind: String? = nil) throws -> AdvertisedAddress {
        // A wildcard address cannot be advertised, because clients cannot connect to it.
        if let flag, !["0.0.0.0", "::"].contains(flag) {
            try HostSetting.check(flag, "ip")
            return AdvertisedAddress(host: flag, reason: "from the ip setting")
        }
        // A server bound to a specific address is reachable only there.
        if let bind, HostSetting.isHost(bind), !["0.0.0.0", "::"].contains(bind) {
            return AdvertisedAddress(
                host: bind, reason: "from the ip.bind setting; override with -ip=<host>")
        }
        guard let found = OwnAddresses.all.first else {
            return AdvertisedAddress(
                host: "127.0.0.1",
                reason: "this machine has no other address; override with -ip=<host>")
        }
        return AdvertisedAddress(
            host: found.address,
            reason: "detected on interface \(found.interface); override with -ip=<host>")
    }

    /// Strips the brackets from an IPv6 literal.
    static func bare(_ host: String) -> String {
        guard host.hasPrefix("["), host.hasSuffix("]"), host.contains(":") else { return host }
        return String(host.dropFirst().dropLast())
    }
}
