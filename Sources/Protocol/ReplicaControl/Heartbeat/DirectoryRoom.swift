package import Model

/// The free space of one data directory, as its server reports it to the leader for placing new
/// data.
package struct DirectoryRoom: Sendable, Hashable {
    /// The largest size that counts, so that sums cannot overflow.
    private static let limit: UInt64 = 1 << 52

    /// A number that is equal for the directories of a server that share their space.
    package let fileSystem: UInt32
    /// The size of the file system; 0 if the server does not report it.
    package let totalBytes: UInt64
    /// The free bytes, all of which a compaction may borrow.
    package var freeBytes: UInt64
    /// The free bytes above `-minFreeSpace`.
    package var usableBytes: UInt64
    /// Whether the directory takes new replicas and shards.
    package var isOpen: Bool
    /// See ``SpaceReport/isNearlyFull``.
    package var isNearlyFull = false
    /// Whether shards that replace older ones may use the ``reserve``, even if the directory is
    /// full.
    package var lendsReserve = false
    /// The part of the default `-minFreeSpace` that is kept for vacuums; `nil` if the minimum does
    /// not grow with the volumes.
    package var reserve: VacuumReserve?

    /// Whether the directory is open or full, as opposed to failing or being drained.
    package var lacksAtMostSpace: Bool { isOpen || lendsReserve || freeBytes == 0 }

    package init(fileSystem: UInt32, freeBytes: UInt64, _ space: SpaceReport, isOpen: Bool) {
        self.init(
            fileSystem: fileSystem, freeBytes: freeBytes, usableBytes: space.usable, isOpen: isOpen,
            totalBytes: space.total)
        isNearlyFull = space.isNearlyFull
        // `space.free` is 0 for a directory that has failed or is being drained, whatever
        // `freeBytes` says, so such a directory does not lend its reserve.
        lendsReserve = space.free > 0
        reserve = space.reserve
    }

    package init(
        fileSystem: UInt32, freeBytes: UInt64, usableBytes: UInt64, isOpen: Bool,
        totalBytes: UInt64 = 0
    ) {
        self.fileSystem = fileSystem
        self.isOpen = isOpen
        self.totalBytes = min(totalBytes, Self.limit)
        self.freeBytes = min(freeBytes, Self.limit)
        self.usableBytes = min(usableBytes, Self.limit)
    }
}
