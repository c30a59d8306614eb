import Access
import ClusterClient
import CommandSupport
import Dispatch
import Flags
import Model
import Security
import Sockets
import Locks

/// Makes a server's access policy from its flags and `security.toml`, and keeps it current.
final class AccessSettings: Sendable {
    /// The access control shared by the master and the volume server of this process.
    let control: AccessControl
    private let flags: Mutex<Flags>
    private let isInsecure: Bool
    private let ownAddress: String
    private let optionsPath: String?

    /// The flags that are reread on SIGHUP.
    private struct Flags {
        let whiteList: [IPNetwork]
        let enforces: Bool?

        init(_ flags: ProcessFlags) throws {
            whiteList = try Checked.whiteList(flags.whiteList).compactMap { IPNetwork($0) }
            enforces = flags.enforcesAccess
        }
    }

    init(_ flags: ProcessFlags, ownAddress: String, security: SecuritySettings) throws {
        self.flags = Mutex(try Flags(flags))
        isInsecure = flags.isInsecure
        self.ownAddress = ownAddress
        optionsPath = flags.optionsPath
        control = AccessControl()
        let given = [ownAddress, flags.bind, flags.metricsIP, MachineName.plain, MachineName.short]
        control.hostNames.insert(given.compactMap(\.self) + (try Self.allowedHosts(flags)))
        // The lookup may wait for DNS, which must not delay the start.
        DispatchQueue.global().async { [names = control.hostNames] in
            if let name = MachineName.lookUpFull() { names.insert([name]) }
        }
        do {
            try prepare(security)()
        } catch {
            throw CommandFailure.state(error.description)
        }
    }

    private static func allowedHosts(_ flags: ProcessFlags) throws -> [String] {
        let hosts = CommaList.items(flags.allowedHosts)
        for host in hosts { try HostSetting.check(host, "allowedHosts") }
        return hosts
    }

    /// Stores new flag values, which take effect at the next reload of the security settings.
    func update(_ flags: ProcessFlags) throws {
        let new = try Flags(flags)
        self.flags.withLock { $0 = new }
    }

    /// Validates settings, and returns a closure that applies them.
    func prepare(_ security: SecuritySettings) throws(SecurityError) -> () -> Void {
        try UnknownSettings(security).check()
        let flags = flags.withLock { $0 }
        let old = control.policy
        var policy = AccessPolicy(whiteList: try flags.whiteList + Self.whiteList(security))
        policy.isInsecure = isInsecure
        policy.ownAddress = ownAddress
        let enforces = try security.flag("guard.enforce")
        policy.enforces = flags.enforces ?? enforces
        policy.showsPage = try security.flag("access.ui") ?? false
        try Self.setKeys(of: &policy, security, replacing: old)
        // A proxy may pass a browser's upload on only when it has received all of it.
        policy.writeTokens.uploadLifetime =
            try security.integer("jwt.signing.expires_after_seconds") ?? 900
        policy.readTokens.isCacheable = try security.flag("jwt.signing.read.cacheable") ?? false
        // A server that forwards an upload relies on the next one to enforce the token's limits.
        policy.takesPublicUploads =
            try security.flag(Self.publicUploads) == true && policy.writeTokens.isRequired
        return { self.control.replace(with: policy) }
    }

    /// Returns a policy with only the token keys, for a command that signs its own requests.
    static func tokenPolicy(_ security: SecuritySettings) throws(SecurityError) -> AccessPolicy {
        var policy = AccessPolicy()
        try setKeys(of: &policy, security, replacing: AccessPolicy())
        return policy
    }

    private static func setKeys(
        of policy: inout AccessPolicy, _ security: SecuritySettings, replacing old: AccessPolicy
    ) throws(SecurityError) {
        policy.writeTokens = try keys("jwt.signing", security, 10, replacing: old.writeTokens)
        policy.readTokens = try keys("jwt.signing.read", security, 60, replacing: old.readTokens)
    }

    private static func whiteList(_ security: SecuritySettings) throws(SecurityError) -> [IPNetwork]
    {
        try security.list("guard.white_list").map { entry throws(SecurityError) in
            guard let network = IPNetwork(entry) else {
                throw security.error(
                    "guard.white_list",
                    "contains \"\(entry)\", which is not an IP address or network, such as "
                        + "10.1.2.3, 10.0.0.0/8 or fd00::/8")
            }
            return network
        }
    }

    /// Reads the token keys of one section of `security.toml`.
    ///
    /// `lifetime` is the default lifetime of a token in seconds. A key that was in use must be
    /// turned off explicitly, so that a truncated file does not open the server.
    private static func keys(
        _ section: String, _ security: SecuritySettings, _ lifetime: Int, replacing old: TokenKeys
    ) throws(SecurityError) -> TokenKeys {
        let name = "\(section).key"
        let accepted = security.list("\(section).accepted_keys")
        let isRequired = try security.flag("\(section).enforce")
        let seconds = try security.integer("\(section).expires_after_seconds") ?? lifetime
        if let key = security[name] {
            return TokenKeys(
                key: key, accepted: accepted, lifetime: seconds, isRequired: isRequired ?? true)
        }
        guard accepted.isEmpty, isRequired != true else {
            let other = accepted.isEmpty ? "enforce" : "accepted_keys"
            throw security.error("\(section).\(other)", "is set, but \(name) is not")
        }
        guard !old.hasKey || security.mentions(name) else {
            throw security.error(name, "is missing; to turn tokens off, set it to \"\"")
        }
        return TokenKeys()
    }

    private static let publicUploads = "jwt.signing.public_uploads"

    /// The names of the `security.toml` settings that this type reads.
    static let names =
        [
            "guard.white_list", "guard.enforce", "access.ui", publicUploads,
            "jwt.signing.read.cacheable",
        ]
        + ["jwt.signing", "jwt.signing.read"].flatMap { section in
            ["key", "accepted_keys", "expires_after_seconds", "enforce"].map { "\(section).\($0)" }
        }

    /// Whether the value of a setting must never be shown.
    static func isSecret(_ name: String) -> Bool {
        ["key", "keys", "token"].contains(where: name.hasSuffix)
    }

    /// Returns warnings about settings that protect the server less than they appear to, or lock it out.
    func warnings(_ security: SecuritySettings) -> [String] {
        let policy = control.policy
        var lines =
            UnknownSettings(security).warnings + ignoredFiles(security) + Self.httpsGaps(security)
        if let address = policy.omittedOwnAddress {
            lines.append(
                "the white list lacks this server's own address, so /submit, replication and local "
                    + "commands can be refused: add \(address) to -whiteList on all servers")
        }
        if policy.hasKeys, security["grpc.ca"] == nil {
            lines.append(
                policy.isInsecure && !policy.hasWhiteList
                    ? "with -insecure, anybody can get tokens from a master and read or delete "
                        + "volumes over gRPC: set -whiteList, or configure TLS in [grpc]"
                    : "tokens do not protect gRPC, which is guarded by address only and not "
                        + "encrypted: configure TLS in [grpc]")
        }
        for (section, keys) in [("", policy.writeTokens), (".read", policy.readTokens)]
        where keys.hasKey && !keys.isRequired {
            lines.append("jwt.signing\(section).enforce is false: tokens are issued, not required")
        }
        if (try? security.flag(Self.publicUploads)) == true, !policy.takesPublicUploads {
            lines.append("\(Self.publicUploads) has no effect until writes require a token")
        }
        if security["grpc.ca"] != nil, policy.isInsecure || policy.hasWhiteList {
            for role in ["master", "volume"]
            where
                (security["grpc.\(role).allowed_commonNames"]
                ?? security["grpc.allowed_wildcard_domain"]) != nil
                && security["https.\(role).ca"] == nil
            {
                lines.append(
                    "allowed names do not protect the \(role) HTTP port from callers that are admitted "
                        + "by address: set https.\(role).ca to require a certificate there")
            }
        }
        return lines
    }

    /// Returns a warning for each `security.toml` that exists, but is not the one that was read.
    private func ignoredFiles(_ security: SecuritySettings) -> [String] {
        let further = optionsPath.map { [SecurityFile.directory(of: $0)] } ?? []
        return SecurityFile.sources.ignoredFiles(beside: security, further: further).map { path in
            security.path.map {
                "\(path) is ignored because \($0) is read instead: merge the files"
            }
                ?? "\(path) is ignored: set -config_dir, or move it to \(SecuritySources.packageDirectory)"
        }
    }

    /// Returns warnings about incomplete HTTPS settings, which can break requests between servers.
    private static func httpsGaps(_ security: SecuritySettings) -> [String] {
        let plain = ["master", "volume"].filter { security["https.\($0).cert"] == nil }
        guard (try? security.flag("https.client.enabled")) == true else {
            return plain.count == 2
                ? [] : ["https.client.enabled is not true: requests to other servers use plaintext"]
        }
        var lines = plain.map {
            "https.client.enabled is set, but https.\($0).cert is not: requests to a \($0) HTTP "
                + "port will fail unless that server's own settings have it"
        }
        for name in ["https.master.ca", "https.volume.ca"]
        where security[name] != nil && security["https.client.cert"] == nil {
            lines.append(
                "\(name) is set, but https.client.cert is not: other servers will refuse this one")
        }
        return lines
    }
}
