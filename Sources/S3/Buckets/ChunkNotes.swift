import BucketMessages
import Locks
import Model

/// Stands for the chunks that one request has at stake: those without a name yet, or about to lose it.
///
/// Their notes last while the request, or its deletes in the background, refer to this.
final class LooseChunks: Sendable {}

/// Stores the ids of the chunks that a crash of this gateway would leave unused, as evidence for a sweep.
///
/// A *note* is the record of an upload that was never open. A sweep deletes the unused chunks that it
/// lists without suspecting a loss of names. No deletion relies on a note, so a failure to store one
/// fails no request.
final class ChunkNotes: Sendable {
    private struct Owner {
        weak var chunks: LooseChunks?

        var isActive: Bool { chunks != nil }
    }

    private typealias Entry = (extents: [Extent], owner: Owner)

    private struct State {
        /// The chunks that are too few for a note so far.
        var unnoted: [Entry] = []
        /// The chunks whose note has failed, for which no request waits again.
        var failed: [Entry] = []
        /// The chunks that ended requests have left to a sweep, and that have no note yet.
        var left: [Extent] = []
        var notes: [(removal: Removal, owners: [Owner])] = []

        var isEmpty: Bool { unnoted.isEmpty && failed.isEmpty && left.isEmpty && notes.isEmpty }
    }

    /// The most extents in a note, and the most of a bucket that ended requests keep waiting for one.
    private static let extentLimit = NameRecord.extentLimit

    private let buckets = Mutex<[BucketHandle.Identity: State]>([:])

    /// Notes, in the background, chunks that a request is about to write.
    func expect(_ extents: [Extent], of owner: LooseChunks, in bucket: BucketHandle) {
        let due = add(extents, of: owner, in: bucket)
        guard !due.isEmpty else { return }
        bucket.cache.cleanUp(in: bucket.environment) {
            await self.write(due, in: bucket)
            await self.withdraw(in: bucket)
        }
    }

    /// Notes chunks before they lose their record, and returns what the caller passes to their delete.
    ///
    /// A single chunk gets no note, which keeps small requests fast.
    func announce(_ extents: [Extent], in bucket: BucketHandle) async -> LooseChunks? {
        guard extents.chunkCount > 1 else { return nil }
        let owner = LooseChunks()
        await write(add(extents, of: owner, in: bucket), in: bucket)
        return owner
    }

    /// Leaves chunks to a sweep, because only that can tell whether a name refers to them.
    func leave(_ extents: [Extent], in bucket: BucketHandle) {
        guard !extents.isEmpty else { return }
        update(bucket) { $0.left += extents.prefix(Self.extentLimit - $0.left.count) }
    }

    /// Stores the notes that are missing, and removes those of the requests that have ended.
    func store(_ environment: any BucketEnvironment, _ cache: BucketCache) async {
        for key in buckets.withLock({ Array($0.keys) }).sorted(by: { $0.id < $1.id }) {
            let bucket = BucketHandle(key.name, id: key.id, environment, cache)
            let (due, left) = update(bucket) {
                (
                    exchange(&$0.unnoted, with: []) + exchange(&$0.failed, with: []),
                    exchange(&$0.left, with: [])
                )
            }
            await write(due.filter(\.owner.isActive), in: bucket)
            if !left.isEmpty, await write(left, in: bucket).mustRepeat { leave(left, in: bucket) }
            await withdraw(in: bucket)
        }
    }

    /// Returns the entries for a note, once they are enough.
    private func add(_ extents: [Extent], of owner: LooseChunks, in bucket: BucketHandle) -> [Entry]
    {
        update(bucket) { state in
            state.unnoted.removeAll { !$0.owner.isActive }
            state.unnoted.append((extents, Owner(chunks: owner)))
            let count = state.unnoted.reduce(0) { $0 + $1.extents.chunkCount }
            return count > bucket.cache.settings.unnotedChunks
                ? exchange(&state.unnoted, with: []) : []
        }
    }

    private func write(_ entries: [Entry], in bucket: BucketHandle) async {
        for extents in entries.flatMap(\.extents).batches(of: Self.extentLimit) {
            let (removal, mustRepeat) = await write(Array(extents), in: bucket)
            update(bucket) { state in
                if let removal { state.notes.append((removal, entries.map(\.owner))) }
                if mustRepeat { state.failed = (state.failed + entries).filter(\.owner.isActive) }
            }
            if mustRepeat { return }
        }
    }

    /// Stores one note, and returns how to remove it if it may exist.
    private func write(_ extents: [Extent], in bucket: BucketHandle) async -> (
        removal: Removal?, mustRepeat: Bool
    ) {
        var note = bucket.newRecord(.closedUpload)
        // The shift puts the key among those of notes, which a short scan finds.
        let id = UploadID(time: note.modified, random: bucket.environment.random() >> 24)
        note.upload = id
        note.replaced = extents
        let removal = Removal(RecordKey.upload(id), expected: note.tag)
        assert(RecordKey.notes.contains(removal.key), "a scan of the notes finds every one")
        do {
            let isStored = try await bucket.records.swap(removal.key, from: nil, to: note)
            return (isStored ? removal : nil, !isStored)
        } catch {
            return (BucketError.mayHaveChangedName(error) ? removal : nil, !error.endsBookkeeping)
        }
    }

    /// Removes the notes whose requests have ended; a sweep removes those for which this fails.
    private func withdraw(in bucket: BucketHandle) async {
        let ended = update(bucket) { state -> [Removal] in
            // The chunks that were left have no other evidence so far.
            guard state.left.isEmpty else { return [] }
            var ended: [Removal] = []
            state.notes.removeAll { note in
                guard !note.owners.contains(where: \.isActive) else { return false }
                ended.append(note.removal)
                return true
            }
            return ended
        }
        for batch in ended.batches(of: Removal.batchLimit) {
            guard (try? await bucket.call(.remove(Array(batch)))) != nil else { return }
        }
    }

    private func update<Value: Sendable>(_ bucket: BucketHandle, _ change: (inout State) -> Value)
        -> Value
    {
        let key = bucket.identity
        return buckets.withLock { buckets in
            var state = buckets.removeValue(forKey: key) ?? State()
            let value = change(&state)
            if !state.isEmpty { buckets[key] = state }
            return value
        }
    }
}

extension Error {
    /// Whether the bucket is gone or takes no changes on this site, so that its sweeps need be told nothing.
    var endsBookkeeping: Bool {
        [.noBucket, .standby, .notCurrent].contains((self as? BucketError)?.kind)
    }
}
