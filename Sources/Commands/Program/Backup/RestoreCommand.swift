import AdminClient
import Backup
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl
import StorageCommands

/// `weed restore`: lists or verifies backups, or restores them into a cluster.
struct RestoreCommand: Previewable {
    static let command = Command(
        "restore", "Restore volumes or files from a backup.",
        details: """
            weed restore -dir=/backup -dryRun
            weed restore -dir=/backup
            weed restore -dir=/backup -damaged 3 5-7
            weed restore -dir=/backup -generation=12 3,01637037d6
            weed restore -dir=/backup -bucket=photos -prefix=2026/

            Volumes that the cluster lacks are created with their ids and replication. One that \
            it has is only compared, unless -damaged, -lost, -missing or -overwrite is given. Only \
            the last two undo what clients have done. Nothing is deleted, and every restored file is \
            read back. It exits with 1 if a file of the backup is not in the cluster afterwards. \
            Clients' later changes are no failure in a volume that it creates, or with -damaged, \
            -lost or -replaceLost.
            """, DryRun.option(RestoreCommand.init))

    let admin: AdminFlags
    let directory: String
    let generation: Int?
    let scope: ScopeFlags
    let isListing, isVerifying: Bool
    let replacesDamaged, addsLost, addsMissing, overwrites, replacesLost, isPartial: Bool
    let settings: SettingFlags
    let disk: String?
    let files: [String]

    init(_ flags: FlagReader) {
        directory = flags.path("dir", default: ".", "The backup directory.")
        generation = flags.optional("generation", "The generation; the newest if not given.")
        isListing = flags.isOn("list", "Same as `weed backup list`.")
        isVerifying = flags.isOn("verify", "Same as `weed backup verify`.")
        replacesDamaged = flags.commandLineOnly {
            $0.isOn("damaged", "Replace the files that the cluster cannot read, and no others.")
        }
        addsLost = flags.commandLineOnly {
            $0.isOn(
                "lost",
                "Put back the files that a volume lacks, except those deleted since its last vacuum."
            )
        }
        addsMissing = flags.isOn(
            "missing", "Put back the files that a volume lacks, also those deleted on purpose.")
        overwrites = flags.isOn(
            "overwrite", "Like -missing, and replace files that were changed or are damaged.")
        replacesLost = flags.isOn(
            "replaceLost", "Restore a volume whose servers are down, giving up its later changes.")
        isPartial = flags.commandLineOnly {
            $0.isOn("partial", "Begin even if the cluster lacks room for all the volumes.")
        }
        settings = SettingFlags(
            flags, replication: "Replication of created volumes, in place of their own.",
            ttl: "TTL of created volumes, such as 3d or 0 for none, in place of their own.")
        disk = flags.local {
            $0.optional("disk", "Disk type of created volumes, in place of their own.")
        }
        let needsCluster = ![isListing, isVerifying].contains(true)
        admin = AdminFlags(flags, needsCluster: needsCluster)
        scope = ScopeFlags(flags, leavesFileIDs: true)
        files = flags.arguments("fid", isRequired: false, "Only these files, with their chunks.")
    }

    func check() throws {
        let scope = try scope.scope()
        let options = try options()
        let _ = try fileIDs()
        guard !directory.isEmpty else { throw UsageError("-dir must not be empty") }
        guard !(isListing && isVerifying) else {
            throw UsageError("give -list or -verify, not both")
        }
        let changes =
            replacesDamaged || addsLost || addsMissing || overwrites || replacesLost || isPartial
            || options.replication != nil
            || options.ttl != nil || disk != nil
        let namesObjects = try self.scope.bucket.objects() != nil
        guard !(isListing || isVerifying) || (!changes && files.isEmpty && !namesObjects) else {
            throw UsageError(
                "-list and -verify restore nothing: they take only -generation, -volumeId and "
                    + "-collection")
        }
        let createsVolumes = options.replication != nil || options.ttl != nil || disk != nil
        guard !namesObjects || !(addsLost || replacesLost || isPartial || createsVolumes) else {
            throw UsageError(
                "-prefix and -object restore no volumes: they take only -generation, -damaged and -overwrite"
            )
        }
        guard files.isEmpty || !addsLost else {
            throw UsageError("-lost takes volumes: a file that you name is put back without it")
        }
        guard files.isEmpty || scope.isEverything else {
            throw UsageError("give file ids, or -volumeId and -collection, not both")
        }
    }

    private func options() throws(UsageError) -> RestoreOptions {
        var options = RestoreOptions()
        let namesFiles = try scope.bucket.objects() != nil || !files.isEmpty
        options.addsMissing = addsMissing || overwrites || (namesFiles && !replacesDamaged)
        options.addsLost = addsLost
        options.isPartial = isPartial
        options.replacesDamaged = replacesDamaged
        options.overwrites = overwrites
        options.replacesLost = replacesLost
        options.diskType = disk
        options.replication = try settings.replication()
        options.ttl = try settings.ttl()
        return options
    }

    private func fileIDs() throws(UsageError) -> [FileID] {
        try files.map { text throws(UsageError) in
            guard let id = try? FileID(text) else {
                throw UsageError("\(ClusterError.badFileID(text))")
            }
            return id
        }
    }

    var changesData: Bool { !isListing && !isVerifying }

    func preview(_ preview: Preview) throws {
        var options = try options()
        options.isDryRun = true
        try restore(options, report: preview.report)
    }

    func run() throws {
        guard !isListing, !isVerifying else {
            return try BackupInspection(
                isListing: isListing, directory: directory, generation: generation,
                format: admin.format, scope: scope
            ).run()
        }
        let outcomes = Outcomes(admin.format)
        do {
            try restore(options(), report: outcomes.report)
        } catch {
            if !outcomes.isEmpty { try? outcomes.finish() }
            throw CommandFailure(thrown: error)
        }
        try outcomes.finish()
    }

    private func restore(_ options: RestoreOptions, report: @escaping VolumeReport) throws {
        InterruptCleanup.install()
        let objects = try scope.bucket.objects()
        let scope = try scope.scope()
        let files = try fileIDs()
        let buckets = try BucketSession(admin)
        let backup = BackupDirectory(directory, console: .terminal)
        let reader = try GenerationReader(backup, generation)
        SettingFlags.warnOfVariables(for: ["replication", "ttl", "disk"])
        try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
            try await CommandFailure.catching {
                let run = RestoreRun(
                    from: reader,
                    to: try await RemoteTarget(
                        cluster, verifiesTiered: options.replacesDamaged || options.overwrites),
                    buckets: buckets, options)
                if let objects { return try await run.restore(objects, report: report) }
                guard files.isEmpty else { return try await run.restore(files, report: report) }
                let rules = await RestoreCommand.missingRules(SavedRules(in: backup), cluster)
                try await run.restore(scope, missingRules: rules, report: report)
            }
        }
    }

    private static func missingRules(_ saved: SavedRules, _ cluster: AdminSession) async
        -> [CollectionRule]
    {
        guard let rules = try? saved.read(), !rules.isEmpty else { return [] }
        let present = Set((try? await cluster.rules())?.map(\.rule.name) ?? [])
        return rules.filter { !present.contains($0.name) }
    }
}
