/// The space that a data directory offers; every size is 0 if it has failed or is being drained.
package struct SpaceReport: Sendable, Hashable {
    /// The used share of a disk from which status warns.
    package static let warningShare = 0.9

    /// The size of the file system, and its free bytes.
    package let total, free: UInt64
    /// The free bytes that uploads may take.
    package let usable: UInt64
    /// What is kept free for vacuums; `nil` if an operator has set the minimum free space.
    package let reserve: VacuumReserve?
    /// The bytes that running compactions have taken, and will give back.
    package let borrowed: UInt64

    package init(
        total: UInt64 = 0, free: UInt64 = 0, usable: UInt64 = 0, reserve: VacuumReserve? = nil,
        borrowed: UInt64 = 0
    ) {
        self.total = total
        self.free = free
        self.usable = usable
        self.reserve = reserve
        self.borrowed = borrowed
    }

    /// Whether new files should go elsewhere, so that the rest is left for the ids already assigned.
    package var isNearlyFull: Bool { usable < min(total / 32, 1 << 30) }

    /// The bytes that can be added before status warns of the disk, or uploads are refused.
    package var headroom: UInt64 { min(usable, Self.bytesUntilWarning(total: total, free: free)) }

    /// Ranks the disk for a new replica, from 0 if it keeps ``headroom`` to 2 if it is nearly full.
    package func crowding(withReplicaOf bytes: UInt64) -> Int {
        guard !isNearlyFull else { return 2 }
        let addedReserve = bytes - min(bytes, reserve?.replica ?? bytes)
        return bytes <= headroom && addedReserve <= usable - bytes ? 0 : 1
    }

    /// Returns how many bytes a disk takes until it reaches the ``warningShare``.
    package static func bytesUntilWarning(total: UInt64, free: UInt64) -> UInt64 {
        free - min(free, UInt64(Double(total) * (1 - warningShare)))
    }
}
