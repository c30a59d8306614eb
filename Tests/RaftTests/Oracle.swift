@testable import Raft

/// Sees everything, and what of it must never be.
struct Oracle {
    private(set) var violations: [String] = []
    private var leaders: [Term: NodeID] = [:]
    /// What is committed, by index; it never changes.
    private var committed: [LogIndex: Entry] = [:]
    private var chains: [LogIndex: UInt64] = [:]
    /// Every entry ever made and the term before it: the log matching property, by induction.
    private var entries: [Key: (entry: Entry, previous: Term)] = [:]
    private var checkedTo: [NodeID: Mark] = [:]
    private var hardStates: [NodeID: HardState] = [:]
    /// The highest index that any node knew to be committed.
    private(set) var commit: LogIndex = 0
    var counts: [String: Int] = [:]

    private struct Key: Hashable {
        var index: LogIndex
        var term: Term
    }

    private struct Mark: Hashable {
        var last: LogIndex
        var term: Term
        var commit: LogIndex
    }

    mutating func violated(_ text: String) { violations.append(text) }

    mutating func count(_ what: String) { counts[what, default: 0] += 1 }

    mutating func look(at host: Host, in net: Net) {
        guard let core = host.core else { return }
        checkLog(core)
        checkCommit(core)
        checkLeader(core, in: net)
    }

    private mutating func checkLog(_ core: RaftCore) {
        let mark = Mark(last: core.log.lastIndex, term: core.log.lastTerm, commit: core.commit)
        guard checkedTo[core.id] != mark else { return }
        checkedTo[core.id] = mark
        var previous = core.log.baseTerm
        for entry in core.log.slice(core.log.baseIndex + 1, through: core.log.lastIndex) {
            let key = Key(index: entry.index, term: entry.term)
            if let known = entries[key] {
                if known.entry != entry || known.previous != previous {
                    violated("node \(core.id): entry \(key) differs from another's")
                }
            } else {
                entries[key] = (entry, previous)
            }
            previous = entry.term
        }
        if core.commit > core.log.lastIndex {
            violated("node \(core.id) has committed beyond its log")
        }
    }

    private mutating func checkCommit(_ core: RaftCore) {
        guard core.commit > core.log.baseIndex else { return }
        for entry in core.log.slice(core.log.baseIndex + 1, through: core.commit) {
            if let known = committed[entry.index] {
                if known != entry {
                    violated(
                        "node \(core.id) commits \(entry.index) of term \(entry.term), "
                            + "was of term \(known.term)")
                }
            } else {
                committed[entry.index] = entry
            }
        }
        commit = max(commit, core.commit)
    }

    private mutating func checkLeader(_ core: RaftCore, in net: Net) {
        guard core.role == .leader else { return }
        if let other = leaders[core.term] {
            if other != core.id { violated("term \(core.term): \(other) and \(core.id) lead") }
            return
        }
        leaders[core.term] = core.id
        count("elections")
        if core.persistence.durableHardState.term < core.term {
            violated("node \(core.id) leads term \(core.term), which is not on its disk")
        }
        for (index, entry) in committed where entry.term < core.term {
            if index > core.log.baseIndex, core.log[index] != entry {
                violated("leader \(core.id) of term \(core.term) lacks \(index)")
            }
        }
    }

    /// The order law: what a message claims is on the disk when it leaves.
    mutating func check(sent message: Message, by host: Host) {
        let disk = host.disk
        func claim(_ isTrue: Bool) {
            if !isTrue { violated("node \(host.id) sends what is not on its disk: \(message)") }
        }
        switch message.body {
        case .preVote, .preVoteReply(isGranted: true): return
        case .vote:
            claim(disk.hardState.term >= message.term)
            if disk.hardState.term == message.term { claim(disk.hardState.vote == host.id) }
        case .voteReply(isGranted: true):
            claim(disk.hardState.term >= message.term)
            if disk.hardState.term == message.term { claim(disk.hardState.vote == message.to) }
        case .appended(let match):
            claim(disk.hardState.term >= message.term)
            if host.core?.term == message.term {
                claim(disk.holds(match, term: host.core?.log.term(at: match)))
            }
        default: claim(disk.hardState.term >= message.term)
        }
        count(Net.name(of: message.body))
    }

    mutating func check(_ batch: PersistBatch, after last: UInt64) {
        if batch.number != last + 1 { violated("batch \(batch.number) after \(last)") }
        if batch.isEmpty { violated("an empty batch") }
        if batch.truncateFrom != nil { count("truncations") }
        if batch.snapshot != nil { count("installs") }
    }

    mutating func check(applied entry: Entry, by host: Host) {
        if !host.disk.holds(entry.index, term: entry.term) {
            violated("node \(host.id) applies \(entry.index), which is not on its disk")
        }
        if host.machine.index != entry.index { violated("node \(host.id) skips entries") }
        checkChain(host)
        count("applied")
    }

    mutating func check(installed host: Host) { checkChain(host) }

    private mutating func checkChain(_ host: Host) {
        let machine = host.machine
        if let known = chains[machine.index], known != machine.chain {
            violated("node \(host.id) has another state at \(machine.index)")
        }
        chains[machine.index] = machine.chain
    }

    /// A disk was replaced by an older copy of it.
    mutating func forget(_ id: NodeID) { hardStates[id] = nil }

    /// A vote must survive a restart.
    mutating func check(disk host: Host) {
        let old = hardStates[host.id] ?? HardState()
        let new = host.disk.hardState
        if new.term < old.term || (new.term == old.term && old.vote != 0 && new.vote != old.vote) {
            violated("node \(host.id)'s disk goes from \(old) to \(new)")
        }
        hardStates[host.id] = new
    }
}
