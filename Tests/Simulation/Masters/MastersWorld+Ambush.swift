import Allocation
import Raft

// Faults aimed at leaders: what blind ones seldom hit.
extension MastersWorld {
    /// Somebody was elected; something may be about to happen to it.
    func watchElection(_ node: Int) {
        guard !isCalm, dice.permille(weather.ambushPermille),
            let boot = masters[node].process?.boot
        else { return }
        let delay = UInt64(dice.below(weather.ambushDelay))
        events.add(.ambush(node: node, boot: boot), at: now + delay)
    }

    func ambush(_ node: Int, _ boot: Int) throws {
        let master = masters[node]
        guard !isCalm, !master.isPaused, let process = master.process, process.boot == boot,
            process.status.role == .leader
        else { return }
        coverage.ambushes += 1
        switch dice.below(8) {
        case 0: try crash(node)
        case 1:
            try proposeIdly(node, 1 + dice.below(4))
            try crash(node)
        case 2:
            isolate(node, with: dice.below(2))
            try proposeIdly(node, 1 + dice.below(4))
        case 3, 4:
            isolate(node, with: dice.below(3))
            try changeHastily(node, 1 + dice.below(3))
        case 5:
            isolate(node, with: 0)
            try askForVolumes(node)
        case 6: pause(node)
        default:
            coverage.slowDisks += 1
            master.slowUntil = now + UInt64(50_000 + dice.below(2_000_000))
            try proposeIdly(node, 1 + dice.below(4))
        }
    }

    /// A leader is cut off while clients and operators go on asking it.
    func siege() throws {
        let leaders = masters.indices.filter {
            masters[$0].process?.status.role == .leader && !masters[$0].isPaused
        }
        guard !leaders.isEmpty else { return }
        let node = dice.pick(leaders)
        isolate(node, with: dice.below(2))
        try proposeIdly(node, dice.below(4))
        if dice.oneIn(2) { try changeHastily(node, 1 + dice.below(3)) }
        if dice.oneIn(2) { try askForVolumes(node) }
    }

    /// Cuts a node and some companions off from all others, for a while.
    private func isolate(_ node: Int, with companions: Int) {
        coverage.leadersIsolated += 1
        var others = masters.indices.filter { $0 != node && masters[$0].isRunning }
        others.shuffle(using: &dice)
        let inside = [node] + others.prefix(companions)
        let isOneWay = dice.oneIn(5)
        heal()
        for a in inside {
            for b in masters.indices where !inside.contains(b) {
                cutLink(masters[a].id, masters[b].id)
                if !isOneWay { cutLink(masters[b].id, masters[a].id) }
            }
        }
        let delay = UInt64(20_000 + dice.below(dice.pick([300_000, 2_000_000])))
        events.add(.heal(cutNumber: cutNumber), at: now + delay)
    }

    func pause(_ node: Int) {
        guard masters[node].isRunning else { return }
        let boot = masters[node].boots
        coverage.pauses += 1
        masters[node].isPaused = true
        let delay = UInt64(20_000 + dice.below(1_500_000))
        events.add(.resume(node: node, boot: boot), at: now + delay)
    }

    /// Commands that nobody waits for.
    private func proposeIdly(_ node: Int, _ count: Int) throws {
        let command = MasterCommand.reserveKeys(count: 1).encoded
        let time = masters[node].clock(now)
        for _ in 0..<count { _ = try? masters[node].process?.core.propose(command, now: time) }
        try pump(node)
    }

    /// Changes of the membership one right after the other.
    private func changeHastily(_ node: Int, _ count: Int) throws {
        let time = masters[node].clock(now)
        for _ in 0..<count {
            guard let process = masters[node].process else { return }
            let membership = process.core.status.membership
            guard membership.members.count > 1 else { break }
            let gone = dice.pick(membership.members).id
            guard gone != masters[node].id || dice.oneIn(4), canSpare(gone, of: membership)
            else { continue }
            do throws(ProposalRefusal) {
                _ = try masters[node].process?.core.change(.remove(gone), now: time)
                coverage.hastyChanges += 1
            } catch {
                coverage.changesRefused += 1
            }
        }
        try pump(node)
    }
}
