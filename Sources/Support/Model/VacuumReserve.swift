/// The space that a file system keeps free, so that any one of its volumes can be vacuumed.
package struct VacuumReserve: Sendable, Hashable {
    /// The largest size that counts, so that sums cannot overflow.
    private static let limit: UInt64 = 1 << 52

    /// The room for the largest replica that a vacuum writes.
    package let replica: UInt64
    /// The room for the new shards of the encoded volume that has the most bytes here.
    package let shards: UInt64

    package init(replica: UInt64 = 0, shards: UInt64 = 0) {
        self.replica = min(replica, Self.limit)
        self.shards = min(shards, Self.limit)
    }

    /// Creates the reserve of a directory from the largest needs among its volumes.
    ///
    /// `compaction` is the room that a plain volume's vacuum needs. `decoding` is the room in which
    /// an encoded volume's vacuum first decodes it, beside one of its thin replicas. It counts only
    /// up to 1.5 times `volumeSize`, so that a small disk leaves large decodes to other disks.
    package init(compaction: UInt64, decoding: UInt64, shards: UInt64, volumeSize: UInt64) {
        // A full volume may have grown past its limit by the uploads of one heartbeat.
        let limit = min(volumeSize, Self.limit) / 2 * 3
        self.init(replica: max(compaction, min(decoding, limit)), shards: shards)
    }

    /// Creates the reserve of a file system from those of its directories.
    package init(sharedBy directories: [VacuumReserve]) {
        self.init(
            replica: directories.map(\.replica).max() ?? 0,
            shards: directories.reduce(0) { $0 + $1.shards })
    }

    /// Returns by how much the reserve grows if one volume has `bytes` of shards here.
    package func growth(withShardsOf bytes: UInt64) -> UInt64 { bytes - min(bytes, shards) }

    /// Returns the size at which a volume counts as full on a disk of `bytes`, even below its size
    /// limit.
    ///
    /// A vacuum needs as much free space as the volume has live data, so one large volume would
    /// leave half of its disk unusable.
    package static func volumeSize(onDiskOf bytes: UInt64) -> UInt64 { max(bytes / 8, 4 << 20) }
}
