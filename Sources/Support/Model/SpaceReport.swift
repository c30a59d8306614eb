/// The space that a data directory offers; every size is 0 if it has failed or is being drained.
package struct SpaceReport: Sendable, Hashable {
    /// The size of the file system, and its free bytes.
    package let total, free: UInt64
    /// The free bytes that uploads may take.
    package let usable: UInt64
    /// What is kept free for vacuums; `nil` if an operator has set the minimum free space.
    package let reserve: VacuumReserve?

    package init(
        total: UInt64 = 0, free: UInt64 = 0, usable: UInt64 = 0, reserve: VacuumReserve? = nil
    ) {
        self.total = total
        self.free = free
        self.usable = usable
        self.reserve = reserve
    }

    /// Whether new files should go elsewhere, so that the rest is left for the ids already assigned.
    package var isNearlyFull: Bool { usable < min(total / 32, 1 << 30) }
}
