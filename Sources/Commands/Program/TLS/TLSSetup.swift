import ClusterClient
import CommandSupport
import Log
import Security
import Sockets
import Locks

/// Puts the TLS settings of this process into effect.
enum TLSSetup {
    /// The minimum interval between log lines about a listener's refused connections.
    private static let logInterval = Duration.seconds(10)
    /// The result of checking the certificates now in use; `nil` until the server has started.
    private static let installed = Mutex<CertificateCheck?>(nil)
    /// The settings that a client command has connected with; `nil` before its first connection.
    private static let commandSettings = Mutex<SecuritySettings?>(nil)

    /// Configures TLS for a client command's connections, which fail if the settings are invalid.
    static func prepareCommand() {
        for endpoint in TLSEndpoint.all where endpoint.side == .client {
            endpoint.applyAtFirstUse {
                do {
                    let settings = try SecurityFile.monitor().current
                    try UnknownSettings(settings).check()
                    commandSettings.withLock { $0 = settings }
                    return try TLSConfiguration(settings: settings).policy(for: endpoint)
                } catch {
                    return .unavailable("\(error)")
                }
            }
        }
    }

    /// Keeps the certificates of a long-running command current, so that their renewal needs no restart.
    static func watchCommand() throws(CommandFailure) {
        let monitor = try SecurityFile.monitor()
        do {
            try monitor.subscribe("tls", files: { TLSConfiguration(settings: $0).files }) {
                settings in
                try UnknownSettings(settings).check()
                let policy = try TLSConfiguration(settings: settings).policy(for: .grpcClient)
                return { TLSEndpoint.grpcClient.apply(policy) }
            }
        } catch {
            throw .state("\(error)")
        }
        Task.detached {
            while (try? await Task.sleep(for: SecurityMonitor.pollInterval)) != nil {
                SecurityReloader.log(monitor.poll())
            }
        }
    }

    /// The flaws found in a client command's certificates.
    ///
    /// They explain a failed connection better than the peer's TLS alert does.
    static var commandFlaws: [CertificateCheck.Finding] {
        guard let settings = commandSettings.withLock({ $0 }) else { return [] }
        return (try? CertificateCheck(TLSConfiguration(settings: settings)))?.findings ?? []
    }

    /// Applies a server's settings now, and again whenever they or their files change.
    static func startServer(_ command: any ServerRunnable) throws(CommandFailure) {
        let monitor = try SecurityFile.monitor()
        for endpoint in TLSEndpoint.all { endpoint.apply(.plaintext) }
        let first = TLSConfiguration(monitor.current, for: command)
        let configuration = { @Sendable (settings: SecuritySettings) in
            var next = first
            next.settings = settings
            return next
        }
        do {
            try monitor.subscribe(
                "tls", files: { configuration($0).files },
                prepare: { try prepare(configuration($0)) })
        } catch {
            throw .state("\(error)")
        }
        Task { await logRefusals() }
    }

    /// Validates a configuration, and returns the closure that applies it.
    ///
    /// A certificate flaw can block a reload. At startup it is only a warning, because peers may
    /// accept the certificate anyway, and there is no earlier configuration to keep.
    private static func prepare(_ configuration: TLSConfiguration) throws(SecurityError) -> () ->
        Void
    {
        let policies = try plan(configuration, replacing: \.policy)
        let check = try CertificateCheck(configuration)
        if let current = installed.withLock({ $0 }), let flaw = check.regression(from: current) {
            throw SecurityError(flaw)
        }
        return {
            for (endpoint, policy) in policies { endpoint.apply(policy) }
            installed.withLock { $0 = check }
            for flaw in check.findings { Terminal.error("weed: warning: \(flaw)", .warning) }
        }
    }

    /// Checks the certificates for `weed config`; throws if one has a fatal flaw, and otherwise
    /// returns the warnings.
    @discardableResult
    static func check(_ configuration: TLSConfiguration) throws(SecurityError) -> [String] {
        _ = try plan(configuration) { _ in .plaintext }
        let findings = try CertificateCheck(configuration).findings
        if let first = findings.first, first.isFatal { throw SecurityError("\(first)") }
        // Check the client certificates too, since commands on this host read the same settings.
        let commands = try? CertificateCheck(TLSConfiguration(settings: configuration.settings))
        return (findings + (commands?.findings ?? [])).map(\.description)
    }

    /// Returns each endpoint's new policy; throws if one is invalid or turns required TLS off.
    static func plan(
        _ configuration: TLSConfiguration, replacing current: (TLSEndpoint) -> TLSEndpoint.Policy
    ) throws(SecurityError) -> [(TLSEndpoint, TLSEndpoint.Policy)] {
        let settings = configuration.settings
        var policies: [(TLSEndpoint, TLSEndpoint.Policy)] = []
        for endpoint in TLSEndpoint.all {
            let old = current(endpoint)
            let new = try configuration.policy(for: endpoint, previous: old.context)
            if !old.allowsPlaintext, new.context == nil {
                throw SecurityError(
                    "\(settings): this would switch TLS off for \(endpoint.name); if that is "
                        + "intended, set tls.mode = \"allow\" first, or restart")
            }
            policies.append((endpoint, new))
        }
        if let mode = settings["tls.mode"], mode.lowercased() != "allow",
            policies.allSatisfy({ $1.context == nil })
        {
            throw settings.error("tls.mode", "is set, but this server has no certificate")
        }
        return policies
    }

    /// Logs refused connections in aggregate, because a refused client retries many times a second.
    private static func logRefusals() async {
        var logged: [String: (count: UInt64, at: ContinuousClock.Instant)] = [:]
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            for entry in TLSStatus().entries {
                guard let seen = entry.statistics, let last = seen.lastRefusal else { continue }
                let before = logged[entry.name] ?? (0, .now - logInterval)
                guard seen.refusals > before.count, .now >= before.at + logInterval else {
                    continue
                }
                logged[entry.name] = (seen.refusals, .now)
                Terminal.error(
                    "weed: \(entry.name): refused \(seen.refusals - before.count) connection(s), "
                        + "the last from \(last.peer): \(last.reason)", .warning)
            }
        }
    }
}
