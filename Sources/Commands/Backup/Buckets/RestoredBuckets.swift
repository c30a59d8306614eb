import AdminDocuments
import BucketMessages
import Buckets
import ClusterClient
import Model
import Platform

/// Decides what a restore of volumes has to do for the buckets among them.
struct RestoredBuckets {
    private struct Progress {
        /// The volumes that the restore has read.
        var volumes: [VolumeID] = []
        var hasNewVolume = false
        /// The saved names, unless the run creates their volume or does not select it.
        var comparedNames: VolumeBackup?
        /// Whether the cluster has another bucket of this name, which must not get a second names volume.
        var isReplaced = false
    }

    private let run: RestoreRun
    private let began = WallClock.nanoseconds / 1_000_000
    private var buckets: [BucketName: Progress] = [:]

    init(in backups: [VolumeBackup], for run: RestoreRun) async {
        self.run = run
        for names in backups {
            // If the cluster does not answer, the restore of the volume reports that.
            guard let bucket = BucketName(namesCollection: names.collection),
                (try? await isReplaced(bucket, saved: names)) == true
            else { continue }
            buckets[bucket] = Progress(comparedNames: names, isReplaced: true)
        }
    }

    private func isReplaced(_ bucket: BucketName, saved names: VolumeBackup) async throws -> Bool {
        let row = try await run.target.volume(names.volume)
        guard let row, !row.isDeleted, row.collection == names.collection else {
            return try await run.buckets.perform(in: bucket) {
                try await BucketLife($0).namesVolume() != nil
            }
        }
        // A new cluster is likely to give its first bucket the same volume id.
        guard row.hasMembers, try await run.target.topologyID() != run.reader.newest.cluster else {
            return false
        }
        let created = try await run.buckets.perform(in: bucket) {
            try await BucketLife($0).creationTime()
        }
        return try SavedNames(run.reader.open(names).image).record(RecordKey.descriptor).modified
            != created
    }

    /// Returns whether a volume is restored as such, rather than by its bucket's objects.
    func takesVolume(_ backup: VolumeBackup) -> Bool {
        BucketName(collection: backup.collection).flatMap { buckets[$0] }?.isReplaced != true
    }

    mutating func note(_ volume: VerifiedVolume, isCreated: Bool) {
        guard let bucket = volume.bucket else { return }
        var progress = buckets[bucket] ?? Progress()
        progress.volumes.append(volume.backup.volume)
        if isCreated {
            progress.hasNewVolume = true
        } else if BucketName.holdsNames(volume.backup.collection) {
            progress.comparedNames = volume.backup
        }
        buckets[bucket] = progress
    }

    /// Checks and repairs each bucket, once its volumes are in the cluster.
    func finish(_ report: VolumeReport) async {
        for (bucket, progress) in buckets.sorted(by: { $0.key < $1.key }) {
            guard let id = progress.comparedNames?.volume ?? progress.volumes.first,
                !(run.options.isDryRun && progress.hasNewVolume)
            else { continue }
            let restorer = ObjectRestorer(of: bucket, for: run)
            report(id, await restorer.result { try await finish(progress, with: restorer) })
        }
    }

    private func finish(_ progress: Progress, with restorer: ObjectRestorer) async throws {
        // A check would store all objects of an absent volume anew.
        for id in progress.volumes where try await run.target.volume(id)?.hasMembers != true {
            throw ClientFailure("its objects are checked once volume \(id) is restored")
        }
        if progress.isReplaced {
            restorer.note("it is not the one that was saved, so only its objects are compared")
        } else {
            try await restorer.check(droppingUploadsBefore: progress.hasNewVolume ? began : nil)
        }
        let options = run.options
        let onlyRepairs =
            (options.replacesDamaged || options.replacesLost) && !options.addsMissing
            && !options.addsLost
        guard let names = progress.comparedNames, !onlyRepairs else { return }
        try await restorer.compareAll(with: run.reader.open(names), isReplaced: progress.isReplaced)
    }
}
