import ClusterClient
import CommandSupport
import Flags
import Log
import Mirror
import Model
import ReplicaControl

/// `weed mirror refill`.
struct RefillCommand: Previewable {
    static let command = Command(
        "refill", "Replace the volumes that this site has lost with the other site's.",
        details: """
            weed mirror refill -master=a1:9333 3 5-7
            weed mirror refill -master=a1:9333

            Run it on the damaged site, once the disk is replaced. It forgets the lost volumes. A primary then \
            gets their files back from the standby, and a standby from `weed mirror run`. A primary also gets \
            the files that it cannot read, and those that the standby disputes. Without ids, the command looks \
            at every volume, and asks first. It brings back no deleted volume.
            """, DryRun.option(RefillCommand.init))

    private let admin: AdminFlags
    private let peer: PeerFlag
    private let directory: String
    private let isConfirmed: Bool
    private let volumes: VolumeArguments

    init(_ flags: FlagReader) {
        admin = AdminFlags(flags, isDestructive: true)
        peer = PeerFlag(flags)
        directory =
            flags.commandLineOnly {
                $0.path(
                    "dir",
                    "The directory for versions that conflict, if there are any; by default, resolved."
                )
            } ?? "resolved"
        isConfirmed = Confirmation.isGiven(flags)
        volumes = VolumeArguments(flags, isRequired: false)
    }

    func check() throws { _ = try volumes.ids() }

    private func refill(_ other: RemoteSite, _ environment: LiveMirror) -> Refill {
        Refill(RemoteSite(admin.masters), from: other, environment)
    }

    private func plan(_ other: RemoteSite) throws -> Refill.Plan {
        try LiveMirror().run { try await refill(other, $0).plan(for: volumes.ids()) }
    }

    /// Returns the plan's volumes in groups, each with what happens to it.
    private func groups(_ plan: Refill.Plan, _ other: RemoteSite) -> [([VolumeID], String)] {
        let available = Set(plan.available)
        let copied =
            switch plan.status.state.role {
            case .standby: "forgotten, so that the mirror process copies it again"
            case .fenced: "forgotten, and copied again once this site is the standby"
            case .primary, .none: "copied back from \(other.name), which \(plan.status.shortfall)"
            }
        return [
            (plan.available, copied),
            (
                plan.lost.filter { !available.contains($0) },
                "forgotten; \(other.name) has no files of it"
            ),
        ].filter { !$0.0.isEmpty }
    }

    func preview(_ preview: Preview) throws {
        let other = try peer.site(of: admin.masters)
        let plan = try plan(other)
        for (ids, text) in groups(plan, other) {
            for id in ids { preview.add(volume: id) { "would be \(text)" } }
        }
        for (id, reason) in plan.failures {
            preview.add(volume: id) { throw CommandFailure(reason) }
        }
        for (id, count) in plan.uncertain.sorted(by: <) {
            preview.add(volume: id) { throw omission(of: [id: count], other) }
        }
    }

    /// Returns the failure for the files that are left out, given their number in each volume.
    private func omission(of counts: [VolumeID: Int], _ other: RemoteSite) -> CommandFailure {
        let files = Quantity.count(counts.values.reduce(0, +), "file")
        let listing = PrintedCommand.weed(
            "mirror resolve -peer=\(RemoteSite(admin.masters).name.shellWord) -keepUploads "
                + "-dir=\(directory.shellWord) -dryRun \(counts.keys.sorted().arguments)",
            master: other.name)
        return CommandFailure(
            "\(files) of \(other.name) left out, which a client may have deleted here before a vacuum: "
                + "\(listing) lists them; without -dryRun, it copies them, and so revives up to \(files)"
        )
    }

    func run() throws {
        let other = try peer.site(of: admin.masters)
        let plan = try plan(other)
        // A run over all volumes asks first, because a server that is only restarting looks like a
        // lost one.
        let isUnnamed = try volumes.ids().isEmpty
        let isUnfinished = plan.isPrimary && plan.status.lag == nil
        if case let all = groups(plan, other), !all.isEmpty, isUnnamed || isUnfinished {
            try Confirmation.ask(
                all.map { "volume \($0.ranges) would be \($1)" }.joined(separator: "; "),
                to: "go on", otherwise: "nothing was changed", isGiven: isConfirmed)
        }
        let account = try ResolutionAccount(directory: directory, isLazy: true)
        let result = try LiveMirror().run { try await refill(other, $0).run(plan, output: account) }
        var lines = groups(result, other).map { "volume \($0.ranges): \($1)" } + account.lines
        if lines.isEmpty, result.failures.isEmpty, result.uncertain.isEmpty {
            lines = ["no volume is lost"]
        }
        if admin.format == .json || !lines.isEmpty {
            admin.format.print(lines.map(Terminal.line).joined(separator: "\n")) { json in
                json.array("forgottenVolumes") { json in for id in result.lost { json.value(id) } }
                json.array("refilledVolumes") { json in
                    for id in result.available { json.value(id) }
                }
                account.write(to: &json)
            }
        }
        let failed = result.failures.map(\.volume).sorted().arguments
        try ResolveCommand.finish(
            result.failures, "refilled",
            next: "run `weed mirror refill -master=\(RemoteSite(admin.masters).name.shellWord) "
                + "-peer=\(other.name.shellWord) \(failed)`")
        guard result.uncertain.isEmpty else { throw omission(of: result.uncertain, other) }
        guard result.isPrimary, !result.buckets.isEmpty else { return }
        try MirroredBuckets.finish(
            MirroredBuckets(primary: RemoteSite(admin.masters)).check(result.buckets))
    }
}
