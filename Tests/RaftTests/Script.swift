@testable import Raft

/// Scenarios as text: one step or expectation a line, `#` begins a comment.
///
///     nodes 1 2 3            voters, each with the genesis as entry 1
///     blank 4                a node with an empty disk
///     log 1: 1 1 2           terms of a node's entries, the genesis first
///     hard 1 term 3 vote 2 commit 1
///     start [ids]            all, or these
///     run 500                time passes, messages arrive, everybody ticks
///     wait 300               time passes and nothing happens
///     timeout 1              time goes on to a node's election deadline, it alone ticks
///     tick 1, drain, drop    one tick; messages arrive until none are left; all are lost
///     cut 1 2, cut 1 > 2, isolate 1, heal, lose append …, lose nothing
///     hold 1, write 1, release 1           a disk waits, writes one batch, writes again by itself
///     crash 1, restart 1
///     propose 1, add 1 4, promote 1 4, remove 1 3, readdress 1 2 3, transfer 1 2,
///         each may end in `refused` and words of the refusal
///     gone 2 1, pause 1, unreachable 1 2
///     expect 1 leader term 2 commit 5 last 5 durable 5 applied 5 vote 1 leads 1
///         terms 1 1 2 / members 1 2 3? (a learner) / removed / halted / sent vote /
///         handover / successor 3; `not` in front turns one word round
///     expect some leader, expect no leader, expect same 1 2 3
struct Script {
    var net = Net()
    private(set) var failures: [String] = []
    private var line = ""

    /// Runs a text; what was not as expected is in ``failures``.
    init(_ text: String, seed: UInt64 = 1) throws {
        net = Net(seed: seed)
        for (number, raw) in text.split(separator: "\n", omittingEmptySubsequences: false)
            .enumerated()
        {
            let content = raw.split(separator: "#", maxSplits: 1, omittingEmptySubsequences: false)
            let words = (content.first ?? "").split(separator: " ").map(String.init)
            guard !words.isEmpty else { continue }
            line = "line \(number + 1): " + words.joined(separator: " ")
            try perform(words)
        }
        for violation in net.oracle.violations { failures.append("violation: " + violation) }
    }

    private mutating func fail(_ what: String) { failures.append("\(line): \(what)") }

    private mutating func perform(_ words: [String]) throws {
        let ids = words.dropFirst().compactMap { NodeID($0.replacing(":", with: "")) }
        let id = ids.first ?? 0
        switch words[0] {
        case "nodes": for node in ids { net.add(node, disk: Net.disk(ids)) }
        case "blank": net.add(id)
        case "log": setLog(id, Array(ids.dropFirst()))
        case "hard": setHardState(id, words)
        case "start": for node in ids.isEmpty ? net.hosts.map(\.id) : ids { try net.start(node) }
        case "run": net.run(id)
        case "wait": net.now += id
        case "tick": net.tick(id)
        case "timeout":
            net.now = max(net.now, net[id].core?.electionDeadline ?? 0)
            net.tick(id)
        case "drain": net.drain()
        case "drop": net.flight = []
        case "cut":
            net.cuts.append((ids[0], ids[1]))
            if !words.contains(">") { net.cuts.append((ids[1], ids[0])) }
        case "isolate": net.isolate(id)
        case "heal": net.cuts = []
        case "lose": net.lost = words[1] == "nothing" ? [] : Array(words.dropFirst())
        case "hold": net[id].isDiskHeld = true
        case "write": net.write(id)
        case "release":
            net[id].isDiskHeld = false
            while !net[id].queue.isEmpty { net.write(id) }
        case "crash": net.crash(id)
        case "restart": try net.start(id)
        case "gone": net.with(id) { $0.leaderGone(ids[1], now: $1) }
        case "pause": net.with(id) { $0.pause(now: $1) }
        case "unreachable": net.with(id) { core, _ in core.unreachable(ids[1]) }
        case "expect": expect(Array(words.dropFirst()))
        default: ask(words, ids)
        }
    }

    private mutating func setLog(_ id: NodeID, _ terms: [Term]) {
        net.oracle.forget(id)
        let voters = net[id].disk.entries.first.flatMap { try? Genesis(decoding: $0.payload) }
        net[id].disk = Net.disk(
            voters?.membership.voters ?? [], terms: Array(terms.dropFirst()))
    }

    private mutating func setHardState(_ id: NodeID, _ words: [String]) {
        for (name, value) in zip(words, words.dropFirst()) {
            let value = UInt64(value) ?? 0
            switch name {
            case "term": net[id].disk.hardState.term = value
            case "vote": net[id].disk.hardState.vote = value
            case "commit": net[id].disk.hardState.commit = value
            default: break
            }
        }
    }

    /// Steps that a node may refuse.
    private mutating func ask(_ words: [String], _ ids: [NodeID]) {
        let refusal = words.firstIndex(of: "refused").map { words[($0 + 1)...] }
        let other = ids.count > 1 ? ids[1] : 0
        do throws(ProposalRefusal) {
            guard let position = net.hosts.firstIndex(where: { $0.id == ids.first }),
                var core = net.hosts[position].core
            else { return fail("no such node") }
            let now = net.now
            switch words[0] {
            case "propose": _ = try core.propose([UInt8(truncatingIfNeeded: now)], now: now)
            case "add": _ = try core.change(.addLearner(id: other, address: "n\(other)"), now: now)
            case "promote": _ = try core.change(.promote(other), now: now)
            case "remove": _ = try core.change(.remove(other), now: now)
            case "readdress":
                _ = try core.change(
                    .readdress(id: other, address: "moved:1", version: ids[2]), now: now)
            case "transfer": try core.transfer(to: other == 0 ? nil : other, now: now)
            default: return fail("no such step")
            }
            net.hosts[position].core = core
            net.settle(ids[0])
            if refusal != nil { fail("was not refused") }
        } catch {
            guard let refusal else { return fail("refused: \(error)") }
            for word in refusal where !"\(error)".contains(word) { fail("refused: \(error)") }
        }
    }

    // MARK: Expectations

    private mutating func expect(_ words: [String]) {
        switch words[0] {
        case "some": if net.leader == nil { fail("there is none") }
        case "no": if let leader = net.leader { fail("\(leader) leads") }
        case "same":
            let ids = words.dropFirst().compactMap(NodeID.init)
            for id in ids.dropFirst() where net[id].core?.log.entries(of: net[ids[0]]) == false {
                fail("\(net.terms(ids[0])) and \(net.terms(id))")
            }
        default:
            guard let id = NodeID(words[0]) else { return fail("no such node") }
            check(id, Array(words.dropFirst()))
        }
    }

    private mutating func check(_ id: NodeID, _ words: [String]) {
        let host = net[id]
        var rest = words[...]
        while let word = rest.popFirst() {
            if word == "terms" || word == "members" {
                let found = word == "terms" ? net.terms(id).map(String.init) : members(host)
                if found != Array(rest) { fail("\(word) are \(found.joined(separator: " "))") }
                return
            }
            let isNegated = word == "not"
            let name = isNegated ? rest.popFirst() ?? "" : word
            guard let (isTrue, found) = look(host, name, &rest) else {
                return fail("cannot expect \(name)")
            }
            if isTrue == isNegated { fail("\(name) is \(found)") }
        }
    }

    private func members(_ host: Host) -> [String] {
        (host.core?.status.membership.members ?? []).map {
            $0.role == .voter ? "\($0.id)" : "\($0.id)?"
        }
    }

    private func look(
        _ host: Host, _ name: String, _ rest: inout ArraySlice<String>
    ) -> (Bool, String)? {
        guard let core = host.core else { return name == "down" ? (true, "down") : nil }
        let status = core.status
        let numbers: [(String, UInt64)] = [
            ("term", status.term), ("commit", status.commit), ("last", status.lastIndex),
            ("durable", status.durableIndex), ("applied", status.applied), ("vote", core.vote),
            ("leads", status.leader ?? 0), ("first", core.log.baseIndex + 1),
            ("successor", status.successor ?? 0),
        ]
        if let (_, value) = numbers.first(where: { $0.0 == name }) {
            return (rest.popFirst() == "\(value)", "\(value)")
        }
        switch name {
        case "leader", "follower", "candidate", "preCandidate":
            return ("\(status.role)" == name, "\(status.role)")
        case "handover": return (status.isHandover, "\(status.isHandover)")
        case "removed": return (status.removedAt != nil, "\(status.removedAt ?? 0)")
        case "halted": return (host.error != nil, host.error.map { "\($0)" } ?? "running")
        case "regressed":
            let peer = NodeID(rest.popFirst() ?? "") ?? 0
            let progress = status.progress.first { $0.id == peer }
            return (progress?.hasRegressed ?? false, "\(String(describing: progress))")
        case "sent":
            let body = rest.popFirst() ?? ""
            return (host.sent.contains { Net.name(of: $0.body) == body }, "not \(body)")
        default: return nil
        }
    }
}

extension EntryLog {
    /// Whether another node's log is the same, as far back as both go.
    func entries(of host: Host) -> Bool {
        guard let other = host.core?.log else { return false }
        let from = max(baseIndex, other.baseIndex) + 1
        return slice(from, through: lastIndex) == other.slice(from, through: other.lastIndex)
    }
}
