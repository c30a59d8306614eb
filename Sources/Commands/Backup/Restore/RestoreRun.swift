import AdminClient
import AdminDocuments
package import ClusterClient
package import Model
import Needles
import ReplicaControl

/// One run of `weed restore`, which restores volumes or files from a backup into a cluster.
package struct RestoreRun {
    /// The number of extra ids to skip when restoring into a different cluster, because the
    /// backed-up cluster may have issued more ids after its last backup.
    private static let margin = IssuedIDs(maxVolumeId: 1 << 10, maxFileKey: 1 << 32)
    /// The exclusive upper bound of the keys that masters issue.
    private static let keyLimit: NeedleKey = 1 << 63
    /// The outcomes that a volume's result names, with the safest remedy first.
    private static let reportedOutcomes: [FileRestorer.Outcome] = [
        .unreadable, .unrestorable, .missing, .older, .changed, .deleted, .keyInUse, .damaged,
    ]
    /// The outcomes that are normal for the files of a bucket, which is judged by its objects.
    private static let objectOutcomes: [FileRestorer.Outcome] = [
        .missing, .older, .changed, .deleted,
    ]

    let target: any RestoreTarget
    let buckets: any BucketAccess
    let reader: GenerationReader
    let options: RestoreOptions

    package init(
        from reader: GenerationReader, to target: any RestoreTarget, buckets: any BucketAccess,
        _ options: RestoreOptions
    ) {
        self.buckets = buckets
        self.reader = reader
        self.target = target
        self.options = options
    }

    var commands: SuggestedCommands {
        SuggestedCommands(directory: reader.directory.path, master: target.name)
    }

    private var restored: String { options.isDryRun ? "would be restored" : "restored" }

    /// Restores the volumes in a scope; one that fails is reported and does not stop the others.
    ///
    /// `missingRules` are the saved rules that the cluster lacks.
    package func restore(
        _ scope: VolumeScope, missingRules: [CollectionRule] = [],
        report: @Sendable (VolumeID, Result<String, ClientFailure>) -> Void
    ) async throws {
        let expected = try ExpectedVolumes(
            generation: reader.number, scope: scope, in: reader.directory)
        let backups = try reader.backups(of: expected, report)
        if !backups.isEmpty { try await reserveIDs() }
        var buckets = await RestoredBuckets(in: backups, for: self)
        var plan = await RestorePlan(backups.filter(buckets.takesVolume), for: self)
        try plan.check(missingRules: missingRules)
        var pacer = ArrivalPacer(
            target, copier: .random(in: .min ... .max),
            sleep: { pause throws(StepError) in
                guard (try? await Task.sleep(for: pause)) != nil else {
                    throw StepError(.cancelled, "the command was stopped")
                }
            }, notice: { [console = reader.directory.console] in console.notice($0) })
        for backup in plan.backups {
            do {
                let remaining = plan.begin(backup.volume)
                let volume = try reader.open(backup)
                buckets.note(volume, isCreated: plan.creates(backup.volume))
                let text = try await restore(volume, &pacer, remainingBytes: remaining)
                if plan.creates(backup.volume) { await buckets.noteCreation(of: volume) }
                report(backup.volume, .success(text))
            } catch {
                report(backup.volume, .failure(ClientFailure(thrown: error)))
            }
        }
        await buckets.finish(report)
        try reader.checkCoverage(of: expected)
    }

    /// Restores some objects of a bucket, which is created if the cluster lacks it.
    package func restore(_ objects: ObjectSelection, report: VolumeReport) async throws {
        guard let names = try savedNames(of: objects.bucket, report) else { return }
        // A new cluster must not give the objects the ids of volumes that are restored later.
        try await reserveIDs()
        let restorer = ObjectRestorer(of: objects.bucket, for: self)
        report(
            names.volume,
            await restorer.result {
                try await restorer.restore(
                    objects, from: reader.open(names), addsMissing: options.addsMissing)
            })
    }

    /// Returns the generation's backup of a bucket's names, even if the run does not select it.
    func savedNames(of bucket: BucketName, _ report: VolumeReport) throws -> VolumeBackup? {
        let scope = VolumeScope(collection: bucket.namesCollection)
        let expected = try ExpectedVolumes(
            generation: reader.number, scope: scope, in: reader.directory)
        return try reader.backups(of: expected, report).last
    }

    /// Restores individual files by id, including the chunks of chunked files.
    package func restore(
        _ ids: [FileID], report: @Sendable (VolumeID, Result<String, ClientFailure>) -> Void
    ) async throws {
        try await reserveIDs()
        var files = NamedFiles(run: self)
        for id in ids.sorted(by: { $0.volume < $1.volume }) {
            do {
                let state = try await files.restore(id) ? restored : "is there already"
                report(id.volume, .success("\(id) \(state)"))
            } catch {
                report(id.volume, .failure(ClientFailure("\(id): \(error)")))
            }
        }
    }

    /// Ensures that the masters never assign a volume id or file key that the backup may contain.
    ///
    /// This must run first, or a new volume could get the id of one that is not yet restored.
    private func reserveIDs() async throws {
        var ids = reader.newest.ids
        if try await target.topologyID() != reader.newest.cluster {
            ids.maxVolumeId += min(RestoreRun.margin.maxVolumeId, .max - ids.maxVolumeId)
            ids.maxFileKey += min(RestoreRun.margin.maxFileKey, .max - ids.maxFileKey)
        }
        ids.maxFileKey = min(ids.maxFileKey, RestoreRun.keyLimit - 1)
        try await raise(ids)
    }

    private func raise(_ ids: IssuedIDs) async throws {
        if !options.isDryRun { try await target.raise(ids) }
    }

    /// Ensures that the masters never assign this volume's id or keys, and returns the volume's
    /// installer.
    func prepare(_ volume: VerifiedVolume) async throws -> VolumeInstaller {
        try await raise(
            IssuedIDs(
                maxVolumeId: volume.backup.volume,
                maxFileKey: volume.image.largestKey(below: RestoreRun.keyLimit)))
        return VolumeInstaller(
            target: target, volume: volume, options: options, commands: commands,
            console: reader.directory.console)
    }

    func restorer(
        of volume: VerifiedVolume, _ row: CatalogVolume, _ options: RestoreOptions
    ) throws -> FileRestorer {
        guard row.hasMembers else { throw ClientFailure("no member is connected") }
        return FileRestorer(
            target: target, volume: volume, members: row.members.compactMap(\.address),
            volumeTTL: row.info.ttl, options: options, console: reader.directory.console)
    }

    private func restore(
        _ volume: VerifiedVolume, _ pacer: inout ArrivalPacer, remainingBytes: UInt64
    )
        async throws -> String
    {
        let installer = try await prepare(volume)
        let before = try await installer.inspect()
        guard before?.hasMembers != true else {
            return try await compare(volume, installer, isNew: false)
        }
        // Skip an empty volume that has a TTL or was deleted, because the leader would remove it
        // again at once.
        if !volume.backup.ttl.isEmpty || before?.isDeleted == true, try !volume.image.hasFiles() {
            if let problem = volume.problem { throw ClientFailure(problem) }
            return "not restored: it has no files, or all have expired"
        }
        if options.isDryRun {
            try await installer.install(.allFiles)
            let text = "would be created with \(Quantity.count(volume.image.fileCount, "file"))"
            if let problem = volume.problem { throw ClientFailure("\(text); \(problem)") }
            return text
        }
        let arrival = ArrivingVolume(volume, options)
        try await pacer.awaitAdmission(of: arrival, remainingBytes: remainingBytes)
        return try await pacer.holding(arrival) {
            try await installer.install(.allFiles)
            return try await compare(volume, installer, isNew: true)
        }
    }

    /// Compares a volume of the cluster with its backup, and writes what the options ask for.
    private func compare(_ volume: VerifiedVolume, _ installer: VolumeInstaller, isNew: Bool)
        async throws -> String
    {
        var row = try await target.requireVolume(volume.backup.volume)
        // A volume that was just created takes clients' changes at once, which must not be undone.
        let isInBucket = volume.bucket != nil
        let wanted = isNew ? RestoreOptions() : isInBucket ? options.forBucketFiles : options
        var found = try await restorer(of: volume, row, wanted)
            .restoreAll()
        if !isNew, row.awaitsReplicas, found.lackedNothing {
            if options.isDryRun { return "would get its missing replicas" }
            try await installer.complete(row, as: row.info.replication)
            row = try await target.requireVolume(row.volume)
            found = try await restorer(of: volume, row, RestoreOptions()).restoreAll()
        }
        let files = Quantity.count(found[.same] + (options.isDryRun ? 0 : found[.restored]), "file")
        var text =
            (isNew ? "created, " : found[.restored] > 0 ? "\(found[.restored]) \(restored), " : "")
            + "\(files) verified on \(Quantity.count(row.members.count, "replica"))"
        if found[.expired] > 0 { text += ", \(found[.expired]) expired" }
        let accepted = isNew ? [.changed, .older, .deleted] : options.acceptedOutcomes
        var problems: [String] = []
        for outcome in RestoreRun.reportedOutcomes {
            guard let summary = found.summary(of: outcome),
                !isInBucket || !RestoreRun.objectOutcomes.contains(outcome)
            else { continue }
            if accepted.contains(outcome) {
                text += ", \(summary)"
            } else {
                let remedy = found.remedy(for: outcome, in: volume.backup, commands)
                problems.append(summary + (remedy.map { ": \($0)" } ?? ""))
            }
        }
        problems += [volume.problem, row.absence].compactMap(\.self)
        guard problems.isEmpty else {
            throw ClientFailure(([text] + problems).joined(separator: "; "))
        }
        return text
    }
}
