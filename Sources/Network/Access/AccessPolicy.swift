import Model
import Platform
public import Sockets

/// The authorization rules of a master or volume server.
public struct AccessPolicy: Sendable {
    /// Whether every address is trusted when there is no white list (`-insecure`).
    public var isInsecure = false
    /// The address that this server advertises, which counts as this machine.
    public var ownAddress = ""
    /// The `guard.enforce` setting; if it is `nil`, the master picks a default.
    public var enforces: Bool?
    /// The signing keys of the JSON Web Tokens for writes and deletes.
    public var writeTokens = TokenKeys()
    /// The signing keys of the JSON Web Tokens for reads.
    public var readTokens = TokenKeys()
    /// Whether a volume server shows its status page even when writes need tokens.
    public var showsPage = false
    /// Whether a token with ``UploadLimits`` is valid from outside the white list.
    package var takesPublicUploads = false
    var guardsReads: Bool { readTokens.hasKey || takesPublicUploads }
    private let whiteList: NetworkList

    /// Creates a policy that admits the given networks, or this machine if the list is empty.
    public init(whiteList: [IPNetwork] = []) { self.whiteList = NetworkList(whiteList) }

    /// The keys with which S3 gateways, which both read and write, sign their requests.
    package var gatewayTokens: TokenKeys { writeTokens.hasKey ? writeTokens : readTokens }

    /// Whether there is a white list.
    public var hasWhiteList: Bool { !whiteList.isEmpty }

    /// Whether a key for write tokens or read tokens is configured.
    public var hasKeys: Bool { writeTokens.hasKey || readTokens.hasKey }

    /// Returns whether a caller is admitted: trusted to administer the cluster and to receive
    /// tokens.
    ///
    /// If there is a white list, only its addresses are admitted. Without a white list, this
    /// machine and callers with a certificate are admitted, and ``isInsecure`` admits every caller.
    /// A proxy or browser on an admitted machine does not pass these rights on.
    public func admits(_ caller: Caller) -> Bool {
        guard caller.doubt != nil else { return admitsMachine(of: caller) }
        return isInsecure && !hasWhiteList && !caller.isBarred
    }

    private func admitsMachine(of caller: Caller) -> Bool {
        whiteList.admits(caller.ip)
            ?? (isInsecure || caller.hasCertificate
                || caller.ip?.isLoopback == true || isOwn(caller.address))
    }

    /// Returns whether a caller is a browser on an admitted machine, whose request is not admitted.
    package func doubtsBrowser(_ caller: Caller) -> Bool {
        caller.doubt != nil && caller.doubt != .proxy && admitsMachine(of: caller)
    }

    /// Returns whether a caller that is not admitted may change a file for which it has a token.
    ///
    /// A white list limits tokens to its machines, where web pages may use them too.
    private func takesWriteToken(from caller: Caller) -> Bool {
        guard writeTokens.hasKey, !caller.isBarred else { return false }
        return (writeTokens.isRequired && !hasWhiteList) || doubtsBrowser(caller)
    }

    /// Returns whether a caller has a permission, without checking tokens.
    ///
    /// `isMaster` returns whether the caller is a master, and is called only if the result depends
    /// on it.
    public func grants(
        _ permission: Permission, to caller: Caller, isMaster: () -> Bool = { false }
    ) -> Bool {
        switch permission {
        case .anyone, .read: true
        case .write: takesWriteToken(from: caller) || admits(caller)
        case .admin: admits(caller)
        case .peer: admits(caller) || isMaster()
        case .assign: admits(caller) || (caller.isForwarded && isMaster())
        case .join, .lookUp: admits(caller) || isOwn(caller.address) || isMaster()
        }
    }

    /// Returns whether some caller on another machine may upload; over HTTPS, it can have a certificate.
    package func takesRemoteUploads(servesHTTPS: Bool) -> Bool {
        guard hasWhiteList else { return isInsecure || servesHTTPS || writeTokens.isRequired }
        return takesPublicUploads
            || !whiteList.hasOnly { $0.isLoopback || InterfaceAddresses.contains($0) }
    }

    /// Returns advice on how to admit a refused caller; `server` is `master` or `volume server`.
    public func remedy(on server: String) -> String {
        hasWhiteList
            ? "add it to the \(server)'s -whiteList or guard.white_list"
            : "start the \(server) with a -whiteList that includes it and all servers, even this one, or "
                + "with -insecure, or use a client certificate, which counts on an HTTP port only with "
                + "[https.\(server == "master" ? server : "volume")] and [https.client]"
    }

    /// Why a caller is refused, and the settings that would admit it.
    public func refusal(of caller: Caller, on server: String) -> String {
        let reason =
            switch admitsMachine(of: caller) ? caller.doubt : nil {
            case nil: remedy(on: server)
            case .proxy:
                "a proxy has forwarded this request, so its address says nothing about the client: "
                    + "let the proxy set X-Forwarded-For, and add it to the \(server)'s -trustedProxies"
            case .webPage:
                "web pages and links may not do this, and a browser has sent this request: use a weed "
                    + "command or a program such as curl, or give the page a token for its file"
            case .foreignHost(let host):
                "\(host.prefix(255).debugDescription) is not a known name of this \(server), so a web "
                    + "page may have sent this request: use an IP address, or add the name to -allowedHosts"
            }
        return "access denied for \(caller.address): \(reason)"
    }

    /// The address of this server, if a white list leaves it out; that must name even its own machine.
    ///
    /// For a host name, any address of the machine may be the one that it connects from.
    package var omittedOwnAddress: String? {
        let addresses =
            IPAddress(ownAddress) != nil
            ? [ownAddress] : OwnAddresses.all.map(\.address) + ["127.0.0.1"]
        return addresses.allSatisfy { whiteList.admits(IPAddress($0)) == false }
            ? addresses[0] : nil
    }

    /// Returns whether `address` belongs to this machine.
    public func isOwn(_ address: String) -> Bool {
        address == "127.0.0.1" || address == "::1" || (address == ownAddress && !address.isEmpty)
            || InterfaceAddresses.contains(address)
    }

    /// Returns whether a caller with this address, which is empty if unknown, is on another machine.
    package func isElsewhere(_ address: String) -> Bool {
        !address.isEmpty && !HostPort.isLoopback(address) && !isOwn(address)
    }
}
