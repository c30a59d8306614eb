import BucketMessages
import LMDB
import Locks
import Model
package import Needles
import Platform
import ReplicaControl
import Replication

/// Keeps an index by name beside each of a server's names volumes, which only listings use.
///
/// An index stores no position. It is compared with its volume when a process first opens it, so that
/// no crash or restore can leave it wrong. While the volume's disk is full, the index
/// is in a temporary directory, because clients list a bucket in order to empty it.
///
/// A listing follows the volume in memory, and only the maintenance writes those rows to the disk.
///
/// Only the indexes that ``IndexUse`` chooses stay open. The position of a closed one's file remains
/// in memory, and is valid as long as nothing else changes the file.
package final class OrderedIndexes: Sendable {
    package typealias Spawn = @Sendable (@escaping @Sendable () async -> Void) -> Void

    /// The state of one volume's index; only the caller that has set `isUpdating` works on its table.
    private struct Entry {
        let volume: Volume
        var table: OrderedIndex?
        /// What the file had when the table was closed.
        var closed: OrderedIndex.Stored?
        var isUpdating = false
        /// Why the last update has failed, and the time before which no long one is tried again.
        var failure: (error: BucketError, until: Duration)?
        /// The directory that has the table instead of a full disk, and when that disk is tried again.
        var refuge: (directory: ScratchDirectory, until: Duration)?

        var paths: (index: String, scratch: String) {
            refuge.map { ($0.directory.path + "/index", $0.directory.path + "/scratch") }
                ?? volume.orderedIndexPaths
        }

        /// The bytes of the data file that the table has yet to follow.
        var backlog: UInt64 { bytes(after: table == nil ? closed?.position : table?.position) }

        /// The bytes of the data file whose rows are not on the disk.
        var unstored: UInt64 { bytes(after: (table == nil ? closed : table?.stored)?.position) }

        private func bytes(after position: OrderedIndex.Position?) -> UInt64 {
            let head = volume.position
            guard let position, position.file == head.file else { return head.offset }
            return head.offset - min(head.offset, position.offset)
        }

        /// Returns the table if it is open, and has the changes before `head`.
        func table(covering head: OrderedIndex.Position) -> OrderedIndex? {
            table?.position?.covers(head) == true ? table : nil
        }
    }

    private struct State {
        var entries: [VolumeID: Entry] = [:]
        var use = IndexUse()
        /// Whether a timer will look for idle indexes.
        var hasTimer = false
        var isClosed = false
    }

    /// The bytes of records that are left for a listing to index, so that idle buckets cost nothing.
    private static let idleBacklog: UInt64 = 1 << 20
    /// The bytes of records from which a listing does not wait, so that its gateway asks elsewhere.
    private static let longBacklog: UInt64 = 16 << 20
    private static let waitLimit = Duration.seconds(2)
    private static let retryDelay = Duration.seconds(10)
    /// The shortest time between two searches for idle indexes.
    private static let closingPause = Duration.seconds(1)
    private static let refugeTime = Duration.seconds(3600)
    /// The free space that a temporary directory needs, beside three times the size of the names volume.
    private static let refugeBytes: UInt64 = 16 << 20

    private let environment: any ReplicaEnvironment
    private let spawn: Spawn
    private let state = Mutex(State())

    init(_ environment: any ReplicaEnvironment, spawn: @escaping Spawn) {
        self.environment = environment
        self.spawn = spawn
    }

    /// Returns a page that has every change which the replica had when the call began.
    func list(_ query: ListQuery, in volume: Volume) async throws -> HostReply {
        let head = volume.position
        let deadline = environment.now + Self.waitLimit
        let read = { @Sendable in Result { try self.read(query, in: volume, covering: head) } }
        while true {
            let entry = entry(of: volume)
            if entry.table(covering: head) != nil {
                if let reply = try await environment.run(in: volume, read).get() { return reply }
            } else if entry.backlog >= Self.longBacklog {
                if let failure = entry.failure, environment.now < failure.until {
                    throw failure.error
                }
                // A long update runs in the background, while the gateway asks another member.
                spawn { try? await self.update(volume) {} }
                break
            } else if environment.now >= deadline {
                break
            }
            // The page is read on the thread of the update, or a burst of listings would close each
            // other's indexes while they wait for a thread again.
            if let result = try await update(volume, then: read) {
                if let reply = try result.get() { return reply }
                continue
            }
            // Another listing is updating the index.
            await withCheckedContinuation { waiter in
                environment.after(.milliseconds(2)) { waiter.resume() }
            }
        }
        throw BucketError(.unavailable, "the names in volume \(volume.id) are being indexed")
    }

    /// Updates the indexes that are far behind, and closes those whose volumes are no longer open.
    package func maintain(_ volumes: [Volume]) async {
        let entries = state.withLock { Array($0.entries.values) }
        for entry in entries.filter(isObsolete).sorted(by: { $0.volume.id < $1.volume.id }) {
            try? await update(entry.volume) {}
        }
        for volume in volumes {
            let entry = entry(of: volume)
            guard entry.unstored >= Self.idleBacklog, entry.failure == nil else { continue }
            try? await update(volume) { self.storeRows(of: volume) }
        }
    }

    /// Writes an index's recent rows to the disk, beside listings and their updates; blocks.
    ///
    /// After a failure, the rows stay in memory, and the index is compared when it is next opened.
    private func storeRows(of volume: Volume) {
        do {
            _ = try withTable(of: volume, where: \.table) { try $0.store() }
        } catch {
            let failure = (BucketError(error), environment.now + Self.retryDelay)
            state.withLock { $0.entries[volume.id]?.failure = failure }
        }
    }

    /// Stops all updates, and closes the indexes; blocks.
    package func close() {
        let entries = state.withLock { exchange(&$0, with: State(isClosed: true)).entries }
        for entry in entries.values { entry.table?.close() }
    }

    /// Returns whether the volume was closed or reopened, or the index should return to its own disk.
    private func isObsolete(_ entry: Entry) -> Bool {
        environment.volume(entry.volume.id) !== entry.volume
            || entry.refuge.map { $0.until < environment.now } == true
    }

    private func entry(of volume: Volume) -> Entry {
        state.withLock { $0.entries[volume.id] }.flatMap { $0.volume === volume ? $0 : nil }
            ?? Entry(volume: volume)
    }

    /// Reads a page, or returns `nil` if the index is closed or lacks a change before `head`; blocks.
    private func read(_ query: ListQuery, in volume: Volume, covering head: OrderedIndex.Position)
        throws
        -> HostReply?
    {
        try withTable(of: volume, where: { $0.table(covering: head) }) { try $0.list(query) }
    }

    /// Runs `body` on the table that `choose` returns, and keeps that open meanwhile.
    private func withTable<R>(
        of volume: Volume, where choose: (Entry) -> OrderedIndex?,
        _ body: (OrderedIndex) throws -> R
    ) throws -> R? {
        let table = state.withLock { state -> OrderedIndex? in
            guard let entry = state.entries[volume.id], entry.volume === volume,
                let table = choose(entry)
            else { return nil }
            state.use.beginReading(volume.id)
            return table
        }
        guard let table else { return nil }
        defer { noteUse(of: volume.id) { $0.use.endReading(volume.id) } }
        return try discardingDamage(of: volume) { try body(table) }
    }

    // MARK: Updates

    /// Updates or retires an index and then runs `next`, or returns `nil` if the index is busy.
    private func update<R: Sendable>(_ volume: Volume, then next: @escaping @Sendable () -> R)
        async throws -> R?
    {
        let id = volume.id
        let entry = state.withLock { state -> Entry? in
            guard !state.isClosed, state.entries[id]?.isUpdating != true else { return nil }
            state.entries[id, default: Entry(volume: volume)].isUpdating = true
            return state.entries[id]
        }
        guard let entry else { return nil }
        do {
            return try await environment.run(in: volume) { [self] in
                if isObsolete(entry) { retire(entry) } else { try updateWithRoom(entry) }
                return next()
            }
        } catch {
            let failure = (BucketError(error), environment.now + Self.retryDelay)
            noteUse(of: id) {
                $0.entries[id]?.failure = failure
                $0.entries[id]?.isUpdating = false
            }
            throw error
        }
    }

    /// Updates an index; on a full disk, it starts again in a temporary directory, the *refuge*.
    private func updateWithRoom(_ entry: Entry) throws {
        do {
            try discardingDamage(of: entry.volume) { try update(entry) }
        } catch let error as LMDBError {
            guard case .diskFull = error, let moved = moveToRefuge(entry.volume) else {
                throw error
            }
            try discardingDamage(of: entry.volume) { try update(moved) }
        }
    }

    /// Gives an entry that is being updated a new temporary directory, if one has room.
    private func moveToRefuge(_ volume: Volume) -> Entry? {
        let bytes = Self.refugeBytes + 3 * volume.position.offset
        guard let directory = try? ScratchDirectory(freeBytes: bytes) else { return nil }
        var moved = Entry(volume: volume, isUpdating: true)
        moved.refuge = (directory, environment.now + Self.refugeTime)
        state.withLock { $0.entries.updateValue(moved, forKey: volume.id) }?.table?.close()
        return moved
    }

    /// Opens the table if necessary, and brings it up to date; blocks.
    private func update(_ entry: Entry) throws {
        let volume = entry.volume
        guard let table = try entry.table ?? open(entry) else {
            // The caller decides again whether it can wait, now that a comparison is needed.
            state.withLock { $0.entries[volume.id] = Entry(volume: volume, refuge: entry.refuge) }
            return
        }
        if entry.table == nil { state.withLock { $0.entries[volume.id]?.table = table } }
        try IndexUpdate(
            table, from: NameRows(of: volume), scratchPath: entry.paths.scratch
        ) { [self] in
            guard state.withLock({ $0.isClosed }) || environment.volume(volume.id) !== volume else {
                return
            }
            throw NeedleError.closed(volume.id)
        }.run()
        noteUse(of: volume.id) { state in
            // A listing may have found the table damaged meanwhile.
            let kept = state.entries[volume.id]?.table
            state.entries[volume.id] = Entry(volume: volume, table: kept, refuge: entry.refuge)
        }
    }

    /// Opens a table, or returns `nil` if the entry's position is no longer that of the file; blocks.
    private func open(_ entry: Entry) throws -> OrderedIndex? {
        for id in state.withLock({ $0.use.takeSurplus() }) { closeIfUnused(id) }
        guard let closed = entry.closed else { return try OrderedIndex(path: entry.paths.index) }
        return try OrderedIndex(path: entry.paths.index, closed)
    }

    /// Closes an obsolete index, and deletes it unless the reopened volume can use it.
    private func retire(_ entry: Entry) {
        let path = entry.volume.orderedIndexPaths.index
        entry.table?.close()
        if environment.volume(entry.volume.id)?.orderedIndexPaths.index != path {
            OrderedIndex.remove(at: path)
        }
        state.withLock { $0.entries[entry.volume.id] = nil }
    }

    /// Runs `body`, and deletes the index if that finds it damaged, so that it is built again.
    private func discardingDamage<R>(of volume: Volume, _ body: () throws -> R) throws -> R {
        do {
            return try body()
        } catch let error as LMDBError where error.needsNewFile {
            let table = state.withLock { state in
                state.entries[volume.id]?.closed = nil
                return state.entries[volume.id]?.table.take()
            }
            OrderedIndex.remove(at: entry(of: volume).paths.index)
            table?.close()
            throw error
        }
    }

    // MARK: Closing

    /// Ends a use of an index with `change`, after which its idle time begins.
    private func noteUse(of id: VolumeID, _ change: (inout State) -> Void) {
        let now = environment.now
        let needsTimer = state.withLock { state in
            change(&state)
            guard !state.isClosed, state.entries[id]?.table != nil else { return false }
            state.use.note(id, at: now)
            return !exchange(&state.hasTimer, with: true)
        }
        if needsTimer { closeIdle(after: IndexUse.idleTime) }
    }

    private func closeIdle(after delay: Duration) {
        environment.after(max(delay, Self.closingPause)) { [weak self] in self?.closeIdle() }
    }

    /// Has the idle indexes closed, each on a thread of its own disk.
    private func closeIdle() {
        let now = environment.now
        let (idle, next) = state.withLock { state in
            let idle = state.use.takeIdle(at: now)
            state.hasTimer = state.use.nextIdle != nil
            return (idle, state.use.nextIdle)
        }
        if let next { closeIdle(after: next - now) }
        for id in idle {
            spawn { [self] in
                do {
                    try await environment.run(for: id, isLong: false) { [self] in
                        closeIfUnused(id)
                        // The allocator would keep LMDB's buffers for an index that may never come.
                        if state.withLock({ $0.use.countClosing() }) { MemoryUse.trimHeap() }
                    }
                } catch {
                    // The next timer tries again.
                    noteUse(of: id) { _ in }
                }
            }
        }
    }

    /// Closes an index that is due, and drops its recent rows; waits for no transaction and no sync.
    private func closeIfUnused(_ id: VolumeID) {
        let table = state.withLock { state -> OrderedIndex? in
            guard state.use.mayClose(id), state.entries[id]?.isUpdating == false,
                let table = state.entries[id]?.table.take()
            else { return nil }
            // A process can open a file only once, so no update may begin before it is closed.
            state.entries[id]?.isUpdating = true
            state.entries[id]?.closed = table.stored
            return table
        }
        guard let table else { return }
        table.close()
        state.withLock { $0.entries[id]?.isUpdating = false }
    }
}

extension LMDBError {
    fileprivate var needsNewFile: Bool { if case .poisoned = self { true } else { isDamage } }
}
