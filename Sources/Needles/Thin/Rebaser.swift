import Bytes
import Model
import Platform
import Locks

/// The decisions on which the safety of a rebase rests; simulations plant bugs in them.
struct RebaseRules: Sendable {
    /// Returns whether a row of a new base can stand for the replica's entry of that key.
    ///
    /// An identical record from after the encoding began keeps its own append time. Otherwise an
    /// older tombstone could win a merge, and a renewed TTL could be lost.
    var keepsRow: @Sendable (BaseRow, IndexEntry?, Encoding) -> Bool = { row, entry, encoding in
        guard let entry, !entry.isDeleted, let own = entry.summary, !row.isDamaged, !row.isDeleted
        else {
            return false
        }
        return own.fingerprint == row.summary.fingerprint
            && (own.appendTime < encoding.startedAt || own.appendTime <= row.summary.appendTime)
    }
    /// Compares the digests before and after.
    var isUnchanged: @Sendable (Digest, Digest) -> Bool = { $0 == $1 }
}

/// The copying phase of a compaction whose source or target is thin.
///
/// A live file that the target's table has points into the base, and other live files are copied.
/// Every other key of the table gets a tombstone. Deleted files that are kept stay in the target's
/// base if it has them, and are copied otherwise.
final class Rebaser {
    private enum Step {
        /// Copies a live file; the row is the one that it overrides.
        case copy(KeyedEntry, BaseRow?)
        /// Deletes a file of the base; the entry is the replica's own deleted one.
        case delete(BaseRow, IndexEntry?)
    }

    /// The estimated shares that the phases take of the time that is left when they begin.
    private enum Weight {
        static let scan = 0.6
        static let join = 0.3
        static let listing = 0.1
    }

    /// The number of entries that are listed, and sorted by their place in the base, at a time.
    private static let batchSize = 16_384
    /// The largest unused range of the base that is read to join two reads.
    private static let bridgedBytes: UInt64 = 256 << 10
    /// The number of copied bytes after which cancellation is checked again.
    private static let checkedBytes: UInt64 = 16 << 10

    private let volume: Volume
    private let request: RebaseRequest
    private let young: YoungDeletes?
    private let source: Volume.Generation
    /// Records from this offset on are left to the catch-up rounds.
    private let end: UInt64
    /// The source's data file, with a reader that never gives up a part of the base.
    private let view: DataFile
    private let superBlock: SuperBlock
    private let target: (table: BaseTable, base: BaseReader)?
    /// All steps, if ``createFile()`` found so few that the index need not be read again.
    private var knownSteps: [Step]?
    private var uncheckedBytes: UInt64 = 0

    /// Copies the volume as `request` specifies.
    static func copy(
        _ volume: Volume, _ request: RebaseRequest, keepingDeletesAfter cutoff: UInt64?
    )
        throws(NeedleError) -> CompactionProgress
    {
        try volume.prepareFingerprints()
        return try Rebaser(volume, request, cutoff).copy()
    }

    private init(_ volume: Volume, _ request: RebaseRequest, _ cutoff: UInt64?) throws(NeedleError)
    {
        self.volume = volume
        self.request = request
        let data = volume.state.withLock { $0.generation.data }
        var superBlock = data.superBlock
        superBlock.revision &+= 1
        superBlock.extraLength = 0
        self.superBlock = superBlock
        target = try Self.target(of: request, superBlock, volume, data)
        (source, end) = volume.state.withLock { ($0.generation, $0.end) }
        young = cutoff.map { YoungDeletes(after: $0, in: volume) }
        view =
            data.thin.map {
                DataFile(
                    $0.table.header, local: $0.local,
                    base: $0.base.waiting(request.patience(for: volume)).strict(readsAhead: false))
            } ?? data
    }

    private static func target(
        of request: RebaseRequest, _ superBlock: SuperBlock, _ volume: Volume, _ data: DataFile
    ) throws(NeedleError) -> (table: BaseTable, base: BaseReader)? {
        guard let encoding = request.target else { return nil }
        let paths = volume.paths
        let environment = volume.environment
        var pacer = volume.makePacer()
        func pace(_ bytes: UInt64) throws(NeedleError) {
            try request.checkCancellation(of: volume)
            try volume.pace(&pacer, bytes)
        }
        if let thin = data.thin, thin.base.encoding == encoding {
            try thin.repairTable(paths: paths, on: environment.disk, pace: pace)
            return (thin.table, thin.base)
        }
        let base = BaseReader(
            encoding, of: volume.id, source: environment.bases?(paths.name, encoding))
        let patient = base.waiting(request.patience(for: volume))
        if let table = request.table?.table, table.header.encoding == encoding {
            if base.watch != nil { try patient.verify(isCancelled: request.isCancelled) }
            return (table, base)
        }
        let checked = patient.checkingParity
        let meter = volume.meters.rewrite
        meter.begin(total: encoding.baseSize, weight: Weight.scan)
        let table = try TableScan.run(checked, superBlock, paths: paths, on: environment.disk) {
            (bytes) throws(NeedleError) in
            meter.advance(by: bytes)
            try pace(bytes)
        }
        try checked.verify { request.isCancelled() || volume.committer.isClosed }
        return (table, base)
    }

    private var meter: PassMeter { volume.meters.rewrite }
    private var keepsBase: Bool { source.data.thin?.base.encoding == request.target }

    private func copy() throws(NeedleError) -> CompactionProgress {
        let (data, bytes) = try createFile()
        let number = volume.takeGenerationNumber()
        let index = try NeedleIndex(volume: volume.id, path: volume.paths.index(number))
        let progress = CompactionProgress(
            source: source, target: Volume.Generation(number: number, data: data, index: index),
            copier: Compactor.makeCopier(
                from: source.data, through: view, to: data, index: index,
                keepsDeletes: young != nil, for: volume),
            copied: end)
        progress.rebase = request
        progress.copier.expired = ExpiredFiles()
        do throws(NeedleError) {
            try copyRecords(progress, bytes: bytes)
            try Compactor.settle(data, index, like: source)
        } catch {
            index.close()
            volume.paths.removeIndex(number)
            throw error
        }
        return progress
    }

    /// Returns the new file, and the space that was reserved for it.
    private func createFile() throws(NeedleError) -> (DataFile, bytes: UInt64) {
        var bytes = (target?.table.header.appendixStart ?? 0) + Volume.recordOverhead
        meter.begin(
            total: UInt64(try source.index.statistics().entries),
            weight: target == nil ? Weight.listing : Weight.join)
        var steps: [Step] = []
        try forEachStep(onPage: { meter.advance(by: UInt64($0)) }) { step in
            if steps.count <= Self.batchSize { steps.append(step) }
            guard case .copy(let file, _) = step else { return bytes += 3 * view.length(size: 0) }
            bytes += view.length(size: file.entry.size)
        }
        if steps.count <= Self.batchSize { knownSteps = steps }
        if target == nil { bytes += young?.bytes ?? 0 }
        volume.environment.space.makeRoom(for: bytes)
        let file = try Compactor.createTargetFile(superBlock, bytes, for: volume)
        guard let (table, base) = target else {
            return (DataFile(volume: volume.id, file: file, superBlock: superBlock), bytes)
        }
        var header = table.header
        header.superBlock = superBlock
        let head = header.bytes
        try disk { () throws(DiskError) in try file.write(head.readableBytesSpan, at: 0) }
        try table.copy(to: file)
        return (DataFile(header, local: file, base: base), bytes)
    }

    private func copyRecords(_ progress: CompactionProgress, bytes: UInt64) throws(NeedleError) {
        let now = volume.wallSeconds
        var local = [KeyedEntry]()
        var inBase = [KeyedEntry]()
        var damagedBytes: UInt64 = 0
        meter.begin(total: bytes)
        try progress.copier.builder.applyBase(meter: meter)
        try forEachStep { (step) throws(NeedleError) in
            switch step {
            case .delete(let row, let entry):
                try request.checkCancellation(of: volume)
                let time = entry?.summary?.appendTime ?? 0
                try progress.copier.delete(row, at: time, isLastVersion: isSame(row, as: entry))
            case .copy(let file, let row):
                if let row, row.isDamaged { damagedBytes += row.recordLength }
                if view.isInBase(file.entry) { inBase.append(file) } else { local.append(file) }
                if local.count == Self.batchSize { try copyLocal(&local, progress, now: now) }
                if inBase.count == Self.batchSize { try copyFromBase(&inBase, progress, now: now) }
            }
        }
        try copyLocal(&local, progress, now: now)
        try copyFromBase(&inBase, progress, now: now)
        try young?.copy(before: end, with: &progress.copier) { () throws(NeedleError) in
            try request.checkCancellation(of: volume)
        }
        try progress.copier.flush()
        // Another encoding would hold a damaged file twice again, so that is no garbage to vacuum.
        let garbage = progress.copier.builder.counts.deletedBytes
        progress.copier.builder.counts.deletedBytes -= min(damagedBytes, garbage)
    }

    /// Counts a file as progress, and checks for cancellation.
    ///
    /// The check is made at intervals only, because it costs as much as copying a small file.
    private func willCopy(_ entry: IndexEntry) throws(NeedleError) {
        if uncheckedBytes == 0 { try request.checkCancellation(of: volume) }
        let length = view.length(size: entry.size)
        meter.advance(by: length)
        uncheckedBytes += length
        if uncheckedBytes >= Self.checkedBytes { uncheckedBytes = 0 }
    }

    /// Returns whether a row is known to be the version of a file that was deleted.
    private func isSame(_ row: BaseRow, as deleted: IndexEntry?) -> Bool {
        guard let deleted, !row.isDamaged, deleted.size == row.header.size else { return false }
        return (try? view.summarize(row.key, deleted))?.summary.fingerprint
            == row.summary.fingerprint
    }

    /// Copies and removes `files`, which are in the replica's own data file.
    private func copyLocal(
        _ files: inout [KeyedEntry], _ progress: CompactionProgress, now: UInt64
    ) throws(NeedleError) {
        try RecordRuns.forEach(files[...], in: view) { file, bytes throws(NeedleError) in
            try willCopy(file.entry)
            do throws(NeedleError) {
                try progress.copier.copyLive(file.key, file.entry, loaded: bytes, now: now)
            } catch {
                guard request.acceptsLoss, view.isInBadSector(file) else { throw error }
                let header = try? view.header(at: file.entry.offset)
                try progress.copier.giveUp(file.key, file.entry, cookie: header?.cookie)
            }
        }
        files = []
    }

    /// Copies and removes `files`, reading the base in order and in large pieces.
    private func copyFromBase(
        _ files: inout [KeyedEntry], _ progress: CompactionProgress, now: UInt64
    ) throws(NeedleError) {
        files.sort { $0.entry.offset < $1.entry.offset }
        var rest = files[...]
        while let start = rest.first?.entry.offset {
            try request.checkCancellation(of: volume)
            let end = endOfRun(rest)
            let run = rest.prefix(max(1, rest.prefix { $0.entry.offset < end }.count))
            rest = rest.dropFirst(run.count)
            // A failure may concern only a neighbour; each record's own read decides.
            let loaded = try? view.thin?.base.load(start..<end)
            if let next = rest.first?.entry.offset {
                view.thin?.base.prefetch(next..<endOfRun(rest))
            }
            for (key, entry) in run {
                try willCopy(entry)
                let bytes = loaded?.getSlice(
                    at: Int(entry.offset - start), length: Int(view.length(size: entry.size)))
                try copyFromBase(key, entry, bytes, progress, now: now)
            }
        }
        files = []
    }

    private func copyFromBase(
        _ key: NeedleKey, _ entry: IndexEntry, _ bytes: ByteBuffer?, _ progress: CompactionProgress,
        now: UInt64
    ) throws(NeedleError) {
        let place = progress.copier.end
        do throws(NeedleError) {
            // A forced decode has to know that all of a record is there before it writes any of it.
            let isCheckedLater = bytes == nil && !request.acceptsLoss
            let described = isCheckedLater ? try TierTail(key, entry, in: view)?.read() : nil
            try progress.copier.copyLive(key, entry, loaded: bytes, described: described, now: now)
        } catch {
            guard error.isBaseUnreachable else { throw error }
            let row = view.baseRow(key, entry)
            if row?.isDisposable(at: progress.copier.trustedTime) == true {
                return try progress.copier.drop(key, entry)
            }
            guard request.acceptsLoss, view.thin?.base.isInOutage == false else { throw error }
            return try progress.copier.giveUp(key, entry, cookie: row?.header.cookie)
        }
        // A large record is not verified while it is copied, so its copy is.
        guard bytes == nil, view.isInObjects(entry), progress.copier.end > place,
            let base = view.thin?.base
        else { return }
        try progress.copier.flush()
        let copy = progress.copier.target
        guard
            case .intact(let needle) = try copy.verify(
                key, IndexEntry(offset: place, size: entry.size)),
            copy.summary(of: needle) == entry.summary
        else { throw base.changed(key) }
    }

    /// Returns the end of the first records that one read can fetch.
    private func endOfRun(_ files: ArraySlice<KeyedEntry>) -> UInt64 {
        let start = files[files.startIndex].entry.offset
        var end = start
        for (_, entry) in files {
            let next = entry.offset + view.length(size: entry.size)
            let fits =
                entry.offset <= end + Self.bridgedBytes
                && next - start <= (view.thin?.base.piece ?? 0)
            guard fits || end == start else { break }
            end = next
        }
        return min(end, view.baseSize)
    }

    /// Joins the replica's entries with the target's rows, in key order.
    private func forEachStep(
        onPage: (Int) -> Void = { _ in }, _ body: (Step) throws(NeedleError) -> Void
    ) throws(NeedleError) {
        if let knownSteps {
            for step in knownSteps { try body(step) }
            return
        }
        var pages = KeyPages(size: Self.batchSize)
        var page = [KeyedEntry]()
        var place = 0
        func read(_ keys: ClosedRange<NeedleKey>, _ limit: Int) throws(NeedleError) -> [KeyedEntry]
        {
            try request.checkCancellation(of: volume)
            return try volume.summarizedPage(keys, limit: limit).entries
        }
        /// Handles the entries below `key`, or all, and returns the entry of `key`.
        func advance(to key: NeedleKey?) throws(NeedleError) -> IndexEntry? {
            while true {
                if place == page.count {
                    onPage(page.count)
                    page = try pages.next(read) ?? []
                    place = 0
                }
                guard place < page.count, case let file = page[place], file.key <= (key ?? .max)
                else { return nil }
                place += 1
                guard file.entry.summary != nil else { throw volume.resetDigest() }
                if file.key == key { return file.entry }
                if !file.entry.isDeleted, file.entry.offset < end { try body(.copy(file, nil)) }
            }
        }
        if let (table, base) = target {
            let keepsBase = keepsBase
            let keepsRow = volume.environment.rebaseRules.keepsRow
            try table.forEach { (row) throws(NeedleError) in
                let entry = try advance(to: row.key)
                // In the same base, a copy in the appendix stays: it may have healed a lost record.
                let isKept =
                    keepsBase
                    ? entry?.offset == row.offset && entry?.isDeleted == false
                    : keepsRow(row, entry, base.encoding)
                guard !isKept, (entry?.offset ?? 0) < end else { return }
                guard let entry, !entry.isDeleted else { return try body(.delete(row, entry)) }
                try body(.copy((row.key, entry), row))
            }
        }
        _ = try advance(to: nil)
    }
}
