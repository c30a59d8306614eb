import Erasure
import Log
import Platform
import Locks

/// Keeps a ``ShardStore`` in agreement with the files of one directory, and saves their marks.
///
/// A shard's marks are the time of its last scrub, and whether it is damaged.
final class ShardKeeper: Sendable {
    /// The number of files that one tick looks for.
    private static let sweepLimit = 32
    /// The average number of lines per second that saving may write.
    private static let saveRate = 200
    /// Seconds after which a shard without a mark is due for a scrub.
    private static let firstDelay: UInt64 = 600

    private struct State {
        /// The shards whose files the present round of ticks has yet to look at.
        var unswept: [ShardCopy] = []
        /// The store's revision of the directory when the marks were last saved.
        var savedRevision = 0
        var nextSave: Duration?
        /// Whether the present series of failed saves has been logged.
        var hasWarned = false
    }

    let directory: ShardDirectory
    private let store: ShardStore
    private let scrubPeriod: UInt64
    /// The state, or `nil` while a tick uses it.
    private let state = Mutex<State?>(State())

    init(_ directory: ShardDirectory, of store: ShardStore, scrubPeriod: UInt64) {
        self.directory = directory
        self.store = store
        self.scrubPeriod = scrubPeriod
    }

    private var disk: any Disk { directory.disk }
    private var scrubStatePath: String { "\(directory.path)/\(ShardScrubState.fileName)" }

    /// Adds the directory's shards to the store, and deletes unfinished ones.
    func discover() throws(DiskError) {
        let files = try disk.list(directory.path)
        for file in files where ShardName.isTemporary(file) {
            try? disk.remove("\(directory.path)/\(file)")
        }
        let names = files.compactMap(ShardName.init(fileName:))
        guard !names.isEmpty else { return }
        let saved = ShardScrubState(
            parsing: (try? disk.readFile(scrubStatePath, limit: ShardScrubState.sizeLimit)) ?? [])
        let now = store.wallSeconds
        let nearlyDue = min(now, now - min(now, scrubPeriod / 2) + Self.firstDelay)
        for name in names {
            let entry = saved.entries[name]
            // A time that was saved while the clock was ahead must not postpone the scrub.
            let time = entry.flatMap { $0.checkedAt <= now ? $0.checkedAt : nil } ?? nearlyDue
            var copy = ShardCopy(
                name, in: directory, nonce: store.environment.random(), checkedAt: time)
            do throws(DiskError) {
                copy.apply(try ShardCheck(ShardFile(disk.open(copy.path, .read)), as: name.id))
            } catch {
                store.logger.error("cannot read a shard: \(error)")
                copy.isDamaged = true
            }
            if entry?.isDamaged == true { copy.isDamaged = true }
            copy.isScrubOverdue = isOverdue(copy)
            store.add(copy)
        }
    }

    /// Looks at a few files, and saves the marks if they have changed.
    func tick(isLast: Bool) {
        guard !store.environment.isStalled(directory.number),
            var own = state.withLock({ $0.take() })
        else { return }
        if own.unswept.isEmpty { own.unswept = store.copies(in: directory.number) }
        for _ in 0..<min(own.unswept.count, Self.sweepLimit) {
            if let copy = store.current(own.unswept.removeLast()) { inspect(copy) }
        }
        if isLast || own.nextSave.map({ store.environment.now >= $0 }) != false { save(&own) }
        state.withLock { [own] in $0 = own }
    }

    /// Updates whether a shard's scrub is overdue, and marks the shard as damaged if its file has
    /// the wrong length or cannot be read.
    private func inspect(_ copy: ShardCopy) {
        let isOverdue = isOverdue(copy)
        if isOverdue != copy.isScrubOverdue { store.update(copy) { $0.isScrubOverdue = isOverdue } }
        do throws(DiskError) {
            guard try disk.open(copy.path, .read).length() != copy.size else { return }
        } catch {
            _ = store.failure(error, of: copy)
            guard error.isMediaError || error.isPermission else { return }
        }
        if !copy.isDamaged { store.update(copy) { $0.isDamaged = true } }
    }

    private func isOverdue(_ copy: ShardCopy) -> Bool {
        scrubPeriod > 0 && max(store.wallSeconds, copy.checkedAt) - copy.checkedAt > scrubPeriod
    }

    /// Writes the marks to the directory if they have changed, and sets the earliest time of the
    /// next save.
    private func save(_ state: inout State) {
        let revision = store.revision(of: directory.number)
        guard revision != state.savedRevision, !disk.isReadOnly(at: directory.path) else { return }
        let copies = store.copies(in: directory.number)
        state.nextSave = store.environment.now + .seconds(copies.count / Self.saveRate)
        do throws(DiskError) {
            if copies.isEmpty {
                try disk.remove(scrubStatePath)
            } else {
                try disk.replaceFile(
                    scrubStatePath, in: directory.path, with: ShardScrubState(copies).bytes)
            }
            state.savedRevision = revision
            state.hasWarned = false
        } catch {
            guard !exchange(&state.hasWarned, with: true) else { return }
            store.logger.warning("cannot save which shards are scrubbed or damaged: \(error)")
        }
    }
}
