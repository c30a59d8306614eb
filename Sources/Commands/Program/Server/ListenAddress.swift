import ClusterClient
import CommandSupport
import Log
import Model
import Platform
import Sockets

/// Resolves the address that a server listens on, and checks it against the advertised address.
struct ListenAddress: Sendable, Equatable {
    /// How long start-up waits for the host name to resolve and its address to come up.
    static let timeout = Duration.seconds(30)

    /// The configured host name or address.
    let host: String
    /// The local addresses that the host resolves to.
    let bound: [String]

    /// Waits until a host can be listened on; at boot the network and DNS may come up later.
    static func wait(
        for host: String, flag: String = "ip.bind", within timeout: Duration = timeout,
        pause: Duration = .milliseconds(250), resolver: Resolver = .shared, logger: Logger
    ) async throws(CommandFailure) -> ListenAddress {
        let deadline = ContinuousClock.now + timeout
        var logged: SocketError?
        while true {
            do throws(SocketError) {
                let bound = try await Listener.localAddresses(
                    of: host.isEmpty ? "0.0.0.0" : host, resolver: resolver)
                return ListenAddress(host: host, bound: bound)
            } catch {
                guard StartFailure.isTemporary(error), ContinuousClock.now < deadline else {
                    throw StartFailure.make(error, bind: host, port: nil, "port", bindFlag: flag)
                }
                if error != logged {
                    logger.warning(
                        "cannot listen on \(host) yet: \(error); retrying for up to \(Int(timeout / .seconds(1))) s"
                    )
                }
                logged = error
            }
            try? await Task.sleep(for: pause)
        }
    }

    /// The host, with its addresses if it is a name.
    var text: String { bound == [host] ? host : "\(host) (\(bound.joined(separator: ", ")))" }

    /// Returns a warning if the server is certainly unreachable at its advertised host.
    ///
    /// `addresses` are the advertised host's addresses. A non-local address alone causes no
    /// warning, because its traffic may be forwarded to this machine.
    func warning(
        advertised: String, addresses: [String], isOwn: (String) -> Bool = OwnAddresses.contains
    ) -> String? {
        let prefix = "this server advertises \(advertised) but listens on \(text): "
        if bound.allSatisfy(HostPort.isLoopback), !HostPort.isLoopback(advertised) {
            return prefix + "other machines cannot reach it. Set -ip.bind to an address of this "
                + "machine that is not loopback, or to 0.0.0.0"
        }
        func isBound(_ address: String) -> Bool {
            bound.contains("::") || (bound.contains("0.0.0.0") && !address.contains(":"))
                || bound.contains { IPAddress($0) == IPAddress(address) }
        }
        guard !addresses.contains(where: isBound),
            addresses.contains(where: { HostPort.isLoopback($0) || isOwn($0) })
        else { return nil }
        return prefix + "peers and clients cannot reach it there. Make -ip and -ip.bind agree"
    }

    /// Sets the source address of outgoing connections, and logs a warning if the server is
    /// unreachable at its advertised host.
    func adopt(_ settings: ProcessSettings, logger: Logger) {
        let advertised = settings.address.host
        if !HostPort.isUnspecified(host) {
            SourceAddress.use(host)
        } else if settings.isAddressGiven {
            SourceAddress.use(advertised)
        }
        // Resolve in the background, since only the warning depends on the result.
        Resolver.shared.lookUp(advertised) { response in
            let addresses = (try? response.get()) ?? []
            if let text = warning(advertised: advertised, addresses: addresses) {
                logger.warning("\(text)")
            }
        }
    }
}
