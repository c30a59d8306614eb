import Bytes
import Model
import Platform

/// Lists the live files in a tiered replica's objects, and downloads only the ends of their records.
struct TierListing: Sendable {
    /// The number of downloads that are under way at a time.
    private static let lanes = 16

    /// Files whose wanted bytes lie so close together that one request is cheaper than several.
    private struct Run {
        var range: Range<UInt64>
        var files: [(file: KeyedEntry, tail: TierTail?, range: Range<UInt64>)] = []
    }

    private let volume: Volume
    private let data: DataFile
    private let base: BaseReader
    private var pages = KeyPages(size: LiveNeedles.needlesAtOnce)
    /// The error of the first file that was left out, because it was damaged before it was tiered.
    private(set) var damage: NeedleError?

    /// Returns `nil` unless the replica is tiered.
    init?(_ volume: Volume, _ data: DataFile) {
        guard let base = data.thin?.base, base.watch != nil else { return nil }
        self.volume = volume
        self.data = data
        self.base = base
    }

    /// Returns the files of the next page of the index, or `nil` after the last; blocks.
    mutating func next() throws(NeedleError) -> [StoredNeedle]? {
        let page = try pages.next { [volume, data] keys, limit throws(NeedleError) in
            let (current, entries) = try volume.page(keys, limit: limit, withSummaries: false)
            guard current.data === data else { throw LiveNeedles.compacted(volume.id) }
            return entries
        }
        guard let page else { return nil }
        var needles: [StoredNeedle] = []
        for batch in runs(of: page).batches(of: Self.lanes) {
            let calls = batch.map { run in
                BackgroundCall<Result<ByteBuffer, NeedleError>>(name: "list") {
                    [base, range = run.range] in
                    Result { () throws(NeedleError) in try base.download(range) }
                }
            }
            for (run, call) in zip(batch, calls) {
                needles += try decode(run, try disk(call.wait).get())
            }
        }
        return needles
    }

    private func runs(of page: [KeyedEntry]) -> [Run] {
        var runs: [Run] = []
        let files = page.filter { !$0.entry.isDeleted && data.isInBase($0.entry) }
        for (key, entry) in files.sorted(by: { $0.entry.offset < $1.entry.offset }) {
            let tail = TierTail(key, entry, in: data)
            let range =
                tail?.range ?? entry.offset..<entry.offset
                + min(TierTail.wholeBytes, data.length(size: entry.size))
            var run = Run(range: range)
            if let last = runs.last?.range,
                range.lowerBound < last.upperBound + TierTail.wholeBytes
            {
                run = runs.removeLast()
                run.range = last.lowerBound..<range.upperBound
            }
            run.files.append(((key, entry), tail, range))
            runs.append(run)
        }
        return runs
    }

    private mutating func decode(_ run: Run, _ bytes: ByteBuffer) throws(NeedleError)
        -> [StoredNeedle]
    {
        var needles: [StoredNeedle] = []
        for ((key, entry), tail, range) in run.files {
            let own = bytes.getSlice(
                at: Int(range.lowerBound - run.range.lowerBound), length: range.count)
            let whole = range.count == data.length(size: entry.size) ? own : nil
            do throws(NeedleError) {
                if let needle = try tail?.read(loaded: own) {
                    needles.append(needle)
                } else {
                    needles.append(try data.read(key, entry, loaded: whole, inMemory: true))
                }
            } catch {
                guard case .damaged = error else { throw error }
                damage = damage ?? error
            }
        }
        return needles
    }
}
