import Security
import Sockets

/// Predicts whether peers will accept this process's certificates.
///
/// Peers are assumed to trust the same CAs and allow the same names as this process. A check keeps
/// the contents of the certificate files, so that a reload can compare the old and the new ones.
struct CertificateCheck: Sendable {
    /// A certificate, and one kind of peer that it is presented to.
    fileprivate struct Use: Sendable {
        let chain: PEMFile
        /// A description of the peers for messages, which also identifies this use across reloads.
        let peers: String
        let peer: TLSOptions
        var host: String?
        var severity: @Sendable (ChainFlaw) -> Severity = { _ in .fatal }

        /// Returns the reasons for which these peers would reject `chain` now.
        func flaws(of chain: PEMFile) -> [ChainFlaw] {
            // Parse errors can be ignored, because loading the file has already reported them.
            (try? ChainVerifier.flaws(of: chain, seenBy: peer, host: host)) ?? []
        }
    }

    /// How likely a flaw is to break the cluster.
    ///
    /// Not every flaw is fatal, because peers may verify less strictly than this check assumes.
    fileprivate enum Severity {
        /// The flaw is normal in some deployments, and matters only if a new certificate adds it.
        case usual
        case warning
        case fatal
    }

    /// A reason for one kind of peer to reject one certificate.
    struct Finding: CustomStringConvertible {
        fileprivate let use: Use
        fileprivate let flaw: ChainFlaw

        var isFatal: Bool { flaw.concernsDates || use.severity(flaw) == .fatal }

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
                ($0.isHostMismatch ? host?.isGiven == true : peer.verifiesHost) ? .fatal : .warning
            })
        if role == "volume", let host = configuration.publicHost {
            // A host name mismatch is normal here, because a proxy with its own certificate may
            // serve the public URL.
            let reader = TLSOptions(side: .client, identity: nil, trust: .unverified)
            uses.append(
                Use(chain: chain, peers: "clients of -publicUrl", peer: reader, host: host) { _ in
                    .usual
                })
        }
    }

    private mutating func addGRPCClient(
        of role: String, _ configuration: TLSConfiguration
    ) throws(SecurityError) {
        guard let own = try configuration.grpc(role, .client, "h2"), let chain = own.identity?.chain
        else { return }
        for server in Self.servers {
            let peer = configuration.withNames(
                of: server.role, TLSOptions(side: .server, identity: nil, trust: own.trust))
            let mayBeAlone = server.role == role && !(role == "master" && configuration.hasPeers)
            uses.append(
                Use(chain: chain, peers: "\(server.name) called with grpc.\(role)", peer: peer) {
                    // A server that is the only one of its role never calls a server of that role,
                    // so its own name need not be among the allowed client names.
                    $0.isExcludedName && mayBeAlone ? .warning : .fatal
                })
        }
    }

    private mutating func addHTTPSClient(_ configuration: TLSConfiguration) throws(SecurityError) {
        guard let chain = try configuration.httpClient()?.identity?.chain else { return }
        for server in Self.servers {
            // Ignore an unreadable CA file, because a host need not have the CA file of a server
            // role that it does not run.
            let setting = "https.\(server.role).ca"
            let isRequired = configuration.settings[setting] != nil
            let file = try? configuration.file(isRequired ? setting : "grpc.ca")
            let trust = file.map { TLSOptions.Trust.authorities($0) } ?? .unverified
            let peer = configuration.withNames(
                of: server.role, TLSOptions(side: .server, identity: nil, trust: trust))
            let mayBeAlone = configuration.roles == [server.role] && !configuration.hasPeers
            uses.append(
                Use(chain: chain, peers: "\(server.name) called with https.client", peer: peer) {
                    guard isRequired else { return .usual }
                    return $0.isExcludedName && mayBeAlone ? .warning : .fatal
                })
        }
    }

    /// Every current flaw of every certificate, repeated for each kind of peer that it affects.
    private var all: [Finding] {
        uses.flatMap { use in use.flaws(of: use.chain).map { Finding(use: use, flaw: $0) } }
    }

    /// The flaws to report, once per certificate and with fatal flaws first.
    ///
    /// Flaws that are normal in some deployments are omitted.
    var findings: [Finding] {
        let all = all.filter { $0.isFatal || $0.use.severity($0.flaw) != .usual }
        return (all.filter(\.isFatal) + all.filter { !$0.isFatal }).reduce(into: []) { kept, next in
            let isKnown = kept.contains {
                $0.flaw == next.flaw && $0.use.chain.hasContents(of: next.use.chain)
            }
            if !isKnown { kept.append(next) }
        }
    }

    /// Returns the reason to refuse a reload from `current` to this configuration, or `nil`.
    ///
    /// Flaws that `current` already has are tolerated. A new flaw can block the reload even if it
    /// is not fatal, because a peer that accepts the old certificate may reject the new one.
    func regression(from current: CertificateCheck) -> String? {
        let known = current.all
        let added = all.first { new in
            guard let old = current.use(for: new.use.peers) else { return new.isFatal }
            let before = known.filter { $0.use.peers == old.peers }
            if new.isFatal { return !before.contains { $0.isFatal && $0.flaw == new.flaw } }
            return !before.contains { $0.flaw.code == new.flaw.code }
                && (new.use.severity(new.flaw) != .usual
                    || !old.chain.hasContents(of: new.use.chain))
        }
        return added?.description ?? abruptRotation(from: current)
    }

    /// Returns an error message if a certificate and its CA were replaced in the same reload.
    ///
    /// Peers that still have only the old CA would reject the new certificate.
    private func abruptRotation(from current: CertificateCheck) -> String? {
        for new in uses {
            guard let old = current.use(for: new.peers), old.flaws(of: old.chain).isEmpty,
                old.flaws(of: new.chain).contains(where: \.isUntrusted),
                new.flaws(of: old.chain).contains(where: \.isUntrusted)
            else { continue }
            return
                "\(new.chain) and its CA were replaced together, so peers that still have the old "
                + "CA would be cut off: keep both in the CA file until all hosts have changed, or restart"
        }
        return nil
    }

    private func use(for peers: String) -> Use? { uses.first { $0.peers == peers } }
}
