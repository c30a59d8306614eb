/// What the caller knows about the server at the other end of an outgoing connection.
///
/// A host name can lead to the wrong server while DNS lags, and a server can move while its old
/// connection stays open. This type tracks which identities the server has accepted, and notices
/// when the name no longer has the connection's address. It is confined to the connection's loop.
package final class DialedPeer {
    /// The interval at which the connection's address is compared with the cached ones.
    static let tickInterval = Duration.milliseconds(500)
    /// The number of ticks without input after which a connection counts as quiet.
    private static let quietLimit = 2
    /// The minimum number of ticks between two lookups, and between two reports of a move.
    private static let lookupTicks = 6
    /// The maximum length of a server's stated address in messages.
    private static let statementLimit = 255

    /// Whether the server has stated that it advertises the dialed address.
    package private(set) var isConfirmed = false

    private let name: String
    private let host: String
    private let address: IPAddress?
    /// The addresses that the name had when it was dialed.
    private let firstAddresses: [String]
    private let resolver: Resolver
    private let wrongPeers: WrongPeers
    /// Whether the server states its identity; `nil` until it has responded.
    private var statesIdentity: Bool?
    /// The identity that the server accepted last.
    private var accepted: String?
    private var timer: LoopTimer?
    private var quietTicks = 0
    private var hasInputSinceLookup = false
    private var ticksUntilLookup = 0
    private var ticksUntilReport = 0

    /// Creates the state of a connection that was dialed at `host`, the host of `name`.
    ///
    /// `name` is the `host:port` under which the caller knows the server.
    package init(
        _ connection: Connection, host: String, name: String, resolver: Resolver = .shared,
        wrongPeers: WrongPeers = .shared
    ) {
        self.name = name
        self.host = host
        address = connection.remoteIP
        firstAddresses = resolver.known(host)
        self.resolver = resolver
        self.wrongPeers = wrongPeers
    }

    // MARK: Identity

    /// Returns the ``IdentityHeader/expected`` for a request, or `nil` if it needs none.
    ///
    /// A connection leads to one process for as long as it is open, so one answer is enough.
    package func header(expecting identity: String?) -> String? {
        guard let statesIdentity else { return identity.map { "\(name) \($0)" } ?? name }
        guard statesIdentity, let identity, identity != accepted else { return nil }
        return "\(name) \(identity)"
    }

    /// Records the response to a request with the header; `statement` is the address in it, if any.
    package func noteAccepted(expecting identity: String?, statement: String?) {
        statesIdentity = statement != nil
        accepted = identity ?? accepted
        isConfirmed = statement.map { IdentityHeader.areEqual($0, name) } ?? false
    }

    /// Records that the server is not the expected one, and returns the error message.
    ///
    /// The caller must stop using the connection. The name is resolved again for the next one.
    package func noteRefused(expecting identity: String?, statement: String) -> String {
        let other = statement.prefix(DialedPeer.statementLimit)
        let reason =
            IdentityHeader.areEqual(other, name)
            ? "another server has taken its address"
            : "its address leads to another server, \(other)"
        isConfirmed = false
        if let identity { wrongPeers.note(name, expecting: identity, reason: reason) }
        if let address { resolver.demote(address, of: host) }
        resolver.lookUp(host)
        return reason
    }

    // MARK: Name

    /// Whether the server has sent nothing for about a second.
    package var isQuiet: Bool { quietTicks >= DialedPeer.quietLimit }

    /// Records that the server has sent something.
    package func noteInput() {
        quietTicks = 0
        hasInputSinceLookup = true
    }

    /// Records that a request begins or progresses, so that earlier silence does not count.
    package func noteOutput() { quietTicks = 0 }

    /// Calls `moved` every few seconds while the host name lacks the connection's address.
    ///
    /// While the server is quiet and its name has gained an address, `doubted` is called instead.
    /// The name is looked up only when there is a doubt: the server is in use and not confirmed, or
    /// it is quiet while `isWaiting`. A confirmed server that responds causes no DNS queries.
    package func watchName(
        on loop: Loop, isWaiting: @escaping () -> Bool, moved: @escaping () -> Void,
        doubted: @escaping () -> Void = {}
    ) {
        guard !Names.isNumeric(host) else { return }
        timer = loop.every(DialedPeer.tickInterval) { [weak self] in
            guard let self, tick(isWaiting: isWaiting()) else { return }
            if hasMoved { moved() } else { doubted() }
        }
    }

    /// Stops watching the name; call it when the connection has closed.
    package func stopWatching() { timer.take()?.cancel() }

    /// Returns whether a move or a doubt is to be reported now.
    private func tick(isWaiting: Bool) -> Bool {
        quietTicks += 1
        ticksUntilLookup -= 1
        ticksUntilReport -= 1
        let isUnanswered = isWaiting && isQuiet
        let isUnconfirmed = !isConfirmed && hasInputSinceLookup
        if ticksUntilLookup <= 0, isUnanswered || isUnconfirmed {
            ticksUntilLookup = DialedPeer.lookupTicks
            hasInputSinceLookup = false
            resolver.lookUp(host)
        }
        guard ticksUntilReport <= 0, hasMoved || (isWaiting && isQuiet && hasNewAddress) else {
            return false
        }
        ticksUntilReport = DialedPeer.lookupTicks
        return true
    }

    private var hasNewAddress: Bool { !resolver.known(host).allSatisfy(firstAddresses.contains) }

    /// Whether the last successful lookup of the name lacked the connection's address.
    package var hasMoved: Bool {
        guard timer != nil, let address else { return false }
        let known = resolver.known(host)
        // An address with an interface does not parse, and may be the connection's.
        return !known.isEmpty && known.allSatisfy { IPAddress($0).map { $0 != address } ?? false }
    }
}
