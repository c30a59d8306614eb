/// Tells an election from an outage of the site, by when this master has last known of a leader.
struct KnownLeadership {
    /// The longest time without a leader that counts as an election.
    private static let longestElection = Duration.seconds(30)

    private var hasLeader = false
    private var lostAt: ContinuousClock.Instant?

    mutating func note(hasLeader: Bool, at now: ContinuousClock.Instant) {
        if self.hasLeader { lostAt = now }
        self.hasLeader = hasLeader
    }

    /// Returns whether a term that begins now is the first after a restart, or after a long gap.
    func isOutage(at now: ContinuousClock.Instant) -> Bool {
        !hasLeader && (lostAt.map { now - $0 > Self.longestElection } ?? true)
    }
}
