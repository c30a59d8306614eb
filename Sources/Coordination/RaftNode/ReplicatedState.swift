/// A state machine that masters agree on.
///
/// `apply` is a pure function of the state and the command: no clock, no I/O, no randomness, no
/// iteration in hash order.
public protocol ReplicatedState: Sendable {
    /// The result of applying a command, which is returned to the proposer.
    associatedtype Output: Sendable

    /// The state before the first command.
    init()
    /// Restores a state from the stored values of ``encoded`` and ``pages``.
    ///
    /// Throws if their format version is not supported; the node then does not start.
    init(decoding bytes: [UInt8], pages: [UInt64: [UInt8]]) throws
    /// The encoded state, excluding ``pages``.
    var encoded: [UInt8] { get }
    /// The bulk of a large state, split into numbered pages so that saving a snapshot rewrites only
    /// the changed pages.
    ///
    /// The size limits of `Snapshot` apply. The getter must be fast, because it runs on the thread
    /// that sends Raft heartbeats, so keep the pages in encoded form.
    var pages: [UInt64: [UInt8]] { get }
    /// Applies one committed command.
    ///
    /// Throws for a command this program does not know; the node then stops, because skipping it
    /// would fork the state.
    mutating func apply(_ command: [UInt8]) throws -> Output
    /// The newest format that this program reads; see ``FormatSupport``.
    static var newestFormatLevel: UInt8 { get }
    /// The oldest format that this program writes; a master that cannot read it is ignored.
    static var oldestFormatLevel: UInt8 { get }
    /// The format of this state; a master that cannot read it may not join.
    var formatLevel: UInt8 { get }
}

extension ReplicatedState {
    /// The default, for a state machine with a single format.
    public static var newestFormatLevel: UInt8 { 0 }
    /// The default, for a state machine with a single format.
    public static var oldestFormatLevel: UInt8 { 0 }
    /// The default, for a state machine with a single format.
    public var formatLevel: UInt8 { 0 }
}
