import Locks
import Model
import Sockets

/// The host names under which a server knows that it is meant.
///
/// The owner of any other name can point it at this server after a browser has loaded a page from it
/// (DNS rebinding). The browser then lets that page use the server as its own.
package final class HostNames: Sendable {
    private let names = Mutex<Set<String>>(["localhost"])

    /// Accepts further names; each may have a port.
    package func insert(_ hosts: some Sequence<String>) {
        let new = hosts.map(Self.name)
        names.withLock { $0.formUnion(new) }
    }

    /// Returns whether the value of a `Host` header is an IP address or one of the names.
    package func contains(_ host: String) -> Bool {
        let name = Self.name(in: host)
        return IPAddress(name) != nil || names.withLock { $0.contains(name) }
    }

    /// Returns a host without its port, brackets and final dot, in lower case.
    private static func name(in host: String) -> String {
        let bare = IPAddress(host) != nil ? host : HostPort(host)?.host ?? host
        let name = bare.lowercased().filter { $0 != "[" && $0 != "]" }
        return name.hasSuffix(".") ? String(name.dropLast()) : name
    }
}
