import Replication
import Erasure
import Log
package import Model
package import Needles
package import ReplicaControl
import Locks

/// What a holder has found out about a file that is to be deleted.
package struct UnconvertedDeletion: Sendable {
    /// The stored cookie; `nil` if the file is unknown or already deleted.
    package fileprivate(set) var cookie: UInt32?
    /// The file, unless it is gone or unreadable.
    package fileprivate(set) var needle: StoredNeedle?
    fileprivate let row: IndexRow?
    fileprivate let holders: [PeerAddress]

    /// The size field of the file's record.
    package var size: UInt64 { UInt64(max(0, row?.size ?? 0)) }
}

/// Serves the files of a volume from the shards that SeaweedFS wrote; its methods block.
///
/// An error of the kind `.stale` means that the leader sends clients to other servers.
package final class OpenUnconvertedVolume: Sendable {
    let shards: UnconvertedShardFiles
    private let peers: UnconvertedPeers
    private let search: UnconvertedSearch
    private let largeRecords: LargeRecordCache
    private let environment: any UnconvertedEnvironment
    private let logger: Logger
    private let hasLoggedDamage = Atomic(false)

    init(
        _ shards: UnconvertedShardFiles, _ largeRecords: LargeRecordCache,
        _ environment: any UnconvertedEnvironment, logger: Logger
    ) {
        self.shards = shards
        self.largeRecords = largeRecords
        self.environment = environment
        self.logger = logger
        peers = UnconvertedPeers(shards.name, local: shards, environment)
        search = UnconvertedSearch(peers, shards.settings, shardSize: shards.shardSize)
    }

    private var id: VolumeID { shards.name.id }

    /// The width of the offsets in the index; `nil` if it has no row.
    package var offsetWidth: OffsetWidth? { shards.offsetWidth }

    /// Returns a page of the `.ecx` file, which is empty after the last row.
    package func indexPage(_ number: UInt64) throws(StepError) -> [UInt8] {
        try shards.indexPage(number)
    }

    /// Returns whether the local index has a file that the local journal does not list as deleted.
    package func lists(_ key: NeedleKey) throws(StepError) -> Bool {
        guard let row = try shards.row(of: key) else { return false }
        return try !shards.isDeleted(row)
    }

    /// Returns a verified file, or `nil` if it is unknown, deleted, expired or has another cookie.
    ///
    /// Without a `cookie`, any is accepted.
    package func read(_ key: NeedleKey, cookie: UInt32?) throws(StepError) -> StoredNeedle? {
        // A conversion may commit at any moment, after which only the members know of changes.
        if shards.freeze != nil { try peers.confirmHolders() }
        try peers.refresh()
        guard let row = try shards.row(of: key), try !shards.isDeleted(row),
            var needle = try needle(row, from: .direct)
        else { return nil }
        // The record's checksum does not cover the cookie, so the parity has to confirm a mismatch.
        if let cookie, !needle.accepts(cookie) {
            let shard = search.reader(.direct).layout.extents(at: row.offset, length: 1)[0].shard
            for method in [UnconvertedReader.Method.checked, .without(shard)]
            where !needle.accepts(cookie) && self.cookie(of: row, by: method) == cookie {
                needle = try self.needle(row, from: method) ?? needle
            }
        }
        let isExpired = needle.isExpired(
            at: environment.wallClock / 1_000_000_000, corrections: environment.clockCorrections)
        return cookie.map(needle.accepts) != false && !isExpired ? needle : nil
    }

    /// Looks up a file and the holders, so that the caller can check the cookie and conditions.
    package func prepareDelete(_ key: NeedleKey) throws(StepError) -> UnconvertedDeletion {
        let holders = try peers.confirmHolders()
        guard shards.freeze == nil else { throw shards.frozenRefusal }
        try peers.refresh()
        var deletion = UnconvertedDeletion(row: try shards.row(of: key), holders: holders)
        guard let row = deletion.row, try !shards.isDeleted(row) else { return deletion }
        do {
            deletion.needle = try needle(row, from: .direct)
            deletion.cookie = deletion.needle?.cookie
        } catch {
            // A damaged file can still be deleted.
            guard error.kind == .failed, let cookie = cookie(of: row, by: .checked) else {
                throw error
            }
            deletion.cookie = cookie
        }
        return deletion
    }

    /// Records a delete on every holder, also if an earlier attempt has reached some of them.
    package func delete(_ deletion: UnconvertedDeletion) throws(StepError) {
        guard let row = deletion.row else { return }
        let query = UnconvertedRequest.Query.delete(row.key, version: shards.settings.version)
        for result in peers.ask(deletion.holders.map { ($0, query) }, isPatient: true) {
            _ = try result.get()
        }
        // A new leader may not name every running holder yet.
        let others = peers.locations(isPatient: false).onePerServer.map(\.server)
            .filter { !deletion.holders.contains($0) }
        _ = peers.ask(others.map { ($0, query) }, isPatient: false)
    }

    private func cookie(of row: IndexRow, by method: UnconvertedReader.Method) -> UInt32? {
        try? search.run(from: method) {
            let header = try $0.read(at: row.offset, count: DetachedRecord.headerLength)
            return DetachedRecord.cookie(in: header, of: row)
        }
    }

    /// Reads a record; returns `nil` if another holder knows that it is deleted.
    private func needle(
        _ row: IndexRow, from method: UnconvertedReader.Method
    ) throws(StepError) -> StoredNeedle? {
        if method == .direct, let known = try? largeRecords[id, row.key]?.read() { return known }
        do {
            if let needle = try search.run(from: method, { try read(row, with: $0) }) {
                return needle
            }
        } catch UnconvertedReader.Failure.deleted {
            return nil
        } catch UnconvertedReader.Failure.unavailable(let error) {
            throw error
        } catch {
            throw StepError(error)
        }
        throw StepError(
            .failed,
            "volume \(id): the record at offset \(row.offset) is damaged, and the available "
                + "shards cannot restore it")
    }

    /// Reads a record in one way; returns `nil` if it is damaged.
    private func read(_ row: IndexRow, with reader: UnconvertedReader) throws -> StoredNeedle? {
        let failure = Mutex<UnconvertedReader.Failure?>(nil)
        let record = DetachedRecord(row, of: id, version: shards.settings.version) {
            offset, count in
            do throws(UnconvertedReader.Failure) {
                let key = offset == row.offset ? row.key : 0
                return try reader.read(at: offset, count: count, key: key)
            } catch {
                failure.withLock { $0 = error }
                return nil
            }
        }
        guard let needle = try? record.read() else {
            if let error = failure.withLock({ $0 }) { throw error }
            return nil
        }
        if case .file = needle.body { largeRecords[id, row.key] = record }
        if reader.method != .direct, !hasLoggedDamage.exchange(true, ordering: .relaxed) {
            logger.warning(
                """
                volume \(id): a SeaweedFS shard is damaged, and a file was restored from parity; \
                to replace the shards, run: weed volume encode \(id)
                """)
        }
        return needle
    }
}

/// The large records that were verified recently, so that a range does not read the whole file.
final class LargeRecordCache: Sendable {
    /// The maximum number of records; a full cache is cleared.
    private static let limit = 128

    private let records = Mutex<[FileID: DetachedRecord]>([:])

    subscript(volume: VolumeID, key: NeedleKey) -> DetachedRecord? {
        get { records.withLock { $0[FileID(volume: volume, key: key, cookie: 0)] } }
        set {
            records.withLock { records in
                if records.count >= LargeRecordCache.limit { records = [:] }
                records[FileID(volume: volume, key: key, cookie: 0)] = newValue
            }
        }
    }
}
