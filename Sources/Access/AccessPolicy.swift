public import Sockets

/// The authorization rules of a master or volume server.
public struct AccessPolicy: Sendable {
    /// Whether every address is admitted when there is no white list.
    public var isInsecure = false
    /// The address that this server advertises, which counts as this machine.
    public var ownAddress = ""
    /// `guard.enforce`; `nil` leaves it to ``isEnforced(inNewCluster:)``.
    public var enforces: Bool?
    /// Keys of the tokens for writes and deletes.
    public var writeTokens = TokenKeys()
    /// Keys of the tokens for reads.
    public var readTokens = TokenKeys()
    /// Whether a volume server shows its page although writes need tokens.
    public var showsPage = false
    private let whiteList: NetworkList

    /// Creates a policy that admits the given networks, or this machine if the list is empty.
    public init(whiteList: [IPNetwork] = []) { self.whiteList = NetworkList(whiteList) }

    /// Whether there is a white list.
    public var hasWhiteList: Bool { !whiteList.isEmpty }

    /// Whether there is a key for writes or reads.
    public var hasKeys: Bool { writeTokens.hasKey || readTokens.hasKey }

    /// Whether a caller is trusted with the cluster; only such callers are issued tokens.
    ///
    /// A white list decides alone. Without one, this machine and callers with a certificate are admitted.
    public func admits(_ caller: Caller) -> Bool {
        whiteList.admits(caller.address)
            ?? (isInsecure || caller.hasCertificate
                || IPAddress(caller.address)?.isLoopback == true || isOwn(caller.address))
    }

    /// Returns whether a caller has a permission, ignoring tokens; `isMaster` is evaluated lazily.
    public func grants(
        _ permission: Permission, to caller: Caller, isMaster: () -> Bool = { false }
    ) -> Bool {
        switch permission {
        case .anyone, .read: true
        case .write: writeTokens.isRequired && !hasWhiteList || admits(caller)
        case .admin: admits(caller)
        case .peer: admits(caller) || isMaster()
        case .assign: admits(caller) || caller.isForwarded && isMaster()
        case .join: admits(caller) || isOwn(caller.address) || isMaster()
        }
    }

    /// Returns whether the permissions marked ``Permission/needsEnforcement`` are enforced.
    ///
    /// A cluster that existed before these permissions may depend on unlisted callers.
    public func isEnforced(inNewCluster: Bool) -> Bool {
        enforces ?? (inNewCluster && (hasWhiteList || hasKeys))
    }

    /// The settings that would admit a caller; `server` is `master` or `volume server`.
    public func remedy(on server: String) -> String {
        hasWhiteList
            ? "add it to the \(server)'s -whiteList or guard.white_list"
            : "start the \(server) with a -whiteList that includes it or with -insecure, or use "
                + "a client certificate, which counts on an HTTP port only with "
                + "[https.\(server == "master" ? server : "volume")] and [https.client]"
    }

    /// Why a caller is refused, and the settings that would admit it.
    public func refusal(of caller: Caller, on server: String) -> String {
        "access denied for \(caller.address): \(remedy(on: server))"
    }

    /// Whether an address is one that this machine connects to itself from.
    public func isOwn(_ address: String) -> Bool {
        address == "127.0.0.1" || address == "::1" || address == ownAddress && !address.isEmpty
            || InterfaceAddresses.contains(address)
    }
}
