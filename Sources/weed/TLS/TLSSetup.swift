internal import ClusterClient
internal import Log
internal import Platform
internal import Security
internal import Sockets

/// Puts the TLS settings of this process into effect.
enum TLSSetup {
    /// How often the refused connections of a listener are logged at most.
    private static let logInterval = Duration.seconds(10)

    /// Makes every connection of a command follow the settings; if they are broken, it fails.
    static func prepareCommand() {
        for endpoint in TLSEndpoint.all where endpoint.side == .client {
            endpoint.applyAtFirstUse {
                do {
                    let settings = try SecurityFile.monitor().current
                    try UnknownSettings(settings).check()
                    return try TLSConfiguration(settings: settings).policy(for: endpoint)
                } catch {
                    return .unavailable("\(error)")
                }
            }
        }
    }

    /// Applies a server's settings now, and again whenever they or their files change.
    static func startServer(isMaster: Bool, isVolume: Bool) throws(CommandFailure) {
        let monitor = try SecurityFile.monitor()
        for endpoint in TLSEndpoint.all { endpoint.apply(.plaintext) }
        let configuration = { @Sendable (settings: SecuritySettings) in
            TLSConfiguration(settings: settings, isMaster: isMaster, isVolume: isVolume)
        }
        do {
            try monitor.subscribe(
                "tls", files: { configuration($0).files },
                prepare: { settings in
                    let policies = try plan(configuration(settings), replacing: \.policy)
                    return { for (endpoint, policy) in policies { endpoint.apply(policy) } }
                })
        } catch {
            throw .state("\(error)")
        }
        Task { await logRefusals() }
    }

    /// Loads the certificates as a server's start does, and also throws for one that is not valid now.
    static func check(_ configuration: TLSConfiguration) throws(SecurityError) {
        for (_, policy) in try plan(configuration, replacing: { _ in .plaintext }) {
            guard let context = policy.context, let first = context.firstToExpire,
                let chain = context.options.identity?.chain
            else { continue }
            guard first.notAfter >= WallClock.seconds else {
                throw SecurityError(
                    "\(chain)\(first == context.certificate ? "" : ": its issuer") has expired: renew it"
                )
            }
            guard context.certificate?.notBefore ?? 0 <= WallClock.seconds else {
                throw SecurityError("\(chain) is not valid yet: check the clock")
            }
        }
    }

    /// The policy of every endpoint; throws if any is unusable, or may not replace the `current` one.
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
            if let before = old.context?.certificate, let after = new.context?.certificate,
                after != before, let chain = new.context?.options.identity?.chain,
                after.notAfter < WallClock.seconds
            {
                throw SecurityError("\(chain) has expired")
            }
            policies.append((endpoint, new))
        }
        if settings["tls.mode"]?.lowercased() ?? "allow" != "allow",
            policies.allSatisfy({ $1.context == nil })
        {
            throw settings.error("tls.mode", "is set, but this server has no certificate")
        }
        return policies
    }

    /// Logs refusals in sum: a client that is refused tries again many times a second.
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
