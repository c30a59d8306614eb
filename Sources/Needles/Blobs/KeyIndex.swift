import LMDB
import Locks
import Log
import Model
import Platform

/// The index by name of a ``BlobStore``: it finds keys, stores itself, and is rebuilt when it is damaged.
final class KeyIndex: Sendable {
    /// The number of recent rows at which they are stored, and at which writers wait for that.
    ///
    /// The next opening after a crash reads the key of each such row from the data file.
    struct Limits: Sendable {
        var store = 1 << 14
        var wait = 3 << 13
    }

    /// The index as one call sees it.
    struct View: Sendable {
        let index: OrderedIndex
        /// Whether a record whose key is unknown may have changed any key that has no later row.
        var hasLostKeys: Bool
    }

    private let volume: Volume
    private let limits: Limits
    /// `nil` once the index is closed.
    private let current: Mutex<View?>
    /// Serializes the writes to the index's files; its holder never waits for the commit thread.
    private let storing = Mutex(())
    private let isStoreQueued = Atomic(false)

    /// Opens the index of a volume that nothing changes meanwhile; blocks.
    init(of volume: Volume, limits: Limits) throws(NeedleError) {
        self.volume = volume
        self.limits = limits
        // Behind a lost removal, a key has two live records, of which only a new index has the later.
        current = Mutex(try Self.open(volume, isRebuilt: volume.hasDoubtfulKeys))
    }

    private static func open(_ volume: Volume, isRebuilt: Bool) throws(NeedleError) -> View {
        let path = volume.paths.orderedIndex
        let file = KeyIndexFile(volume: volume)
        if isRebuilt {
            file.remove()
            OrderedIndex.remove(at: path)
        }
        var opened: OrderedIndex?
        do throws(NeedleError) {
            return try attempt {
                let index =
                    try file.read().flatMap {
                        try OrderedIndex(path: path, $0, verifiesPages: true)
                    }
                    ?? OrderedIndex(path: path)
                opened = index
                let rows = BlobRows(of: volume)
                try IndexUpdate(index, from: rows, scratchPath: volume.paths.orderedScratch).run()
                index.apply([], through: volume.position)
                let view = View(
                    index: index, hasLostKeys: rows.hasLostKey || volume.hasDoubtfulKeys)
                note(view, in: file)
                return view
            }
        } catch {
            opened?.close()
            guard case .index = error, !isRebuilt else { throw error }
            return try open(volume, isRebuilt: true)
        }
    }

    /// Records how far the table reaches, unless the next opening has to find lost keys again.
    private static func note(_ view: View, in file: KeyIndexFile, isChanging: Bool = false) {
        if view.hasLostKeys { return file.remove() }
        if let stored = view.index.stored { file.write(stored, isChanging: isChanging) }
    }

    /// Runs work on the index; the error `.index` means that the index has to be rebuilt.
    private static func attempt<R>(_ work: () throws -> R) throws(NeedleError) -> R {
        do {
            return try work()
        } catch let error as LMDBError {
            throw NeedleIndex.failure(error, VolumePaths.blobName.id)
        } catch {
            throw error as? NeedleError ?? .io("\(error)")
        }
    }

    // MARK: Reading

    func view() throws(NeedleError) -> View {
        guard let view = current.withLock({ $0 }) else { throw .closed(volume.id) }
        return view
    }

    /// Returns the row of a key, even an expired one; throws if damage may hide another.
    func row(_ key: [UInt8], in view: View) throws(NeedleError) -> BlobRow? {
        let row = try lastKnownRow(key, in: view)
        if view.hasLostKeys, row.map({ volume.mayBeOutdated($0.id) }) != false {
            throw .mayBeOutdated(in: volume.id)
        }
        return row
    }

    func lastKnownRow(_ key: [UInt8], in view: View) throws(NeedleError) -> BlobRow? {
        do {
            return try view.index.value(of: key).map(BlobRow.init)
        } catch {
            throw NeedleIndex.failure(error, volume.id)
        }
    }

    /// Visits the rows from `bound` on, or in reverse those before it, until `visit` returns `false`.
    func scan(
        _ view: View, from bound: [UInt8]?, isReversed: Bool, _ visit: ([UInt8], BlobRow) -> Bool
    )
        throws(NeedleError)
    {
        try Self.attempt {
            try view.index.scan(from: bound, isReversed: isReversed) {
                visit($0.name, BlobRow($0.value))
            }
        }
    }

    /// Runs `body`, and once more after a rebuild if it has found the index damaged; blocks.
    func repairing<R>(isCommitting: Bool = false, _ body: (View) throws(NeedleError) -> R)
        throws(NeedleError) -> R
    {
        let damaged = try view()
        do throws(NeedleError) {
            return try body(damaged)
        } catch .index(_, let reason) {
            let rebuild: @Sendable () throws(NeedleError) -> Void = { () throws(NeedleError) in
                try self.rebuild(damaged.index, because: reason)
            }
            if isCommitting { try rebuild() } else { try volume.exclusively(rebuild) }
            return try body(view())
        }
    }

    /// Replaces a damaged index, unless that has happened; runs on the commit thread.
    private func rebuild(_ damaged: OrderedIndex, because reason: String) throws(NeedleError) {
        try storing.withLock { _ throws(NeedleError) in
            guard try view().index === damaged else { return }
            volume.environment.logger.error("\(reason); rebuilding the keys from the data file")
            try volume.syncIfDirty()
            // If the rebuild fails, the next call finds the index closed, and tries again.
            damaged.close()
            let rebuilt = try Self.open(volume, isRebuilt: true)
            current.withLock { $0 = rebuilt }
        }
    }

    // MARK: Changing

    /// Makes the rows of a commit visible; runs on the commit thread.
    func publish(_ rows: [OrderedIndex.Row]) {
        guard let index = try? view().index else { return }
        index.apply(rows, through: volume.position)
        guard index.recentCount >= limits.store, !isStoreQueued.exchange(true, ordering: .relaxed)
        else { return }
        volume.environment.maintainers.submit {
            self.storeOrLog()
            self.isStoreQueued.store(false, ordering: .relaxed)
        }
    }

    /// Waits until memory can take further rows; runs on the commit thread.
    ///
    /// A full disk must still take removals, so a failure counts only at a much higher limit.
    func makeRoom() throws(NeedleError) {
        guard try view().index.recentCount >= limits.wait else { return }
        do throws(NeedleError) {
            try repairing(isCommitting: true) { _ throws(NeedleError) in
                try store(atLeast: limits.wait)
            }
        } catch {
            if try view().index.recentCount >= Volume.maximumRecentEntries { throw error }
        }
    }

    /// Writes the recent rows to the table if there are `count`, after their records; blocks.
    func store(atLeast count: Int = 0) throws(NeedleError) {
        try storing.withLock { _ throws(NeedleError) in
            let view = try view()
            let file = KeyIndexFile(volume: volume)
            guard view.index.recentCount >= count,
                view.index.stored?.position != view.index.position
            else { return }
            try Self.attempt {
                try view.index.store {
                    try volume.syncIfDirty()
                    if volume.state.withLock({ $0.hasLostSync }) {
                        throw volume.refusal() ?? .closed(volume.id)
                    }
                    Self.note(view, in: file, isChanging: true)
                }
            }
            Self.note(view, in: file)
        }
    }

    func storeOrLog() {
        do throws(NeedleError) {
            try store()
        } catch {
            volume.environment.logger.error(
                "the keys could not be stored, and stay in memory: \(error)")
        }
    }

    /// Removes the rows of the expired values that a compaction has dropped; blocks.
    func removeDroppedRows() throws(NeedleError) {
        try storing.withLock { _ throws(NeedleError) in
            let index = try view().index
            try Self.attempt {
                try index.rewrite { table in
                    try table.removeRows {
                        try BlobRow($0.value).lifetime != nil
                            && volume.locateRepairing($0.key) == nil
                    }
                }
            }
        }
    }

    /// Ends the doubt about absent keys; the caller has removed the records that have no row.
    func forgetLostKeys() { current.withLock { $0?.hasLostKeys = false } }

    func close() {
        storing.withLock { _ in current.withLock { $0.take() }?.index.close() }
    }
}
