import Bytes
package import Model
import Locks

extension Volume {
    /// The volume's replication setting.
    package var replication: ReplicaPlacement { state.withLock { $0.replication } }

    /// Whether writes are refused.
    public var isReadOnly: Bool { state.withLock { refusesWrites($0) != nil } }

    /// Why writes are refused; `nil` when they are not.
    public var readOnlyReason: String? { state.withLock { refusesWrites($0)?.reason } }

    /// The error message for a write of key 0 with cookie 0, whose record header recovery would
    /// mistake for unused space.
    package static let zeroIDRefusal =
        "key 0 with cookie 0 cannot be stored: its record would look like unused space; use a file "
        + "id assigned by the master"

    /// Whether the volume refuses deletes as well as writes, until it is reopened or repaired.
    ///
    /// An operator's read-only mark does not count, because it does not indicate bad data.
    package var isFrozen: Bool { state.withLock { $0.restrictions.isFrozen } }

    /// Returns whether a key has a needle, including a deleted one that is not yet compacted.
    ///
    /// May wait for the disk when the index is not in memory.
    package func isKnown(_ key: NeedleKey) throws(NeedleError) -> Bool {
        try locate(key) != nil
    }

    /// Returns the largest live or deleted key below `limit`, or 0 if there is none.
    ///
    /// May wait for the disk when the index is not in memory.
    package func largestKey(below limit: NeedleKey) throws(NeedleError) -> NeedleKey {
        let (generation, recent) = state.withLock { state in
            let keys = [state.recent, state.flushing ?? RecentMap()].lazy.map { table in
                table.entries.lazy.map(\.key).filter { $0 < limit }.max() ?? 0
            }
            return (state.generation, keys.max() ?? 0)
        }
        return max(recent, try generation.index.largestKey(below: limit))
    }

    /// Returns whether a key has a needle that is not deleted.
    ///
    /// May wait for the disk.
    package func isLive(_ key: NeedleKey) throws(NeedleError) -> Bool {
        guard let (_, entry) = try locateRepairing(key, onlyCurrent: true) else { return false }
        return !entry.isDeleted
    }

    /// Returns whether a needle is a chunk manifest (the list of a large file's chunks), without
    /// reading its data.
    ///
    /// Returns `false` if the needle is missing or deleted, or the cookie does not match. Blocks.
    /// With `acceptsOutdated`, this also answers for a key that ``mayBeOutdated(_:)``.
    package func isChunkManifest(
        _ key: NeedleKey, cookie: UInt32, acceptsOutdated: Bool = false
    ) throws(NeedleError) -> Bool {
        guard let (generation, entry) = try locateRepairing(key, onlyCurrent: !acceptsOutdated)
        else { return false }
        return try generation.data.isChunkManifest(key, cookie: cookie, entry)
    }
}

extension DataFile {
    /// Returns whether an entry's record is a chunk manifest with this cookie; reads only its flags.
    func isChunkManifest(_ key: NeedleKey, cookie: UInt32, _ entry: IndexEntry) throws(NeedleError)
        -> Bool
    {
        guard !entry.isDeleted, entry.size > 4, version > 1 else { return false }
        if let row = baseRow(key, entry) {
            return row.isChunkManifest && row.header.cookie == cookie
        }
        let head = try readBuffer(
            file, at: entry.offset, count: RecordHeader.length + 4)
        guard let header = RecordHeader(head, at: 0), header.id == key, header.cookie == cookie,
            let length = head.getInteger(at: RecordHeader.length, as: UInt32.self),
            UInt64(length) + 4 < UInt64(entry.size)
        else { return false }
        let place = entry.offset + UInt64(RecordHeader.length) + 4 + UInt64(length)
        let flags = try readBuffer(file, at: place, count: 1)
        guard let bits = flags.getInteger(at: 0, as: UInt8.self) else { return false }
        return Record.Flags(rawValue: bits).contains(.chunkManifest)
    }
}
