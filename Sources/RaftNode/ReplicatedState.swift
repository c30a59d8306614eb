/// A state machine that masters agree on.
///
/// `apply` is a pure function of the state and the command: no clock, no I/O, no randomness, no
/// iteration in hash order.
public protocol ReplicatedState: Sendable {
    /// What applying a command gives to whoever proposed it.
    associatedtype Output: Sendable

    /// The state before the first command.
    init()
    /// Reads ``encoded`` and ``pages``.
    ///
    /// Throws for bytes of another version; the node then does not start.
    init(decoding bytes: [UInt8], pages: [UInt64: [UInt8]]) throws
    /// The state's bytes.
    var encoded: [UInt8] { get }
    /// The bulk of a large state, within the limits of `Snapshot`; only changed pages are written again.
    ///
    /// It is asked for on the thread that sends heartbeats, so the bytes should be at hand.
    var pages: [UInt64: [UInt8]] { get }
    /// Takes one committed command.
    ///
    /// Throws for a command this program does not know; the node then stops, because skipping it
    /// would fork the state.
    mutating func apply(_ command: [UInt8]) throws -> Output
    /// The newest format that this program reads; see ``FormatSupport``.
    static var newestFormatLevel: UInt8 { get }
    /// The format that this state is in; a master that does not read it cannot join.
    var formatLevel: UInt8 { get }
}

extension ReplicatedState {
    /// There is one format.
    public static var newestFormatLevel: UInt8 { 0 }
    /// There is one format.
    public var formatLevel: UInt8 { 0 }
}
