import BucketMessages
import ClusterClient
import Model
import Needles

/// Ends a backup run by saving each bucket again, until every saved name has its data.
///
/// A round saves the names, and then lists and saves the data volumes. Those still hold the chunks that
/// were deleted meanwhile, unless they were rewritten. A round copies only what is new, so it is short,
/// and repeating it is simpler and safer than holding back the cluster's vacuums.
struct BucketRounds {
    typealias Saved = Result<VolumeSaver.Outcome, ClientFailure>

    /// The maximum number of rounds that rewritten volumes may spoil for one bucket.
    private static let limit = 8

    private let source: any BackupSource
    private let directory: BackupDirectory
    private let options: BackupOptions
    /// The last result of each volume, by bucket.
    private var results: [BucketName: [VolumeName: Saved]] = [:]
    private var spoiled: [BucketName: Int] = [:]
    private var retries: RetryRounds

    init(
        of volumes: [VolumeName], from source: any BackupSource, to directory: BackupDirectory,
        _ options: BackupOptions
    ) {
        self.source = source
        self.directory = directory
        self.options = options
        retries = RetryRounds(options, console: directory.console)
        guard !options.scope.namesVolumes else { return }
        for bucket in volumes.compactMap({ CollectionKind($0.collection).bucketOfNames })
        where options.scope.selects(collection: bucket.dataCollection) {
            results[bucket] = [:]
        }
    }

    /// Keeps the result of a bucket's volume for later, or returns `false` for any other volume.
    mutating func keep(_ result: Saved, of name: VolumeName) -> Bool {
        guard let bucket = CollectionKind(name.collection).bucket, results[bucket] != nil else {
            return false
        }
        let earlier = try? results[bucket]?[name]?.get()
        results[bucket]?[name] = result.map { $0.following(earlier) }
        return true
    }

    /// Runs the rounds, and returns the results of all volumes of the buckets.
    mutating func run(save: (VolumeName) async throws -> Saved) async throws
        -> [(name: VolumeName, result: Saved)]
    {
        // A bucket with a failed volume cannot become complete.
        var pending = results.keys.sorted().filter(isIntact)
        while !pending.isEmpty {
            var again = Set<BucketName>()
            for bucket in pending {
                if try await !saveAll(names(of: bucket), save) { again.insert(bucket) }
            }
            let listed = Dictionary(
                grouping: try await source.volumes(in: options.scope).sizes.keys
            ) { CollectionKind($0.collection).bucket }
            for bucket in pending where !again.contains(bucket) && isIntact(bucket) {
                if try await !saveData(of: bucket, listed: listed[bucket] ?? [], save) {
                    again.insert(bucket)
                }
            }
            pending = again.sorted().filter(isIntact)
            _ = try await retries.next()
        }
        for bucket in results.keys.sorted() where isIntact(bucket) && !names(of: bucket).isEmpty {
            if await options.lacksData(bucket) { reportMissingData(in: bucket) }
        }
        return results.values.joined().map { ($0, $1) }.sorted { $0.name.id < $1.name.id }
    }

    /// Fails a bucket's names, so that no run prunes the earlier versions of objects that are lost.
    private mutating func reportMissingData(in bucket: BucketName) {
        let commands = SuggestedCommands(directory: directory.path, master: source.name)
        let failure = ClientFailure(
            "it is saved, but some objects of bucket \(bucket) have no data in the cluster, so the last "
                + "complete generation is kept: \(commands.weed("status")) says how to restore them or give them up"
        )
        for name in names(of: bucket) { _ = keep(.failure(failure), of: name) }
    }

    private func isIntact(_ bucket: BucketName) -> Bool {
        results[bucket, default: [:]].values.allSatisfy { (try? $0.get()) != nil }
    }

    /// Returns the bucket's volumes that existed when they were last saved.
    private func volumes(of bucket: BucketName) -> [VolumeName] {
        results[bucket, default: [:]].compactMap { name, result in
            if case .success(.deleted) = result { nil } else { name }
        }.sorted { $0.id < $1.id }
    }

    private func names(of bucket: BucketName) -> [VolumeName] {
        volumes(of: bucket).filter { CollectionKind($0.collection).holdsNames }
    }

    /// Returns `false` if a volume was unreachable, and the round should be repeated.
    private mutating func saveAll(
        _ volumes: [VolumeName], _ save: (VolumeName) async throws -> Saved
    ) async throws -> Bool {
        for name in volumes {
            do {
                _ = keep(try await save(name), of: name)
            } catch let error as VolumeSaver.Unreachable {
                if retries.add(name.id) { return false }
                _ = keep(.failure(ClientFailure("not backed up: \(error)")), of: name)
            }
        }
        return true
    }

    /// Saves what follows the names, and returns `false` if the bucket needs another round.
    private mutating func saveData(
        of bucket: BucketName, listed: [VolumeName], _ save: (VolumeName) async throws -> Saved
    ) async throws -> Bool {
        let names = names(of: bucket)
        let rest = Set(volumes(of: bucket) + listed).subtracting(names).sorted { $0.id < $1.id }
        let gone = results[bucket, default: [:]].keys.filter {
            !rest.contains($0) && !names.contains($0)
        }
        let before = rest.map { content(of: $0.id) }
        guard try await saveAll(rest, save) else { return false }
        if isIntact(bucket) { reportLoss(of: gone, in: bucket, names: names) }
        let rewritten = zip(rest, before).filter { !keepsDeleted(from: $1, in: content(of: $0.id)) }
        guard !rewritten.isEmpty, isIntact(bucket) else { return true }
        spoiled[bucket, default: 0] += 1
        // One more round costs less than reading the volumes, but may meet the next vacuum.
        if spoiled[bucket] != 1, self.names(of: bucket) == names,
            (try? haveData(names, in: Set(rewritten.map(\.0.id)))) == true
        {
            return true
        }
        guard spoiled[bucket] == Self.limit else { return false }
        let failure = ClientFailure(
            "some objects of bucket \(bucket) lack their data in this backup, even after \(Self.limit) tries: "
                + "run it again while fewer volumes are vacuumed, or see `weed bucket check \(bucket)`"
        )
        for name in self.names(of: bucket) { _ = keep(.failure(failure), of: name) }
        return true
    }

    /// Fails the volumes that were deleted before this round, although the rest of their bucket needs them.
    ///
    /// The failure also keeps their last complete generation from being pruned.
    private mutating func reportLoss(
        of gone: [VolumeName], in bucket: BucketName, names: [VolumeName]
    ) {
        let data = Set(gone.filter { !CollectionKind($0.collection).holdsNames }.map(\.id))
        let lost: [VolumeName]
        if self.names(of: bucket).isEmpty {
            // An ordinary collection may have taken the name of a deleted bucket.
            let isMarked = volumes(of: bucket).contains {
                (try? image(of: $0.id).file(BucketName.markerKey)) != nil
            }
            lost = isMarked ? gone.filter { CollectionKind($0.collection).holdsNames } : []
        } else {
            // Names that cannot be read may refer to the volumes that are gone.
            let isNeeded = !data.isEmpty && !((try? haveData(names, in: data)) ?? false)
            lost = isNeeded ? gone.filter { data.contains($0.id) } : []
        }
        let commands = SuggestedCommands(directory: directory.path, master: source.name)
        for name in lost {
            let last = (try? directory.history(of: name.id).newestWithContent())?.generation
            let remedy = last.map {
                commands.restore("\(name.id)", from: $0) + " brings it back, or "
            }
            let failure = ClientFailure(
                "it has been deleted, but bucket \(bucket) still needs it: \(remedy ?? "")"
                    + "\(commands.weed("status")) and \(commands.weed("bucket check \(bucket)")) say how to give it up"
            )
            _ = keep(.failure(failure), of: name)
        }
    }

    private func content(of id: VolumeID) -> VolumeBackup.Content? {
        (try? directory.history(of: id).newest())?.content
    }

    /// Returns whether the later copy has every file that was live at any time since the earlier one.
    ///
    /// A replica that has caught up in a new epoch never gets a file that was deleted by then.
    private func keepsDeleted(from earlier: VolumeBackup.Content?, in later: VolumeBackup.Content?)
        -> Bool
    {
        guard let earlier, let later else { return false }
        return earlier.file == later.file && earlier.source.revision == later.source.revision
            && earlier.source.epoch == later.source.epoch
    }

    /// Reads the backup, and returns whether some data volumes have every chunk that the names expect there.
    private func haveData(_ names: [VolumeName], in volumes: Set<VolumeID>) throws -> Bool {
        let data = SavedData(open: image)
        func extents(of record: NameRecord) -> [Extent] {
            record.ownedChunks.filter { volumes.contains($0.first.volume) }
        }
        return try names.allSatisfy { name in
            let saved = SavedNames(try image(of: name.id))
            return try saved.objects { !extents(of: $0).isEmpty }.keys.allSatisfy {
                guard let record = try? saved.record($0) else { return false }
                return extents(of: record).lazy.flatMap(\.chunks).allSatisfy {
                    (try? data.chunk($0)) != nil
                }
            }
        }
    }

    private func image(of id: VolumeID) throws -> VolumeImage {
        guard let content = content(of: id) else { throw ClientFailure("it has been deleted") }
        return try VolumeImage(
            directory.history(of: id).path(of: content.file), volume: id, length: content.length)
    }
}
