import AdminDocuments
import Allocation
import BucketMessages
import Cluster
import Master
import Metrics
import Model
import Pages
import ReplicaControl

/// Decides the issues that only gateways have, for the report, the status page and the metrics.
///
/// ``HealthIssues`` lists gateways beside the other servers for clocks, certificates and `security.toml`.
struct GatewayHealth {
    /// How long a gateway that has died is a problem while others serve, unless a new one has joined.
    ///
    /// It is then only a note, like a lost volume server after the default repair delay.
    private static let alarmSeconds: UInt64 = 15 * 60

    private let view: LeaderView
    private let gone: [Gateways.Row]
    private let reports: [(address: String, report: GatewayReport)]

    init(_ view: LeaderView) {
        self.view = view
        gone = view.gateways.filter(\.state.isGone)
        reports = view.gateways.compactMap { row in row.report.map { (row.address, $0) } }
    }

    func issues(master: String) -> [HealthIssue] {
        (absences(master: master) + [
            failedReloads, differentKeys, unknownKeys, findings(.switchedOff),
            findings(.ineffective), tokenKeys,
            failures,
        ]).filter { !$0.reasons.isEmpty }
    }

    /// Whether clients cannot reach the buckets, because no gateway runs.
    var areAllGone: Bool {
        let catalog = view.topology.catalog
        return gone.count == view.gateways.count && !gone.isEmpty && !catalog.buckets.isEmpty
            && catalog.site.state.role.servesClients
    }

    private func secondsGone(_ row: Gateways.Row) -> UInt64 {
        view.conditions.wallSeconds - min((row.goneAt ?? .max) / 1000, view.conditions.wallSeconds)
    }

    private func absences(master: String) -> [HealthIssue] {
        func issue(_ effect: HealthIssue.Effect, _ title: String, _ rows: [Gateways.Row])
            -> HealthIssue
        {
            let forget = PrintedCommand.weed(
                "cluster forget \((rows.first?.address ?? "").shellWord)", master: master)
            return HealthIssue(
                effect, title,
                reasons: rows.map {
                    "\($0.address) \($0.state == .stopped ? "was stopped" : "last reported") "
                        + "\(Quantity.time(Int64(clamping: secondsGone($0)))) ago"
                }.limited,
                remedy:
                    "Start the gateway. If it is running, its log says why it does not reach the masters. "
                    + "To take one off this list: \(forget)")
        }
        if areAllGone {
            return [
                issue(
                    .attention, "No S3 gateway is running, so clients cannot reach the buckets",
                    gone)
            ]
        }
        let lastJoin = view.gateways.filter { !$0.state.isGone }.map(\.joinedAt).max() ?? 0
        func isAlarming(_ row: Gateways.Row) -> Bool {
            row.state == .unresponsive && secondsGone(row) < Self.alarmSeconds
                && lastJoin <= (row.goneAt ?? 0)
        }
        let dead = gone.filter(isAlarming)
        var alarm = issue(
            .attention, Advice.count(dead.count, "S3 gateway", "is", "are") + " not responding",
            dead)
        if dead.allSatisfy(isAwayWithMachine) {
            alarm.remedy = "Start the machine, and the gateway with it."
        }
        let others = gone.filter { !isAlarming($0) }
        return [
            alarm,
            issue(.note, Advice.count(others.count, "S3 gateway", "is", "are") + " gone", others),
        ]
    }

    /// Returns whether a gateway's machine has volume servers, of which none is connected.
    private func isAwayWithMachine(_ row: Gateways.Row) -> Bool {
        func isThere(_ url: String) -> Bool { HostPort(url)?.host == HostPort(row.address)?.host }
        return view.topology.catalog.directories.values.contains { isThere($0.url) }
            && !view.topology.servers.values.contains { isThere($0.url) }
    }

    private var failedReloads: HealthIssue {
        HealthIssue(
            .attention, "An S3 gateway has refused its changed key file or certificate",
            reasons: view.gateways.filter(\.hasFailedReload).map(\.address).limited,
            remedy:
                "The previous keys still work, even those that you have removed, and its next start will "
                + "fail. Its log says what is wrong. Correct the file, which it then reads by itself."
        )
    }

    /// The addresses of the gateways, in groups that have the same keys.
    private var keySets: [[String]] {
        Dictionary(grouping: reports, by: \.report.keyDigest).values.map { $0.map(\.address) }
            .sorted { $0.lexicographicallyPrecedes($1) }
    }

    private var differentKeys: HealthIssue {
        let all = keySets
        let sets = all.count > 1 ? all : []
        return HealthIssue(
            .attention, "The keys of the S3 gateways differ",
            reasons: sets.enumerated().map { "set \($0 + 1): \($1.listed(8))" }.limited,
            remedy:
                "A key that you have revoked may still work on some of them. Give all gateways the same key "
                + "file, which they read by themselves, and the same values of the variables in it. "
                + "`weed key` changes the file of one machine only."
        )
    }

    private var unknownKeys: HealthIssue {
        let present = view.gateways.filter { !$0.state.isGone }
        let silent = present.count > 1 ? present.filter { $0.report == nil } : []
        return HealthIssue(
            .note, "The keys of the S3 gateways have not been compared",
            reasons: silent.map { "\($0.address) has not reported to this leader yet" }.limited,
            remedy: "A running gateway reports within seconds.")
    }

    private var hasSwitchedOffKeys: Bool {
        reports.contains { $0.report.findings.contains { $0.kind == .switchedOff } }
    }

    private func findings(_ kind: KeyFinding.Kind) -> HealthIssue {
        var addresses: [String: [String]] = [:]
        for (address, report) in reports {
            for finding in report.findings where finding.kind == kind {
                addresses[finding.text, default: []].append(address)
            }
        }
        let reasons = addresses.map { "\($1.listed(3)): \($0)" }.sorted().limited
        guard kind == .switchedOff else {
            return HealthIssue(
                .note, "Parts of the S3 key file have no effect", reasons: reasons,
                remedy: "Correct or remove them. The gateway's log lists all.")
        }
        return HealthIssue(
            .attention, "Keys in the S3 key file are switched off", reasons: reasons,
            remedy:
                "Requests with these keys are refused. Correct each key, or express its limit by actions such as "
                + "Read:photos/public/* and remove the field. The gateway's log lists all, and it reads "
                + "the file again by itself."
        )
    }

    private var tokenKeys: HealthIssue {
        let rejecting = Dictionary(
            uniqueKeysWithValues: Set(reports.map(\.report.tokenKeyHash)).map {
                ($0, KeyMismatch.servers(rejectingGateway: $0, in: view.topology))
            })
        let reasons = reports.compactMap { address, report -> String? in
            guard let servers = rejecting[report.tokenKeyHash], !servers.isEmpty else { return nil }
            return
                "\(address) has \(report.tokenKeyHash == 0 ? "no" : "another") key for \(servers.listed(3))"
        }
        return HealthIssue(
            .attention, "Volume servers do not accept the tokens of an S3 gateway",
            reasons: reasons.limited,
            remedy:
                "Its requests to them fail. Give it the same `[jwt.signing]` and `[jwt.signing.read]` in "
                + "security.toml as they have.")
    }

    private var failures: HealthIssue {
        let reasons = reports.flatMap { address, report in
            // A server that has gone down since the gateway's probe has an issue of its own.
            view.topology.sortedServers.filter(\.isUp).compactMap { server in
                report.failures[server.url].map { "\(address) to \(server.url): \($0)" }
            }
        }
        return HealthIssue(
            .attention, "An S3 gateway cannot use some volume servers", reasons: reasons.limited,
            remedy:
                "Its requests fail where they need these servers. Check their `-whiteList`, the certificates in "
                + "security.toml, and the network between the gateway and their HTTP ports.")
    }

    func write(to text: inout MetricsText) {
        text.gauge("weed_s3_gateways", "Number of S3 gateways that have reported recently.") {
            $0.add(view.gateways.count { $0.state == .up })
        }
        text.gauge(
            "weed_s3_gateways_absent",
            "Number of known S3 gateways that have stopped or do not respond."
        ) {
            $0.add(gone.count)
        }
        text.gauge("weed_s3_key_sets", "Number of different sets of keys that the gateways have.") {
            $0.add(keySets.count)
        }
        text.gauge(
            "weed_s3_keys_switched_off",
            "1 if a gateway cannot obey what limits a key, otherwise 0."
        ) {
            $0.add(hasSwitchedOffKeys ? 1 : 0)
        }
    }
}

extension ClusterReport.GatewayEntry {
    init(_ row: Gateways.Row) {
        self.init(address: row.address, state: row.state.rawValue)
        version = row.version
        lastSeen = row.goneAt.map { $0 / 1000 }
        tlsMode = row.report?.tlsMode
        certificateExpires = row.report?.certificateExpires
    }
}
