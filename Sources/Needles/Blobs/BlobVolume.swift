import Bytes
import Locks
import Model
import Platform

/// The volume of a ``BlobStore`` with its keys and its writer; its methods block.
final class BlobVolume: Sendable {
    /// A part of the keys, and the direction in which it is read.
    struct Selection: Sendable {
        var first: [UInt8]?
        /// The first key after the selection.
        var end: [UInt8]?
        var isReversed = false
    }

    let volume: Volume
    let keys: KeyIndex
    let writer: BlobWriter
    private let compacting = Mutex(())

    init(_ volume: Volume, limits: KeyIndex.Limits = .init()) throws(NeedleError) {
        self.volume = volume
        keys = try KeyIndex(of: volume, limits: limits)
        writer = BlobWriter(volume, keys)
    }

    /// Opens the volume in a directory, and creates it if there is none.
    static func openVolume(_ paths: VolumePaths, _ environment: VolumeEnvironment)
        throws(NeedleError) -> Volume
    {
        if environment.disk.exists(paths.data) {
            return try Volume.open(paths: paths, environment: environment, diskID: 0, diskType: "")
                .0
        }
        guard !environment.disk.exists(paths.unfinishedBlobCopy) else {
            throw .invalid(
                "\(paths.directory) is a copy that was never finished: empty it, and use another copy"
            )
        }
        guard !paths.hasLostDataFile(environment.disk) else {
            throw .invalid(
                "\(paths.data) is missing, although the store's other files exist: restore it, or "
                    + "empty the directory to start anew")
        }
        return try Volume.create(
            paths: paths, environment: environment, diskID: 0, diskType: "", replication: .single,
            ttl: .none, preallocate: 0)
    }

    // MARK: Reading

    /// Returns the row of a key that has a value, without a rebuild of the index.
    func liveRow(_ key: [UInt8], in view: KeyIndex.View) throws(NeedleError) -> BlobRow? {
        try keys.row(key, in: view).flatMap { volume.hasExpired($0.lifetime) ? nil : $0 }
    }

    /// Returns what `load` makes of a key's row; it returns `nil` if the row's record is not live.
    func read<Value>(_ key: [UInt8], _ load: (BlobRow) throws(NeedleError) -> Value?)
        throws(NeedleError) -> Value?
    {
        try keys.repairing { view throws(NeedleError) in
            var missed: (id: NeedleKey, hasWaited: Bool)?
            while let row = try liveRow(key, in: view) {
                if row.id != missed?.id {
                    if let value = try load(row) { return value }
                    missed = (row.id, false)
                } else if missed?.hasWaited == false {
                    // A commit removes the old record just before it publishes the new row.
                    try volume.settle()
                    missed?.hasWaited = true
                } else {
                    // A compaction has dropped an expired value, and the clock was set back since.
                    if row.lifetime != nil, try keys.view().index === view.index { return nil }
                    // Either index may be wrong, and the keys are rebuilt from the other.
                    let reason = "a key has no record"
                    if try keys.view().index === view.index { try volume.repairIndex(reason) }
                    throw .index(volume.id, reason)
                }
            }
            return nil
        }
    }

    /// Returns up to `limit` items, and removes them from the selection, which becomes `nil` at its end.
    func items(_ selection: inout Selection?, limit: Int, in view: KeyIndex.View)
        throws(NeedleError)
        -> [BlobStore.Item]
    {
        guard let part = selection else { return [] }
        var items: [BlobStore.Item] = []
        var count = 0
        var last: [UInt8] = []
        try keys.scan(
            view, from: part.isReversed ? part.end : part.first, isReversed: part.isReversed
        ) { key, row in
            let isBeyond =
                part.isReversed
                ? part.first.map(key.precedes) == true : part.end.map(key.precedes) == false
            guard !isBeyond else { return false }
            if !volume.hasExpired(row.lifetime) {
                items.append(.init(keyBytes: key, size: row.size))
            }
            count += 1
            last = key
            return count < limit
        }
        if count < limit {
            selection = nil
        } else if part.isReversed {
            selection?.end = last
        } else {
            selection?.first = last + [0]
        }
        return items
    }

    // MARK: Upkeep

    /// Frees the space of removed, replaced and expired values.
    func compact() throws(NeedleError) {
        try compacting.withLock { _ throws(NeedleError) in
            try requireAllKeys()
            let mayDropRows = volume.mayHaveExpiredFiles()
            try volume.compact()
            try volume.commitCompaction()
            try volume.exclusively { [keys] () throws(NeedleError) in keys.publish([]) }
            try keys.repairing { _ throws(NeedleError) in
                // The rows of the dropped values may still be in memory.
                try keys.store()
                guard mayDropRows else { return }
                try keys.removeDroppedRows()
                try keys.store()
            }
        }
    }

    /// Throws while damage is not accepted, whose evidence a compaction or a copy would lose.
    func requireAllKeys() throws(NeedleError) {
        if try keys.view().hasLostKeys || volume.hasDoubtfulKeys {
            throw .mayBeOutdated(in: volume.id)
        }
    }

    /// Writes the data file as it is now into another directory, and seals it.
    func copy(to directory: String, isCancelled: () -> Bool = { false }) throws(NeedleError) {
        try requireAllKeys()
        let target = VolumePaths(
            directory: directory, indexDirectory: directory, name: volume.paths.name)
        let files = volume.environment.disk is ReadOnlyDisk ? PosixDisk() : volume.environment.disk
        let (data, end, time) = volume.state.withLock {
            ($0.generation.data, $0.end, $0.counts.lastAppend)
        }
        let file = try disk { () throws(DiskError) in
            try files.createDataFile(target.unfinishedBlobCopy, .create)
        }
        defer { try? files.remove(target.unfinishedBlobCopy) }
        // Like a compaction's file, the copy has a revision and no valid mark before its seal, so that
        // a lost end shows. The marks are void because a first record moves them from their offsets.
        var superBlock = data.superBlock
        superBlock.revision = max(1, superBlock.revision)
        let copy = DataFile(volume: volume.id, file: file, superBlock: superBlock)
        let first = superBlock.firstRecord
        let shift = try copy.appendDelete(
            of: HistoryMark.key, cookie: 0, at: first, time: HistoryMark.time(after: 0)
        ).length
        let piece: UInt64 = 32 << 20
        for start in stride(from: first, to: end, by: Int(piece)) {
            if isCancelled() { throw .cancelled }
            try disk { () throws(DiskError) in
                try file.copy(
                    from: data, at: start, to: start + shift, length: min(piece, end - start))
            }
        }
        _ = try copy.appendDelete(
            of: HistoryMark.key, cookie: CommitMark.seal.cookie(at: end + shift), at: end + shift,
            time: HistoryMark.time(after: time))
        try disk { () throws(DiskError) in
            try unsafe file.write(superBlock.bytes.span.bytes, at: 0)
            try file.sync()
            try files.rename(target.unfinishedBlobCopy, to: target.data)
            try files.syncDirectory(directory)
        }
    }

    /// Gives up what damage has taken, so that every call works again.
    func acceptLoss() throws(NeedleError) {
        try compacting.withLock { _ throws(NeedleError) in
            volume.setReadOnly(nil)
            try writer.removeUnnamedRecords()
            try volume.checkpoint()
            // The position is saved only beyond those removals, which would remove their keys' rows.
            try keys.store()
            keys.forgetLostKeys()
        }
    }

    /// Ends all changes and closes the keys; the caller then closes the volume.
    func close() {
        writer.close()
        // A compaction now gives up.
        volume.committer.close()
        compacting.withLock { _ in keys.storeOrLog() }
        keys.close()
    }
}
