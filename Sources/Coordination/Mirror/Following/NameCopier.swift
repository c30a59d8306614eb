import BucketMessages
import Model
import ReplicaControl

/// Copies the records of a names volume, each only once the standby has its chunks.
///
/// Otherwise a name would replace the last readable version of its object with one without data. A
/// record without chunks never waits, and neither does one whose chunks the source has lost.
struct NameCopier: Sendable {
    /// A record as the source has sent it.
    private struct Fetched {
        var pieces: [PeerReadReply.Piece]
        var tag: UInt64 = 0
        var extents: [Extent] = []

        var key: NeedleKey { pieces[0].key }
        var chunks: [FileID] { extents.flatMap(\.chunks) }
        var size: UInt64 { extents.reduce(0) { $0 + UInt64($1.size) } }
    }

    /// The most records that are in memory at a time, and that a pass reads again for their age.
    private static let batchLimit = 1024
    /// The shortest time after which a record is read again although its chunks have not arrived.
    private static let retryPause = Duration.seconds(5)
    /// How long a name that keeps changing waits before its chunks are copied with it.
    private static let patience = Duration.seconds(1)
    /// The most bytes of such chunks in one pass, for which the next deletes wait.
    private static let hurryLimit: UInt64 = 4 << 20

    private let chunks: ChunkLocator
    private(set) var waiting: WaitingNames
    private var hurriedBytes: UInt64 = 0

    init(_ chunks: ChunkLocator, waiting: WaitingNames) {
        self.chunks = chunks
        self.waiting = waiting
    }

    private var now: Duration { chunks.environment.now }

    mutating func beginComparison() { waiting.beginComparison() }

    /// Ends the wait of keys that need no copy.
    mutating func forget(_ keys: some Sequence<NeedleKey>) {
        guard !waiting.entries.isEmpty else { return }
        for key in keys { waiting.entries[key] = nil }
    }

    /// Returns the waiting keys whose awaited chunk has arrived, and some that have waited long.
    func dueKeys() async throws(StepError) -> [NeedleKey] {
        let entries = waiting.entries.sorted { $0.key < $1.key }
        let arrived = try await chunks.arrived(of: entries.map(\.value.chunk))
        let now = now
        let overdue = entries.filter {
            $0.value.retryAt <= now && !arrived.contains($0.value.chunk)
        }
        return entries.filter { arrived.contains($0.value.chunk) }.map(\.key)
            + overdue.prefix(Self.batchLimit).map(\.key)
    }

    /// Copies those of the keys whose chunks have arrived, and lets the others wait.
    mutating func copy(_ keys: [NeedleKey], with copier: FileCopier, over states: KeyStates)
        async throws(StepError) -> FileCopier.Outcome
    {
        var outcome = FileCopier.Outcome()
        for batch in keys.batches(of: Self.batchLimit) {
            let isFull = waiting.entries.count + batch.count > WaitingNames.limit
            let taken = batch.filter {
                !isFull || waiting.entries[$0] != nil || !RecordKey.uploadsAndObjects.contains($0)
            }
            if taken.count < batch.count { waiting.hasOverflowed = true }
            let records = try await fetch(taken, from: copier.stream)
            outcome.missed += taken.count - records.count
            let ready = try await withhold(records, copier)
            outcome.add(try await copier.send(whole: ready.map(\.pieces), over: states))
        }
        return outcome
    }

    /// Reads records, and leaves out a large one that was replaced meanwhile.
    private func fetch(_ keys: [NeedleKey], from stream: RecordStream) async throws(StepError)
        -> [Fetched]
    {
        var all: [Fetched] = []
        _ = try await stream.deliver(keys) { pieces, offset in
            if offset == 0 {
                all += pieces.map { Fetched(pieces: [$0]) }
            } else {
                all[all.count - 1].pieces += pieces
            }
        }
        var whole: [Fetched] = []
        for var fetched in all {
            let first = fetched.pieces[0]
            if first.condition == .present {
                let bytes = fetched.pieces.flatMap(\.bytes)
                guard bytes.count >= first.length else { continue }
                let content = try RecordStream.content(
                    of: bytes, version: first.version, in: stream.source.entry.volume)
                // An ordinary collection can have the name of a names volume.
                if let record = try? NameRecord(decoding: content) {
                    fetched.tag = record.tag
                    fetched.extents = record.extents
                }
            }
            whole.append(fetched)
        }
        return whole
    }

    /// Enters the records that have to wait, and returns the others.
    private mutating func withhold(_ records: [Fetched], _ copier: FileCopier)
        async throws(StepError) -> [Fetched]
    {
        let hurried = chunksToHurry(records)
        await chunks.hurry(hurried, copier.stream.throttle, generation: copier.generation)
        let all = records.flatMap(\.chunks)
        let arrived = try await chunks.arrived(of: all)
        // Most records have only just overtaken their chunks, so the source is asked from the second time on.
        let lost = try await chunks.lost(
            of: records.filter { waiting.entries[$0.key]?.tag == $0.tag }.flatMap(\.chunks)
                .filter { !arrived.contains($0) })
        var ready: [Fetched] = []
        for record in records {
            let lacking = record.chunks.filter { !arrived.contains($0) }
            let awaited = lacking.last { !lost.contains($0) }
            let old = waiting.entries.removeValue(forKey: record.key)
            // An overwrite also deletes chunks. They are lost only if the record has outlasted that.
            let isLost = awaited == nil && old?.isLost == true && old?.tag == record.tag
            guard let chunk = awaited ?? lacking.last, !isLost else {
                ready.append(record)
                continue
            }
            let since = old?.since ?? now
            waiting.entries[record.key] = WaitingNames.Entry(
                syncedAt: old == nil ? waiting.passedAt : old?.syncedAt, since: since,
                tag: record.tag, chunk: chunk,
                retryAt: awaited == nil ? now : now + max(Self.retryPause, (now - since) / 2),
                isLost: awaited == nil)
        }
        return ready
    }

    /// Returns the chunks of the small objects that are overwritten before their chunks arrive.
    private mutating func chunksToHurry(_ records: [Fetched]) -> [FileID] {
        var hurried: [FileID] = []
        for record in records {
            guard let entry = waiting.entries[record.key], entry.tag != record.tag,
                now - entry.since >= Self.patience, hurriedBytes + record.size <= Self.hurryLimit
            else { continue }
            hurriedBytes += record.size
            hurried += record.chunks
        }
        return hurried
    }
}
