import BucketMessages
import Model

/// Finds the files of a bucket to which no record refers, and checks that every object has its files.
///
/// The census lists files first, and then reads the records. A file that is stored in between is in no
/// list, and so cannot seem unused. To bound its memory, it takes the files in batches.
struct Census {
    /// What refers to a file; of several records, the one with the greatest use counts.
    private enum Use: Comparable {
        case nothing
        /// A note, or a part of an ended upload, which shows why the file has no name.
        case ended
        case live
    }

    /// The live files in a range of one volume's keys.
    private struct Files {
        var range: Range<NeedleKey>
        var keys: [NeedleKey] = []
        /// The use of the file at the same place in ``keys``.
        var uses: [Use] = []

        /// Marks a file's use, and returns `false` if it should be in the list, but is not.
        mutating func mark(_ key: NeedleKey, as use: Use) -> Bool {
            guard range.contains(key) else { return true }
            let low = keys.partitionPoint { $0 >= key }
            guard low < keys.count, keys[low] == key else { return false }
            uses[low] = max(uses[low], use)
            return true
        }
    }

    /// The most unused files that one sweep deletes.
    private static let unusedLimit = 1 << 22

    private let bucket: BucketHandle
    private var volumes: Set<VolumeID> = []
    private var batch: [VolumeID: Files] = [:]
    private(set) var fileCount = 0
    private(set) var unusedCount = 0
    /// The first unused files, by volume; no ended upload lists those that are not `isExplained`.
    private(set) var unused: [VolumeID: [(key: NeedleKey, isExplained: Bool)]] = [:]
    /// The number of unused files beyond the limit of ``unused``.
    var unlistedCount: Int { max(0, unusedCount - Self.unusedLimit) }
    /// The number of those that no ended upload lists.
    private(set) var unlistedUnexplainedCount = 0

    /// Takes the census; `isDoomed` names the parts and notes whose records are going to be removed.
    init(of bucket: BucketHandle, isDoomed: (NeedleKey) -> Bool) async throws {
        self.bucket = bucket
        volumes = Set(try await bucket.requireHealthy())
        var counted = 0
        for volume in volumes.sorted() {
            var next = NeedleKey?(0)
            while let first = next {
                let page = try await bucket.call(.listFiles(from: first), data: volume)
                next = page.next
                let start = batch[volume]?.range.lowerBound ?? first
                batch[volume, default: Files(range: 0..<0)].range = start..<(next ?? .max)
                batch[volume]?.keys += page.keys
                batch[volume]?.uses += repeatElement(.nothing, count: page.keys.count)
                fileCount += page.keys.count
                guard fileCount - counted >= bucket.cache.settings.censusFiles else { continue }
                try await countBatch(isDoomed)
                counted = fileCount
            }
        }
        try await countBatch(isDoomed)
    }

    /// Reads all records, marks the files of the batch that they use, and notes the others.
    private mutating func countBatch(_ isDoomed: (NeedleKey) -> Bool) async throws {
        // A record that only one member has may still prevail, so its files count as used.
        try await bucket.records.scanAllMembers(RecordKey.uploadsAndObjects) { page in
            for (key, record) in page {
                let use: Use = record.kind == .object || !isDoomed(key) ? .live : .ended
                for extent in record.ownedChunks {
                    let volume = extent.first.volume
                    let unlisted = extent.keys.filter { !mark($0, in: volume, as: use) }
                    // The parts of an ended upload lose their files before their records.
                    guard record.kind == .object, !unlisted.isEmpty else { continue }
                    try await require(unlisted, in: volume, of: record, at: key)
                }
            }
            return true
        }
        for (volume, files) in exchange(&batch, with: [:]).sorted(by: { $0.key < $1.key }) {
            for (key, use) in zip(files.keys, files.uses) where use != .live {
                if unusedCount < Self.unusedLimit {
                    unused[volume, default: []].append((key, use == .ended))
                } else if use == .nothing {
                    unlistedUnexplainedCount += 1
                }
                unusedCount += 1
            }
        }
    }

    /// Marks a file's use, and returns `false` if it seems not to exist.
    private mutating func mark(_ key: NeedleKey, in volume: VolumeID, as use: Use) -> Bool {
        // Another batch judges the files of a known volume that this one lacks.
        batch[volume]?.mark(key, as: use) ?? volumes.contains(volume)
    }

    /// Throws unless files that were not listed have been written since, or their object has been replaced.
    private func require(
        _ files: [NeedleKey], in volume: VolumeID, of record: NameRecord, at key: NeedleKey
    )
        async throws
    {
        // No server can answer for a volume that was deleted or forgotten.
        var hasVolume = volumes.contains(volume)
        if !hasVolume { hasVolume = try await bucket.requireHealthy().contains(volume) }
        if hasVolume, try await bucket.call(.findMissing(files), data: volume).keys.isEmpty {
            return
        }
        guard try await bucket.records.read(key)?.tag == record.tag else { return }
        throw BucketError(
            .failed,
            "object \(String(decoding: record.name, as: UTF8.self).debugDescription) lacks its data in volume "
                + "\(volume), so names may have been lost too: see `weed bucket check \(bucket.name)`",
            finding: .dataMissing
        )
    }
}

extension BucketHandle {
    /// Throws if names may be missing, as while a volume lacks a replica, and returns the data volumes.
    @discardableResult
    func requireHealthy() async throws -> [VolumeID] {
        try await environment.askPatiently(LeaderRequest(.survey, name, volume: id)).dataVolumes
    }
}
