import Allocation
import Model
import ReplicaControl

/// Estimates the disk space of a volume, including the indexes, which heartbeats do not report.
///
/// The sizes follow from `docs/internals/format.md`, for index pages that are full.
struct Footprint {
    /// The bytes per file in an index, without and with fingerprints.
    fileprivate static let entryBytes: UInt64 = 35
    fileprivate static let fingerprintedEntryBytes: UInt64 = 76
    /// The bytes per file in a thin replica's table.
    private static let tableRowBytes: UInt64 = 48

    private let bytes, files: UInt64

    init(bytes: UInt64, files: UInt64) {
        self.bytes = bytes
        self.files = files
    }

    /// Takes the live files of the largest member, because the others' heartbeats may lag.
    init(_ set: ReplicaSet) {
        let largest = set.members.max { $0.liveSize < $1.liveSize }
        bytes = largest?.boundedLiveSize ?? 0
        files = largest?.boundedFiles ?? 0
    }

    /// Returns the space of full replicas without garbage.
    func plain(copies: Int) -> UInt64 {
        UInt64(copies) * (bytes + files * Self.fingerprintedEntryBytes)
    }

    /// What a disk has to keep free to vacuum a full replica, and to delete half of its files before.
    var reserve: (replica: UInt64, deletes: UInt64) {
        // Servers allow for partly filled index pages, and for a tombstone of 32 bytes.
        (bytes + files * 104, files * 120)
    }

    /// The space of one thin replica without an appendix.
    var thin: UInt64 { files * (Self.tableRowBytes + Self.fingerprintedEntryBytes) }

    /// Returns the space of the shards and of `copies` thin replicas.
    func encoded(_ ratio: ShardRatio, copies: Int) -> UInt64 {
        let shards = bytes * UInt64(ratio.total) / UInt64(ratio.data)
        // Each page of a shard has a checksum.
        return shards + shards / 1000 + UInt64(copies) * thin
    }
}

extension ObservedReplica {
    // The bounds keep a server's false report from causing an overflow.
    fileprivate var boundedFiles: UInt64 { min(info.files, 1 << 40) }
    fileprivate var boundedLiveSize: UInt64 { min(liveSize, 1 << 52) }

    /// The estimated size of the replica's index, or `nil` if its server is of another kind.
    package var indexSize: UInt64? {
        status.map {
            boundedFiles
                * ($0.hasFingerprints ? Footprint.fingerprintedEntryBytes : Footprint.entryBytes)
        }
    }

    /// An upper estimate of the index, with its deleted files, and of the replica's small files.
    private var overhead: UInt64 {
        1024 + (Footprint.fingerprintedEntryBytes + 4) * min(info.fileCount, 1 << 40)
    }

    /// The room that the replica needs on another disk.
    var movedSize: UInt64 { min(localSize, 1 << 52) + overhead }
    /// The room that a compacted full copy needs.
    var rewrittenSize: UInt64 {
        boundedLiveSize + 1024 + (Footprint.fingerprintedEntryBytes + 4) * boundedFiles
    }
}

extension ReplicaSet {
    /// Whether a member has a file that is neither deleted nor expired.
    var hasFiles: Bool { members.contains { $0.info.files > 0 } }

    /// Returns the room that a copy of the largest member, or of the largest thin one, needs.
    func copySize(isThin: Bool = false) -> UInt64 {
        members.filter { !isThin || $0.base != nil }.map(\.movedSize).max() ?? Footprint(self).thin
    }

    /// The space that the members, their indexes and the shards take.
    var diskSize: UInt64 {
        let sizes = members.map { $0.localSize &+ ($0.indexSize ?? 0) } + shards.map(\.status.size)
        return sizes.reduce(0, &+)
    }
}
