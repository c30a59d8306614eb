/// Which commands and snapshots a master's process can read.
///
/// It travels in the upper half of ``Hello/boot``, because the first release rejects a hello with an added
/// field. That release draws all 64 bits at random, and is mistaken for a later one once in 300 million starts.
public struct FormatSupport: Sendable, Hashable {
    private static let marker: UInt64 = 0xD35_7464
    /// The highest level that fits.
    public static let levelLimit: UInt8 = 7

    /// The newest format of the state machine; 0 for the first release.
    public var level: UInt8
    /// The operator keeps the cluster from moving to a newer format.
    public var holdsUpgrade: Bool

    /// Support up to a level.
    public init(level: UInt8, holdsUpgrade: Bool = false) {
        self.level = min(level, Self.levelLimit)
        self.holdsUpgrade = holdsUpgrade
    }

    /// What a process number says.
    public init(boot: UInt64) {
        let isMarked = boot >> 36 == Self.marker
        level = isMarked ? UInt8(boot >> 32 & 7) : 0
        holdsUpgrade = isMarked && boot >> 35 & 1 == 1
    }

    /// A process number that says so.
    public func boot(random: UInt32) -> UInt64 {
        Self.marker << 36 | (holdsUpgrade ? 1 : 0) << 35 | UInt64(level) << 32 | UInt64(random)
    }
}
