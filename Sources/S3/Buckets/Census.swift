import BucketMessages
import Model

/// Finds the files of a bucket to which no record refers, and checks that every object has its files.
struct Census {
    /// The live files in a range of one volume's keys.
    private struct Files {
        var range: Range<NeedleKey>
        var keys: [NeedleKey] = []
        var isUsed: [Bool] = []

        /// Marks a file as used, and returns `false` if it should be in the list, but is not.
        mutating func use(_ key: NeedleKey) -> Bool {
            guard range.contains(key) else { return true }
            var low = 0
            var high = keys.count
            while low < high {
                let middle = (low + high) / 2
                if keys[middle] < key { low = middle + 1 } else { high = middle }
            }
            guard low < keys.count, keys[low] == key else { return false }
            isUsed[low] = true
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
    /// The keys of the first unused files, by volume.
    private(set) var unused: [VolumeID: [NeedleKey]] = [:]

    /// Takes the census; `isDoomed` names the parts whose records are going to be removed.
    init(of bucket: BucketHandle, isDoomed: (NeedleKey) -> Bool = { _ in false }) async throws {
        self.bucket = bucket
        volumes = Set(try await bucket.survey())
        var counted = 0
        for volume in volumes.sorted() {
            var next = NeedleKey?(0)
            while let first = next {
                let page = try await bucket.call(.listFiles(from: first), data: volume)
                next = page.next
                let start = batch[volume]?.range.lowerBound ?? first
                batch[volume, default: Files(range: 0..<0)].range = start..<(next ?? .max)
                batch[volume]?.keys += page.keys
                batch[volume]?.isUsed += repeatElement(false, count: page.keys.count)
                fileCount += page.keys.count
                guard fileCount - counted >= bucket.cache.settings.censusFiles else { continue }
                try await countBatch(isDoomed)
                counted = fileCount
            }
        }
        try await countBatch(isDoomed)
    }

    private mutating func countBatch(_ isDoomed: (NeedleKey) -> Bool) async throws {
        try await bucket.records.scanAllMembers(RecordKey.uploadsAndObjects) { page in
            for (key, record) in page where record.kind == .object || !isDoomed(key) {
                for extent in record.allExtents {
                    let volume = extent.first.volume
                    let unlisted = extent.keys.filter {
                        !(batch[volume]?.use($0) ?? volumes.contains(volume))
                    }
                    guard record.kind == .object, !unlisted.isEmpty else { continue }
                    try await require(unlisted, in: volume, of: record, at: key)
                }
            }
            return true
        }
        for (volume, files) in exchange(&batch, with: [:]).sorted(by: { $0.key < $1.key }) {
            let keys = files.keys.indices.lazy.filter { !files.isUsed[$0] }.map { files.keys[$0] }
            unused[volume, default: []] += keys.prefix(max(0, Self.unusedLimit - unusedCount))
            unusedCount += keys.count
        }
    }

    /// Throws unless files that were not listed have been written since, or their object has been replaced.
    private func require(
        _ files: [NeedleKey], in volume: VolumeID, of record: NameRecord, at key: NeedleKey
    )
        async throws
    {
        // No server can answer for a volume that was deleted or forgotten.
        if try await volumes.contains(volume) ? true : bucket.survey().contains(volume),
            try await bucket.call(.findMissing(files), data: volume).keys.isEmpty
        {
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
    /// Returns the data volumes, or throws unless the bucket is healthy.
    func survey() async throws -> [VolumeID] {
        try await environment.askPatiently(LeaderRequest(.survey, name, volume: id)).dataVolumes
    }
}
