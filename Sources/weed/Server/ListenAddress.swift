internal import ClusterClient
internal import Log
internal import Model
internal import Platform
internal import Sockets

/// The addresses that a server listens on, compared with the one it advertises.
struct ListenAddress: Sendable, Equatable {
    /// How long a start waits for its name to resolve and its address to come up.
    static let timeout = Duration.seconds(30)

    /// The name or address that was asked for.
    let host: String
    /// Its addresses on this machine.
    let bound: [String]

    /// Waits until a host can be listened on; at boot the network and DNS may come up later.
    static func wait(
        for host: String, within timeout: Duration = timeout,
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
                    throw StartFailure.make(error, bind: host, port: nil, "port")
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

    /// Why others cannot reach this server at the host it advertises; `nil` if they may.
    ///
    /// `addresses` are those of the advertised host. One that this machine does not have may be
    /// forwarded to it, so it is no reason by itself.
    func warning(
        advertised: String, addresses: [String], isOwn: (String) -> Bool = OwnAddresses.contains
    ) -> String? {
        let prefix = "this server advertises \(advertised) but listens on \(text): "
        if bound.allSatisfy(HostPort.isLoopback), !HostPort.isLoopback(advertised) {
            return prefix + "other machines cannot reach it. Set -ip.bind to an address of this "
                + "machine that is not loopback, or to 0.0.0.0"
        }
        func isBound(_ address: String) -> Bool {
            bound.contains("::") || bound.contains("0.0.0.0") && !address.contains(":")
                || bound.contains { IPAddress($0) == IPAddress(address) }
        }
        guard !addresses.contains(where: isBound),
            addresses.contains(where: { HostPort.isLoopback($0) || isOwn($0) })
        else { return nil }
        return prefix + "peers and clients cannot reach it there. Make -ip and -ip.bind agree"
    }

    /// Dials from this address from now on, and warns if the advertised one does not lead here.
    func adopt(_ settings: ProcessSettings, logger: Logger) {
        let advertised = settings.address.host
        if !HostPort.isUnspecified(host) {
            SourceAddress.use(host)
        } else if settings.isAddressGiven {
            SourceAddress.use(advertised)
        }
        // In the background: only this warning depends on the lookup.
        Resolver.shared.lookUp(advertised) { answer in
            let addresses = (try? answer.get()) ?? []
            if let text = warning(advertised: advertised, addresses: addresses) {
                logger.warning("\(text)")
            }
        }
    }
}
