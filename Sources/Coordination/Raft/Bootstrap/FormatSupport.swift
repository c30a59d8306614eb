/// The command and snapshot formats that a master can read, which it announces in its ``Hello``.
public struct FormatSupport: Sendable, Hashable {
    /// The newest supported format of the state machine.
    public var level: UInt8
    /// Whether `-holdUpgrade` keeps the cluster from upgrading to a newer format.
    public var holdsUpgrade: Bool

    /// Creates a value that supports formats up to `level`.
    public init(level: UInt8, holdsUpgrade: Bool = false) {
        self.level = level
        self.holdsUpgrade = holdsUpgrade
    }
}
