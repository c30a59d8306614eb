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
                    throw .index(volume.id, "a key has no record")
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
        var (count, last) = (0, [UInt8]())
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
            (count, last) = (count + 1, key)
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
        defer { try? files.remove(target.incoming) }
        let file = try disk { () throws(DiskError) in
            try files.createDataFile(target.incoming, .create)
        }
        let piece: UInt64 = 32 << 20
        for start in stride(from: 0, to: end, by: Int(piece)) {
            if isCancelled() { throw .cancelled }
            try disk { () throws(DiskError) in
                try file.copy(from: data, at: start, to: start, length: min(piece, end - start))
            }
        }
        _ = try DataFile(volume: volume.id, file: file, superBlock: data.superBlock).appendDelete(
            of: HistoryMark.key, cookie: CommitMark.seal.cookie(at: end), at: end,
            time: HistoryMark.time(after: time))
        try disk { () throws(DiskError) in
            try file.sync()
            try files.rename(target.incoming, to: target.data)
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
