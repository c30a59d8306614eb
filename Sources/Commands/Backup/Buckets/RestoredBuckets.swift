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
        /// Why the bucket's volumes stay out of the cluster, so that it is restored by its objects.
        var obstacle: Obstacle?
    }

    private enum Obstacle {
        /// The cluster has another bucket of this name, which must not get a second names volume.
        case otherBucket
        /// The cluster lacks the bucket, and has used one of its volume ids.
        case usedID
    }

    private let run: RestoreRun
    private let began = WallClock.nanoseconds / 1_000_000
    private var buckets: [BucketName: Progress] = [:]

    init(in backups: [VolumeBackup], for run: RestoreRun) async {
        self.run = run
        for names in backups {
            // If the cluster does not answer, the restore of the volume reports that.
            guard let bucket = CollectionKind(names.collection).bucketOfNames,
                let obstacle = try? await obstacle(to: bucket, saved: names, among: backups)
            else { continue }
            buckets[bucket] = Progress(comparedNames: names, obstacle: obstacle)
        }
    }

    private func obstacle(
        to bucket: BucketName, saved names: VolumeBackup, among all: [VolumeBackup]
    )
        async throws -> Obstacle?
    {
        let row = try await run.target.volume(names.volume)
        guard let row, !row.isDeleted, row.collection == names.collection else {
            let other = try await run.buckets.perform(in: bucket) {
                try await BucketLife($0).namesVolume()
            }
            if other != nil { return .otherBucket }
            for saved in all where CollectionKind(saved.collection).bucket == bucket {
                let present = try await run.target.volume(saved.volume)?.collection
                if let present, present != saved.collection { return .usedID }
            }
            return nil
        }
        // A new cluster is likely to give its first bucket the same volume id.
        guard row.hasMembers, try await run.target.topologyID() != run.reader.newest.cluster else {
            return nil
        }
        let created = try await run.buckets.perform(in: bucket) {
            try await BucketLife($0).creationTime()
        }
        let saved = try SavedNames(run.reader.open(names).image).record(RecordKey.descriptor)
        return saved.modified == created ? nil : .otherBucket
    }

    /// Returns whether a volume is restored as such, rather than by its bucket's objects.
    func takesVolume(_ backup: VolumeBackup) -> Bool {
        CollectionKind(backup.collection).bucket.flatMap { buckets[$0] }?.obstacle == nil
    }

    mutating func note(_ volume: VerifiedVolume, isCreated: Bool) {
        guard let bucket = volume.bucket else { return }
        var progress = buckets[bucket] ?? Progress()
        progress.volumes.append(volume.backup.volume)
        if isCreated {
            progress.hasNewVolume = true
        } else if CollectionKind(volume.backup.collection).holdsNames {
            progress.comparedNames = volume.backup
        }
        buckets[bucket] = progress
    }

    /// Keeps status from calling a bucket healthy whose restore is interrupted after its names.
    func noteCreation(of volume: VerifiedVolume) async {
        guard let bucket = CollectionKind(volume.backup.collection).bucketOfNames else { return }
        await ObjectRestorer(of: bucket, for: run).markIncomplete()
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
        switch (progress.obstacle, progress.comparedNames) {
        case (.usedID, let names?):
            restorer.note("its volume ids are in use, so its objects are stored anew")
            return try await restorer.restoreAll(from: run.reader.open(names))
        case (.otherBucket, _):
            restorer.note("it is not the one that was saved, so only its objects are compared")
        default: try await restorer.check(since: began, hasNewVolume: progress.hasNewVolume)
        }
        let options = run.options
        let onlyRepairs =
            (options.replacesDamaged || options.replacesLost) && !options.addsMissing
            && !options.addsLost
        guard let names = progress.comparedNames, !onlyRepairs else { return }
        try await restorer.compareAll(
            with: run.reader.open(names), isReplaced: progress.obstacle != nil)
    }
}
