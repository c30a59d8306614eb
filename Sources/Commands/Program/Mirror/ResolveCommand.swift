import ClusterClient
import CommandSupport
import Flags
import Log
import Mirror
import Model
import ReplicaControl

/// `weed mirror resolve`.
struct ResolveCommand: Previewable {
    static let command = Command(
        "resolve", "Keep or discard what only this standby or old primary has.",
        details: """
            weed mirror resolve -master=a1:9333 -keepUploads -dir=/srv/resolved
            weed mirror resolve -master=a1:9333 -discard -dryRun

            After a forced promotion, -keepUploads brings the old primary's unshipped uploads to the new one, \
            unless the file has changed there too, and only lists its deletes. The old primary then becomes the \
            standby. On a standby, it gives back disputed files. -keep also applies the deletes, and on a standby \
            it brings back the deleted volumes that you name. Each version that loses is first saved: this site's \
            in conflicts/ and the primary's in replaced/. -dryRun lists every file.
            """, DryRun.option(ResolveCommand.init))

    private let admin: AdminFlags
    private let peer: PeerFlag
    private let choices: [Resolver.Choice]
    private let isConfirmed: Bool
    private let directory: String?
    private let volumes: VolumeArguments

    init(_ flags: FlagReader) {
        admin = AdminFlags(flags, isDestructive: true)
        peer = PeerFlag(flags)
        func choice(_ choice: Resolver.Choice, _ name: String, _ help: String) -> [Resolver.Choice]
        {
            flags.commandLineOnly { $0.isOn(name, help) } ? [choice] : []
        }
        choices =
            choice(
                .keepUploads, "keepUploads",
                "Bring this site's own files to the primary, and delete nothing there.")
            + choice(
                .keep, "keep",
                "Like -keepUploads, but also apply this site's deletes, or bring back deleted volumes."
            )
            + choice(.discard, "discard", "Give up this site's own files.")
        directory = flags.commandLineOnly {
            $0.path(
                "dir", for: .output,
                "With -keepUploads or -keep, the directory for versions that lose.")
        }
        isConfirmed = Confirmation.isGiven(flags)
        volumes = VolumeArguments(flags, isRequired: false)
    }

    func check() throws {
        _ = try volumes.ids()
        guard choices.count == 1, (choices == [.discard]) == (directory == nil) else {
            throw UsageError("pass either -keepUploads or -keep with -dir, or -discard")
        }
    }

    private func resolve(_ primary: RemoteSite, _ account: ResolutionAccount, isDryRun: Bool) throws
        -> Resolver.Summary
    {
        try LiveMirror().run { environment in
            var options = Resolver.Options(choices[0])
            options.volumes = try volumes.ids()
            options.isDryRun = isDryRun
            var resolver = Resolver(
                RemoteSite(admin.masters), primary: primary, options, output: account, environment)
            return try await resolver.run()
        }
    }

    func preview(_ preview: Preview) throws {
        let summary = try resolve(
            peer.site(of: admin.masters), ResolutionAccount(preview: preview), isDryRun: true)
        for id in summary.dropped { preview.add(volume: id) { "would be deleted on this site" } }
        for id in summary.undeleted {
            preview.add(volume: id) { "would come back on the primary, which has deleted it" }
        }
        for id in summary.returning {
            preview.add(volume: id) { "would come back on this site, because the primary has it" }
        }
        for (id, reason) in summary.failures {
            preview.add(volume: id) { throw CommandFailure(reason) }
        }
        if summary.wasFenced, !summary.staysFenced {
            preview.add(admin.masters.argument) { "would become the standby" }
        }
    }

    private func confirmDiscard(_ primary: RemoteSite) throws {
        let account = try ResolutionAccount()
        let unknown = try resolve(primary, account, isDryRun: true).failures.count
        try Confirmation.ask(
            "only \(admin.masters.argument) has \(Quantity.count(account[.discarded], "file")) "
                + "and \(Quantity.count(account[.revived], "delete"))"
                + (unknown > 0
                    ? ", and maybe more in \(Quantity.count(unknown, "unavailable volume"))" : ""),
            to: "discard them permanently", otherwise: "nothing was changed", isGiven: false)
    }

    /// Returns the lines about whole volumes, and about what the operator has yet to decide.
    private func remarks(
        _ summary: Resolver.Summary, _ account: ResolutionAccount, _ primary: RemoteSite
    ) -> [String] {
        let flag = "-master=\(primary.name.shellWord)"
        func command(_ words: String) -> String {
            PrintedCommand.weed(words, master: admin.masters.argument)
        }
        var lines: [String] = []
        if !summary.absent.isEmpty {
            lines.append("volume \(summary.absent.ranges): this site has none of its files")
        }
        if !summary.undeleted.isEmpty {
            lines.append(
                "volume \(summary.undeleted.ranges): back on the primary, which had deleted it")
        }
        for bucket in summary.undeletedBuckets.sorted() {
            lines.append(
                "bucket \(bucket): the objects that were deleted before it stay deleted. Until a vacuum of "
                    + "this site, switch over to it with \(command("mirror promote")), and run "
                    + command("bucket undelete -within=2d \(bucket)"))
        }
        lines += summary.unnamed.map { bucket, ids in
            let advice =
                bucket.map { "bucket \($0) stays deleted; to bring it back, add its volumes" }
                ?? "deleted volumes stay deleted; to bring them back, add their ids"
            return "\(advice) to this command: "
                + ids.sorted().map { "\($0)" }.joined(separator: " ")
        }.sorted()
        if !summary.returning.isEmpty {
            lines.append(
                "volume \(summary.returning.ranges): deleted on this site, but still in use on the primary"
            )
        }
        if account[.unapplied] > 0 {
            lines.append(
                "Once your application no longer uses them, delete "
                    + "\(Quantity.count(account[.unapplied], "listed file")): "
                    + "`weed delete \(flag) - < \(account.listPath.shellWord)`")
        }
        if account.objects(.unapplied) > 0 {
            lines.append(
                "Once your application no longer uses them, have an S3 client delete "
                    + "\(Quantity.count(account.objects(.unapplied), "object")) listed in "
                    + account.objectListPath.shellWord)
        }
        if account.objects(.saved) + account.objects(.uncertain) > 0 {
            lines.append("To keep an object from conflicts/<bucket>/, upload it to the primary.")
        }
        if account[.uncertain] > 0 {
            lines.append(
                "If your application misses a file from conflicts/, upload it to its id on the primary."
            )
        }
        return lines
    }

    func run() throws {
        if let absence = directory.flatMap({ SiteRecords.absence(of: $0, .backup) }) {
            throw CommandFailure.state(absence)
        }
        let primary = try peer.site(of: admin.masters)
        if choices == [.discard], !isConfirmed { try confirmDiscard(primary) }
        let account = try ResolutionAccount(directory: directory)
        let summary = try resolve(primary, account, isDryRun: false)
        let role = summary.staysFenced ? SiteState.Role.fenced : .standby
        let last =
            summary.staysFenced
            ? "stays fenced until all its volumes are resolved at once" : "is the standby"
        let lines =
            account.lines + ["\(admin.masters.argument) \(last)"]
            + remarks(summary, account, primary)
        admin.format.print(lines.map(Terminal.line).joined(separator: "\n")) { json in
            json.field("role", role.rawValue)
            account.write(to: &json)
            if account[.unapplied] > 0 { json.field("deleteList", account.listPath) }
            if account.objects(.unapplied) > 0 {
                json.field("objectDeleteList", account.objectListPath)
            }
        }
        try ResolveCommand.finish(summary.failures, "resolved", next: "run the command again")
        // A site that stays fenced has yet to bring the data of its other volumes.
        guard !summary.staysFenced, summary.wasFenced || !summary.buckets.isEmpty else { return }
        try MirroredBuckets.finish(
            MirroredBuckets(primary: primary).check(
                summary.wasFenced ? nil : summary.buckets, droppingUploadsBefore: summary.promotedAt
            ))
    }

    /// Prints the volumes that have failed, and throws if there are any.
    static func finish(
        _ failures: [(volume: VolumeID, reason: String)], _ verb: String, next: String
    ) throws(CommandFailure) {
        for (id, reason) in failures {
            Terminal.error(Terminal.line("weed: volume \(id): \(reason)"), .error)
        }
        guard failures.isEmpty else {
            throw CommandFailure(
                "\(Quantity.count(failures.count, "volume")) not \(verb): fix the cause, and \(next)"
            )
        }
    }
}
