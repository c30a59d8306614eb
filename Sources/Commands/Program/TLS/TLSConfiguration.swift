import CommandSupport
import Model
import Platform
import RaftNode
import Security
import Sockets

/// Derives the TLS options of each listener and client (``TLSEndpoint``) from `security.toml`.
///
/// An incomplete section is an error, so that a mistake cannot silently disable TLS.
struct TLSConfiguration {
    var settings: SecuritySettings
    /// Whether this process runs a master.
    var isMaster = false
    /// Whether this process runs a volume server.
    var isVolume = false
    /// The advertised host and whether `-ip` set it; `nil` if this process is not a server.
    var host: (name: String, isGiven: Bool)?
    /// The host in `-publicUrl`.
    var publicHost: String?
    /// Whether `-peers` lists several masters.
    var hasPeers = false

    /// The servers in this process, by their names in sections such as `[grpc.master]`.
    var roles: [String] { (isMaster ? ["master"] : []) + (isVolume ? ["volume"] : []) }

    /// The paths of the certificate, key and CA files that this process uses.
    var files: [String] {
        let names =
            (roles.isEmpty ? ["client"] : roles).flatMap { role in
                TLSConfiguration.identityKeys.map { "grpc.\(role).\($0)" }
                    + ["cert", "key", "ca"].map { "https.\(role).\($0)" }
            } + ["grpc.ca", "https.client.cert", "https.client.key", "https.client.ca"]
        return names.compactMap { settings[$0] }
    }

    private static let identityKeys = ["cert", "key", "client_cert", "client_key"]

    /// The names of the `security.toml` settings that this type reads.
    static let names: [String] = {
        let mutual = identityKeys + ["allowed_commonNames"]
        let https = ["cert", "key", "ca"]
        let sections: [(String, [String])] = [
            ("tls", ["mode", "min_version", "max_version", "cipher_suites"]),
            ("grpc", ["ca", "allowed_wildcard_domain"]), ("grpc.master", mutual),
            ("grpc.volume", mutual), ("grpc.client", identityKeys), ("https.master", https),
            ("https.volume", https), ("https.client", ["enabled", "insecure_skip_verify"] + https),
        ]
        return sections.flatMap { section, keys in keys.map { "\(section).\($0)" } }
    }()

    /// Returns an endpoint's policy, reusing the `previous` context if its options are unchanged.
    func policy(
        for endpoint: TLSEndpoint, previous: TLSContext? = nil
    ) throws(SecurityError) -> TLSEndpoint.Policy {
        let mode = try mode()
        guard let options = try options(for: endpoint) else { return .plaintext }
        let context: TLSContext
        do {
            context =
                try previous.flatMap { $0.options == options ? $0 : nil } ?? TLSContext(options)
        } catch {
            throw SecurityError("\(settings.source(of: "tls")): \(error)")
        }
        guard endpoint !== TLSEndpoint.volumePublic else { return .optional(context) }
        let isRequired = mode == .require || (mode == .prefer && endpoint.side == .client)
        return isRequired ? .required(context) : .optional(context)
    }

    private func mode() throws(SecurityError) -> TLSStatus.Mode {
        guard let text = settings["tls.mode"] else { return .require }
        guard let mode = TLSStatus.Mode(rawValue: text.lowercased()), mode != .off else {
            throw settings.error("tls.mode", "must be allow, prefer or require")
        }
        return mode
    }

    private func options(for endpoint: TLSEndpoint) throws(SecurityError) -> TLSOptions? {
        let raft = RaftPreface.applicationProtocol
        if endpoint === TLSEndpoint.httpClient { return try httpClient() }
        if endpoint === TLSEndpoint.grpcClient {
            return try grpc(isVolume ? "volume" : isMaster ? "master" : "client", .client, "h2")
        }
        if endpoint === TLSEndpoint.raftClient {
            return isVolume && !isMaster
                ? nil : try grpc(isMaster ? "master" : "client", .client, raft)
        }
        if isVolume {
            if endpoint === TLSEndpoint.volumeHTTP { return try https("volume") }
            if endpoint === TLSEndpoint.volumePublic {
                guard var options = try https("volume") else { return nil }
                options.trust = .unverified
                return options
            }
            if endpoint === TLSEndpoint.volumeGRPC { return try grpc("volume", .server, "h2") }
        }
        guard isMaster else { return nil }
        if endpoint === TLSEndpoint.masterHTTP { return try https("master") }
        if endpoint === TLSEndpoint.masterGRPC { return try grpc("master", .server, "h2") }
        if endpoint === TLSEndpoint.masterRaft { return try grpc("master", .server, raft) }
        return endpoint === TLSEndpoint.masterGRPCClient ? try grpc("master", .client, "h2") : nil
    }

    // MARK: - Sections

    func grpc(
        _ role: String, _ side: TLSOptions.Side, _ name: String
    ) throws(SecurityError) -> TLSOptions? {
        let section = "grpc.\(role)"
        let signs =
            ["grpc.ca", "grpc.allowed_wildcard_domain"]
            + ["master", "volume", "client"].flatMap { role in
                (TLSConfiguration.identityKeys + ["allowed_commonNames"]).map {
                    "grpc.\(role).\($0)"
                }
            }
        guard let sign = signs.first(where: { settings[$0] != nil }) else { return nil }
        var found = side == .client ? try identity("\(section).client_") : nil
        if found == nil { found = try identity("\(section).") }
        guard let identity = found else {
            throw settings.error(sign, "is set, so \(section).cert and \(section).key are required")
        }
        guard let authorities = try file("grpc.ca") else {
            throw settings.error(sign, "is set, so grpc.ca is required")
        }
        var options = TLSOptions(side: side, identity: identity, trust: .authorities(authorities))
        options.applicationProtocol = name
        guard side == .client else { return try restricted(withNames(of: role, options)) }
        options.plaintextRemedy = "servers need [grpc.master] or [grpc.volume] in security.toml"
        return options
    }

    /// Returns `options` with the client certificate names that servers of `role` accept.
    func withNames(of role: String, _ options: TLSOptions) -> TLSOptions {
        var options = options
        options.allowedNames = settings.list("grpc.\(role).allowed_commonNames")
        options.allowedSuffix = settings["grpc.allowed_wildcard_domain"] ?? ""
        return options
    }

    func https(_ role: String) throws(SecurityError) -> TLSOptions? {
        let section = "https.\(role)"
        let authorities = try file("\(section).ca")
        guard let identity = try identity("\(section).") else {
            guard authorities != nil else { return nil }
            throw settings.error(
                "\(section).ca", "is set, so \(section).cert and \(section).key are required")
        }
        var options = TLSOptions(
            side: .server, identity: identity,
            trust: authorities.map { .authorities($0) } ?? .unverified)
        options.applicationProtocol = "http/1.1"
        // If HTTPS has no CA of its own, verify optional client certificates against the gRPC CA,
        // so that a client that is trusted over gRPC is trusted over HTTPS too.
        if authorities == nil, let mutual = try grpc(role, .server, "h2"),
            case .authorities(let file) = mutual.trust
        {
            options.trust = .optional(file)
        }
        return try restricted(withNames(of: role, options))
    }

    func httpClient() throws(SecurityError) -> TLSOptions? {
        guard try settings.flag("https.client.enabled") == true else { return nil }
        var options = TLSOptions(
            side: .client, identity: try identity("https.client."), trust: .unverified)
        options.plaintextRemedy =
            "https.client.enabled needs [https.master] on masters and [https.volume] on volume servers"
        if try settings.flag("https.client.insecure_skip_verify") == true { return options }
        let authorities = try file("https.client.ca")
        if authorities == nil, options.identity != nil {
            throw settings.error("https.client.cert", "is set, so https.client.ca is required")
        }
        options.trust = authorities.map { .authorities($0) } ?? .system
        options.verifiesHost = true
        return options
    }

    /// Returns `options` restricted to the TLS versions and cipher suites of the `tls` section.
    private func restricted(_ options: TLSOptions) throws(SecurityError) -> TLSOptions {
        var options = options
        let oldest = try minor("tls.min_version") ?? 2
        let newest = try minor("tls.max_version") ?? 3
        guard newest >= max(oldest, 2) else {
            throw settings.error("tls.max_version", "must be at least TLS 1.\(max(oldest, 2))")
        }
        options.minimumVersion = oldest == 3 ? .tls13 : .tls12
        options.maximumVersion = newest == 3 ? .tls13 : .tls12
        options.cipherSuites = settings.list("tls.cipher_suites")
        return options
    }

    /// Parses a setting such as `TLS 1.3`, and returns the minor version.
    private func minor(_ name: String) throws(SecurityError) -> Int? {
        guard let text = settings[name] else { return nil }
        guard let minor = (0...3).first(where: { text.uppercased() == "TLS 1.\($0)" }) else {
            throw settings.error(name, "must be \"TLS 1.2\" or \"TLS 1.3\"")
        }
        return minor
    }

    // MARK: - Files

    /// Loads the certificate and key that the settings `<prefix>cert` and `<prefix>key` name.
    private func identity(_ prefix: String) throws(SecurityError) -> TLSIdentity? {
        let chain = "\(prefix)cert"
        let key = "\(prefix)key"
        switch (try file(chain), try file(key)) {
        case (nil, nil): return nil
        case (let chain?, let key?): return TLSIdentity(chain: chain, key: key)
        case (_, nil): throw settings.error(chain, "is set, so \(key) is required")
        case (nil, _): throw settings.error(key, "is set, so \(chain) is required")
        }
    }

    func file(_ name: String) throws(SecurityError) -> PEMFile? {
        guard let path = settings[name] else { return nil }
        // Errors quote the path, so a key pasted in its place (as PEM or base64) would leak.
        guard !path.contains("-----"), !path.contains("\n"), !path.hasPrefix("LS0tLS")
        else { throw settings.error(name, "must be the path of a PEM file, not its contents") }
        do {
            return PEMFile(
                name: "\(path) (\(name))", bytes: Array(try SettingsText.read(path).utf8))
        } catch {
            throw settings.error(name, "cannot be read: \(error)" + adviceIfNotInstalled(path))
        }
    }

    /// Returns advice if `path` is missing, but a file of that name is next to `security.toml`.
    private func adviceIfNotInstalled(_ path: String) -> String {
        guard let own = settings.path, let name = path.split(separator: "/").last else { return "" }
        let nearby = "\(SecurityFile.directory(of: own))/\(name)"
        guard !PosixDisk().exists(path), PosixDisk().exists(nearby) else { return "" }
        return "; copy \(nearby) there, or create the files with weed certs -inPlace"
    }
}

extension TLSConfiguration {
    /// The configuration of the server that `command` starts.
    init(_ settings: SecuritySettings, for command: any ServerRunnable) {
        let flags = command.process
        let address = try? AdvertisedAddress.choose(
            flag: flags.ip.map(AdvertisedAddress.bare), bind: flags.bind.map(AdvertisedAddress.bare)
        )
        self.init(
            settings: settings, isMaster: command is ServerCommand || command is MasterCommand,
            isVolume: command is ServerCommand || command is VolumeCommand,
            host: address.map { ($0.host, flags.ip != nil) })
        let server = command as? ServerCommand
        hasPeers =
            (server?.master ?? (command as? MasterCommand)?.master)?.peers.contains(",") == true
        let url = (server?.volume ?? (command as? VolumeCommand)?.volume)?.publicURL
        if let authority = url?.split(separator: "://").last?.prefix(while: { $0 != "/" }) {
            publicHost = HostPort(authority)?.host ?? AdvertisedAddress.bare(String(authority))
        }
    }
}
