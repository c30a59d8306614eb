internal import Security
internal import Sockets

/// Checks a process's certificates as its peers will, for each purpose that they are used for.
///
/// The peers are assumed to have the authorities and allowed names of this process's own settings. The
/// check keeps the contents of the files, so that it can be compared with a later configuration.
struct CertificateCheck: Sendable {
    /// A certificate, and one kind of peer that it is presented to.
    fileprivate struct Use: Sendable {
        let chain: PEMFile
        /// Names the peers in messages, and identifies the use across reloads.
        let peers: String
        let peer: TLSOptions
        var host: String?
        /// Whether a flaw certainly breaks the cluster; some peers may not exist, or ask for less.
        var isFatal: @Sendable (ChainFlaw) -> Bool = { _ in true }
    }

    /// A flaw of one certificate in one use.
    struct Finding: CustomStringConvertible {
        fileprivate let use: Use
        fileprivate let flaw: ChainFlaw

        var isFatal: Bool { flaw.concernsDates || use.isFatal(flaw) }

        var description: String {
            "\(use.peers) \(isFatal ? "will" : "may") reject \(use.chain): \(flaw.text)"
        }
    }

    private static let servers = [
        (role: "master", name: "masters"), (role: "volume", name: "volume servers"),
    ]

    private var uses: [Use] = []

    init(_ configuration: TLSConfiguration) throws(SecurityError) {
        for role in configuration.roles {
            try addListeners(of: role, configuration)
            try addGRPCClient(of: role, configuration)
        }
        if configuration.roles.isEmpty { try addGRPCClient(of: "client", configuration) }
        try addHTTPSClient(configuration)
    }

    private mutating func addListeners(
        of role: String, _ configuration: TLSConfiguration
    ) throws(SecurityError) {
        if let own = try configuration.grpc(role, .server, "h2"), let chain = own.identity?.chain {
            let peer = TLSOptions(side: .client, identity: nil, trust: own.trust)
            uses.append(Use(chain: chain, peers: "clients of grpc.\(role)", peer: peer))
        }
        guard let chain = try configuration.https(role)?.identity?.chain else { return }
        let peer =
            try configuration.httpClient()
            ?? TLSOptions(side: .client, identity: nil, trust: .unverified)
        let host = peer.verifiesHost ? configuration.host : nil
        uses.append(
            Use(chain: chain, peers: "clients of https.\(role)", peer: peer, host: host?.name) {
                $0.isHostMismatch ? host?.isGiven == true : peer.verifiesHost
            })
    }

    private mutating func addGRPCClient(
        of role: String, _ configuration: TLSConfiguration
    ) throws(SecurityError) {
        guard let own = try configuration.grpc(role, .client, "h2"), let chain = own.identity?.chain
        else { return }
        for server in Self.servers {
            let peer = configuration.withNames(
                of: server.role, TLSOptions(side: .server, identity: nil, trust: own.trust))
            // The only server of its role never calls another one, so it need not allow its own name.
            uses.append(
                Use(chain: chain, peers: "\(server.name) called with grpc.\(role)", peer: peer) {
                    !$0.isExcludedName || server.role != role
                })
        }
    }

    private mutating func addHTTPSClient(_ configuration: TLSConfiguration) throws(SecurityError) {
        guard let chain = try configuration.httpClient()?.identity?.chain else { return }
        for server in Self.servers {
            // The CA file of the other role need not exist on this host.
            let setting = "https.\(server.role).ca"
            let isRequired = configuration.settings[setting] != nil
            let file = try? configuration.file(isRequired ? setting : "grpc.ca")
            let trust = file.map { TLSOptions.Trust.authorities($0) } ?? .unverified
            let peer = configuration.withNames(
                of: server.role, TLSOptions(side: .server, identity: nil, trust: trust))
            let isAlone = configuration.roles == [server.role]
            uses.append(
                Use(chain: chain, peers: "\(server.name) called with https.client", peer: peer) {
                    isRequired && !($0.isExcludedName && isAlone)
                })
        }
    }

    /// The flaws at this moment, in all uses.
    private var all: [Finding] {
        uses.flatMap { use in
            // A file that this process uses and cannot parse has already failed to load.
            let flaws = try? ChainVerifier.flaws(of: use.chain, seenBy: use.peer, host: use.host)
            return (flaws ?? []).map { Finding(use: use, flaw: $0) }
        }
    }

    /// Each flaw of each certificate once, the fatal ones first.
    var findings: [Finding] {
        let all = all
        return (all.filter(\.isFatal) + all.filter { !$0.isFatal }).reduce(into: []) { kept, next in
            let isKnown = kept.contains {
                $0.flaw == next.flaw && $0.use.chain.hasContents(of: next.use.chain)
            }
            if !isKnown { kept.append(next) }
        }
    }

    /// Returns a flaw that forbids a reload from `current` to this configuration.
    ///
    /// A flaw that the server already runs with blocks nothing. A renewed certificate must pass every
    /// check that the old one passed, because a peer may depend on it.
    func regression(from current: CertificateCheck) -> Finding? {
        let known = current.all
        return all.first { new in
            let peers = new.use.peers
            let isRenewed = current.uses.contains {
                $0.peers == peers && !$0.chain.hasContents(of: new.use.chain)
            }
            let isKnown = known.contains {
                $0.use.peers == peers && $0.flaw == new.flaw && ($0.isFatal || !new.isFatal)
            }
            return !isKnown && (new.isFatal || isRenewed)
        }
    }
}
