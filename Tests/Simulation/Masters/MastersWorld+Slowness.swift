import Raft

/// Disks and links that are slow for long, not for a moment.
struct Slowness: CustomStringConvertible {
    /// The longest write, and the round trip, in microseconds.
    var sync, roundTrip: Int
    /// The one master that is affected; `nil` for all.
    var only: Int?
    /// Whether it is slow during founding and all faults too.
    let isFromStart: Bool
    var isActive: Bool

    /// For one seed in 23, as such a run takes several times as long.
    init?(seed: UInt64) {
        var dice = Dice(seed: ~seed)
        guard dice.oneIn(23) else { return nil }
        let kind = dice.below(4)
        sync = kind == 0 ? 0 : dice.pick([500_000, 2_000_000, 1 + dice.below(2_000_000)])
        roundTrip = kind == 1 ? 0 : dice.pick([300_000, 1 + dice.below(300_000)])
        only = dice.oneIn(3) ? 0 : nil
        isFromStart = dice.oneIn(3)
        isActive = isFromStart
    }

    func affects(_ node: Int?) -> Bool { isActive && (only == nil || only == node) }

    var description: String {
        "syncs of \(sync / 1000) ms and round trips of \(roundTrip / 1000) ms on "
            + (only.map { "master \($0)" } ?? "all masters")
    }
}

// Slow disks and links make commits slow, not impossible.
extension MastersWorld {
    /// What a write takes beyond the usual.
    func extraSyncTime(_ node: Int) -> UInt64 {
        guard let slowness, slowness.affects(node) else { return 0 }
        return UInt64(slowness.sync - dice.below(slowness.sync / 2 + 1))
    }

    /// What a message takes beyond the usual.
    func extraLatency(_ message: Message) -> Int {
        guard let slowness,
            slowness.affects(index(of: message.from)) || slowness.affects(index(of: message.to))
        else { return 0 }
        return slowness.roundTrip / 2
    }

    /// A settled cluster becomes slow: it must keep a leader, commit, fail over, and recover.
    func slowSpell() throws {
        guard slowness != nil, let leader = servingLeader else { return }
        if slowness?.only != nil, slowness?.isFromStart == false {
            slowness?.only = dice.oneIn(2) ? leader : dice.below(masters.count)
        }
        slowness?.isActive = true
        coverage.slowSpells += 1
        let elections = coverage.elections
        let end = now + 12_000_000
        for _ in 0..<3 { try requireCommit("while slow") }
        while now < end { try step() }
        guard coverage.elections - elections <= 2 else {
            throw violation("\(coverage.elections - elections) elections without a fault")
        }
        try requireCommit("while slow")
        if let leader = servingLeader, canLose(leader) {
            coverage.slowFailovers += 1
            try crash(leader)
            try requireCommit("after the leader's crash")
            try start(leader)
        }
        slowness?.isActive = false
        try require("the timeouts do not come down", within: 60) {
            servingLeader != nil
                && masters.allSatisfy { master in
                    guard let core = master.process?.core, core.status.leader != nil else {
                        return true
                    }
                    return core.timing.electionTimeout == settings.electionTimeout
                }
        }
    }

    private var servingLeader: Int? { masters.firstIndex { $0.process?.isServing == true } }

    /// A command that is proposed from now on must be committed.
    ///
    /// A slow master that the quorum now needs must first fetch its backlog, and some seeds allow only
    /// two entries for each round trip. So the time limit starts again while the backlog shrinks.
    private func requireCommit(_ when: String) throws {
        let last = masters.compactMap { $0.process?.core.status.lastIndex }.max() ?? 0
        func isCommitted() -> Bool {
            masters.contains { $0.process?.isServing == true && ($0.process?.applied ?? 0) > last }
        }
        func backlog() -> LogIndex {
            masters.compactMap { $0.process?.core.status.lastIndex }
                .reduce(0) { $0 + last - min($1, last) }
        }
        var smallest = backlog()
        while !isCommitted() {
            try require("no commit \(when)", within: 45) { isCommitted() || backlog() < smallest }
            smallest = backlog()
        }
    }

    private func require(_ failure: String, within seconds: UInt64, _ isMet: () -> Bool) throws {
        let deadline = now + seconds * 1_000_000
        while !isMet() {
            guard now < deadline else { throw violation("\(failure) within \(seconds) s") }
            for _ in 0..<16 { try step() }
        }
    }

    private func violation(_ what: String) -> MastersViolation {
        let nodes = masters.map(\.description).joined(separator: "; ")
        return MastersViolation("\(what), with \(slowness?.description ?? ""): \(nodes)")
    }
}
