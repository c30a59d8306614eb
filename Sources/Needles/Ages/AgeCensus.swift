import Bytes
import Model
import Platform
import Locks

/// Rebuilds the ``FileAges`` of a volume whose index has none, such as one made from an `.idx`.
///
/// Such an index does not say when its files expire. The census therefore reads the metadata of
/// every live file once, in key order and one page of keys at a time, while the volume keeps
/// serving.
struct AgeCensus {
    /// When a file expires, and the Unix nanosecond at which its record was appended.
    private typealias Dates = (lifetime: Lifetime?, appendedAt: UInt64)

    /// The number of files per step; writes wait while a step's result is compared with the index.
    private static let pageSize = 1024
    /// The number of steps after which the progress is stored.
    private static let stepsPerCheckpoint = 1024
    /// The most bytes that one file costs in the rate limit, because a large file's data is
    /// skipped.
    private static let seekBytes: UInt64 = 64 << 10

    let volume: Volume

    /// Counts files until all are counted, or `deadline` has passed.
    ///
    /// Blocks, and obeys the rate limit of maintenance. Several threads may run it at once.
    func run(until deadline: ContinuousClock.Instant? = nil) throws(NeedleError) {
        var pacer = volume.makePacer()
        var steps = 0
        while let first = volume.firstUncountedKey, deadline.map({ .now < $0 }) ?? true {
            try volume.pace(&pacer, try count(from: first))
            steps += 1
            // The census can be repeated, so its checkpoint must not take the last space of a full
            // disk.
            if volume.firstUncountedKey == nil || steps.isMultiple(of: Self.stepsPerCheckpoint),
                !volume.isLowOnSpace
            {
                try volume.checkpoint()
            }
        }
    }

    /// Counts one page of files, and returns about how many bytes it has read.
    private func count(from first: NeedleKey) throws(NeedleError) -> UInt64 {
        let (generation, page) = try page(from: first)
        var dates = [UInt64: Dates]()
        var bytes = UInt64(0)
        try RecordRuns.forEach(page.filter { !$0.entry.isDeleted }[...], in: generation.data) {
            file, record in
            dates[file.entry.offset] = generation.data.dates(
                of: file.key, file.entry, loaded: record)
            bytes += min(UInt64(file.entry.size), Self.seekBytes)
        }
        try volume.exclusively { [dates] () throws(NeedleError) in
            try commit(from: first, dates, of: generation.data)
        }
        return bytes
    }

    /// Adds the page that begins at key `first` to the volume's ages.
    ///
    /// The caller keeps writes out. The page is listed again, because files may have changed since
    /// it was read. `known` has the dates of the records that were read then, by offset.
    private func commit(from first: NeedleKey, _ known: [UInt64: Dates], of data: DataFile)
        throws(NeedleError)
    {
        if volume.committer.isClosed || volume.successor != nil { throw .closed(volume.id) }
        var ages = volume.state.withLock { $0.counts.ages }
        let (generation, page) = try page(from: first)
        // Another thread may have counted this page, or a compaction may have replaced the data
        // file.
        guard ages.firstUncountedKey == first, generation.data === data else { return }
        let last = page.count < Self.pageSize ? .max : page[page.count - 1].key
        ages.firstUncountedKey = last == .max ? nil : last + 1
        for (key, entry) in page where !entry.isDeleted {
            let (lifetime, time) = known[entry.offset] ?? data.dates(of: key, entry)
            ages.add(key, lifetime, bytes: data.length(size: entry.size), appendedAt: time)
        }
        volume.state.withLock { [ages] in $0.counts.ages = ages }
    }

    private func page(from first: NeedleKey) throws(NeedleError)
        -> (generation: Volume.Generation, entries: [KeyedEntry])
    {
        try volume.page(first...NeedleKey.max, limit: Self.pageSize, withSummaries: false)
    }
}
