/// The command and snapshot formats that a master can read.
///
/// Masters exchange this value in their handshake. Release 0.1 would reject a new handshake field,
/// so the value and a fixed `marker` are encoded in the upper half of ``Hello/boot``, the random id
/// of a process. Release 0.1 picks all 64 bits at random, so once in 300 million starts its id
/// contains the marker, and the master is mistaken for a later release.
public struct FormatSupport: Sendable, Hashable {
    private static let marker: UInt64 = 0xD35_7464
    /// The highest ``level`` that can be encoded.
    public static let levelLimit: UInt8 = 7

    /// The newest supported format of the state machine; 0 for release 0.1.
    public var level: UInt8
    /// Whether `-holdUpgrade` keeps the cluster from upgrading to a newer format.
    public var holdsUpgrade: Bool

    /// Creates a value that supports formats up to `level`.
    public init(level: UInt8, holdsUpgrade: Bool = false) {
        self.level = min(level, Self.levelLimit)
        self.holdsUpgrade = holdsUpgrade
    }

    /// Decodes the value from a boot id.
    public init(boot: UInt64) {
        let isMarked = boot >> 36 == Self.marker
        level = isMarked ? UInt8(boot >> 32 & 7) : 0
        holdsUpgrade = isMarked && boot >> 35 & 1 == 1
    }

    /// Returns a boot id that encodes this value.
    public func boot(random: UInt32) -> UInt64 {
        Self.marker << 36 | (holdsUpgrade ? 1 : 0) << 35 | UInt64(level) << 32 | UInt64(random)
    }
}
