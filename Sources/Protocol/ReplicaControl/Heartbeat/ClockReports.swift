/// What a master says about the time, in Unix seconds.
package struct StatedTime: Sendable, Hashable {
    /// The latest time that is accepted from a peer, so that differences cannot overflow.
    private static let limit: Int64 = 1 << 40

    package let wall: Int64
    /// The time by which the master would destroy data.
    package let trusted: Int64
    /// Identifies the master's machine; 0 if it is unknown.
    package let bootID: UInt64
    /// The `WitnessedTime.numbers` of the cluster; empty if the master does not state them.
    package let witnessed: [Int64]

    /// Returns `nil` if `wall` is no time, as from a peer that states none.
    package init?(wall: Int64, trusted: Int64, bootID: UInt64, witnessed: [Int64] = []) {
        guard wall > 0, wall < Self.limit else { return nil }
        self.wall = wall
        self.trusted = min(max(trusted, 0), wall)
        self.bootID = bootID
        self.witnessed = witnessed
    }
}

/// What a volume server's heartbeats say about its clock.
package struct ClockStatus: Sendable, Hashable {
    /// The seconds by which it is ahead of the leader's; 0 if they agree or were not compared.
    package var lead: Int64 = 0
    /// The seconds by which it has jumped ahead without being trusted yet.
    package var jump: Int64 = 0
    /// Whether its agreement proves the leader's time, because it is trusted in its own right.
    package var isIndependent = false
    /// The seconds of gaps and long jumps, which do not count toward the age of its earlier data.
    package var uncounted: Int64 = 0
    /// Its `WitnessedTime.numbers`; empty if it does not state them.
    package var witnessed: [Int64] = []

    package init() {}
}

/// A connection to the masters that can tell their time.
package protocol TimeSource: Sendable {
    /// Returns the leader's time, or `nil` if it does not state one within a few seconds.
    func leaderTime() async -> StatedTime?
}
