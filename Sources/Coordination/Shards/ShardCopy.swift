import Erasure
import Model
import Needles
import Platform
import ReplicaControl

/// What a server knows about one shard file.
struct ShardCopy: Sendable {
    /// The nanoseconds within which an encode usually verifies its shards.
    private static let longestEncode: UInt64 = 3600 * 1_000_000_000

    let name: ShardName
    let directory: ShardDirectory
    /// Tells this file from an earlier or later one at the same path.
    let identity: UInt64
    var nonce: UInt64
    /// The header, or `nil` if it is damaged.
    var header: ShardHeader?
    var size: UInt64 = 0
    var isDamaged = false
    /// The Unix second from which the scrub age is measured.
    var checkedAt: UInt64
    var isScrubOverdue = false

    init(_ name: ShardName, in directory: ShardDirectory, nonce: UInt64, checkedAt: UInt64) {
        self.name = name
        self.directory = directory
        identity = nonce
        self.nonce = nonce
        self.checkedAt = checkedAt
    }

    var id: ShardID { name.id }
    var path: String { "\(directory.path)/\(name.fileName)" }

    var status: ShardStatus {
        var status = ShardStatus(id)
        status.collection = name.collection
        status.diskID = UInt32(directory.number)
        status.ratio = header?.encoding.ratio
        status.size = size
        status.checksum = header?.checksum ?? 0
        status.isDamaged = isDamaged
        status.nonce = nonce
        status.isScrubOverdue = isScrubOverdue
        return status
    }

    /// Returns whether this is the unverified shard of an encode, which is about to fetch all of it.
    func awaitsRebase(at wallClock: UInt64) -> Bool {
        guard nonce == identity, let start = header?.encoding.startedAt else { return false }
        return wallClock - min(start, wallClock) < Self.longestEncode
    }

    /// Begins a check that reads the disk instead of the page cache.
    ///
    /// With `fillsCache`, what it reads stays in that cache, which spares the next reader a pass.
    func makeCheck(fillsCache: Bool = false) throws(DiskError) -> ShardCheck {
        let file = try directory.disk.open(path, .read)
        if fillsCache, try file.evictFromCache() { return try ShardCheck(ShardFile(file), as: id) }
        let uncached = UncachedFile(file, end: try file.length(), pacer: Pacer(nil)) { false }
        return try ShardCheck(ShardFile(uncached), as: id)
    }

    /// Takes over what a check has found so far.
    mutating func apply(_ check: ShardCheck) {
        header = check.header
        size = check.fileSize
        isDamaged = check.isIntact == false
    }
}
