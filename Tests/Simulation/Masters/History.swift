import Allocation
import Model
import Raft

/// What all masters and clients together have seen; what contradicts it is a violation.
struct History {
    struct Applied {
        var term: Term
        var payload: UInt64
        var state: UInt64
    }

    struct Committed {
        var term: Term
        /// The least term of a node that knew it.
        var knownIn: Term
    }

    /// By index, from 1 on.
    private var commits: [Committed] = []
    private(set) var applied: [LogIndex: Applied] = [:]
    private(set) var lastApplied: LogIndex = 0
    private(set) var leaders: [Term: NodeID] = [:]
    private var entries: [EntryName: EntrySeen] = [:]
    /// Keys that were given out, in order.
    private var keys: [(first: NeedleKey, end: NeedleKey, node: NodeID)] = []
    private var volumes: [VolumeID: Int] = [:]
    /// The largest volume id any finished operation got.
    private(set) var largestVolume: VolumeID = 0

    private var votes: [Vote: NodeID] = [:]
    /// The only one there may be.
    private var cluster: ClusterIdentity?
    private var pledges: [NodeID: ClusterIdentity] = [:]

    private struct Vote: Hashable {
        var node: NodeID
        var term: Term
    }

    private struct EntryName: Hashable {
        var index: LogIndex
        var term: Term
    }

    private struct EntrySeen: Equatable {
        var payload: UInt64
        var previousTerm: Term
    }

    static func digest(_ bytes: [UInt8], _ start: UInt64 = 0xCBF2_9CE4_8422_2325) -> UInt64 {
        var hash = start
        for byte in bytes { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
        return hash
    }

    /// A number for a state, quickly made: different states that come up have different ones.
    static func digest(_ state: MasterState) -> UInt64 {
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        let first = state.allocations.first
        let last = state.allocations.last
        for value in [
            UInt64(state.maxVolumeID), state.keyCeiling, UInt64(state.allocations.count),
            first?.request.high ?? 0, last?.request.high ?? 0, UInt64(last?.first ?? 0),
            UInt64(last?.count ?? 0),
        ] { hash = (hash ^ value) &* 0x100_0000_01B3 }
        return hash
    }

    /// A node leads a term; true when that is new.
    mutating func leads(_ node: NodeID, _ term: Term) throws -> Bool {
        if let other = leaders[term] {
            guard other == node else {
                throw MastersViolation("two leaders in term \(term): \(other) and \(node)")
            }
            return false
        }
        leaders[term] = node
        return true
    }

    /// A node leads a cluster; never two of them.
    mutating func acts(for identity: ClusterIdentity?, _ node: NodeID) throws {
        guard let identity else { throw MastersViolation("node \(node) leads no cluster") }
        if let cluster, cluster != identity {
            throw MastersViolation(
                "two clusters: \(cluster.cluster), and \(identity.cluster) led by \(node)")
        }
        cluster = identity
    }

    /// A disk has pledged itself; once for ever.
    mutating func pledged(_ node: NodeID, to identity: ClusterIdentity) throws {
        guard pledges[node] == nil else { throw MastersViolation("node \(node) pledged twice") }
        pledges[node] = identity
    }

    /// A node has an older disk: what it promised since counts no more.
    mutating func forget(_ node: NodeID) { votes = votes.filter { $0.key.node != node } }

    /// What is committed anywhere.
    var lastCommitted: LogIndex { LogIndex(commits.count) }
    var lastCommittedTerm: Term? { commits.last?.term }

    /// A node votes; one vote a term, whatever happens to it.
    mutating func voted(_ node: NodeID, for candidate: NodeID, in term: Term) throws {
        let name = Vote(node: node, term: term)
        if let other = votes[name], other != candidate {
            throw MastersViolation(
                "node \(node) votes for \(other) and \(candidate) in term \(term)")
        }
        votes[name] = candidate
    }

    /// A node has an entry; wherever it stands, what is before it must be the same.
    mutating func stored(_ entry: Entry, after previousTerm: Term?) throws {
        guard let previousTerm else { return }
        let name = EntryName(index: entry.index, term: entry.term)
        let seen = EntrySeen(
            payload: History.digest(entry.payload, UInt64(entry.type)), previousTerm: previousTerm)
        if let other = entries[name], other != seen {
            throw MastersViolation("two entries \(entry.index) of term \(entry.term)")
        }
        entries[name] = seen
    }

    /// A node applied an entry.
    mutating func applied(
        _ entry: Entry, state: UInt64, by node: NodeID
    ) throws {
        let now = Applied(
            term: entry.term, payload: History.digest(entry.payload, UInt64(entry.type)),
            state: state)
        guard let before = applied[entry.index] else {
            guard entry.index == lastApplied + 1 else {
                throw MastersViolation("entry \(entry.index) applied after \(lastApplied)")
            }
            lastApplied = entry.index
            applied[entry.index] = now
            return
        }
        guard before.term == now.term, before.payload == now.payload, before.state == now.state
        else {
            throw MastersViolation(
                "node \(node) applied another entry \(entry.index): term \(entry.term), "
                    + "others term \(before.term); states \(now.state), \(before.state)")
        }
    }

    /// A node knows an entry to be committed; true when it is the first.
    mutating func committed(
        _ index: LogIndex, _ term: Term?, in known: Term, by node: NodeID
    ) throws -> Bool {
        guard index <= LogIndex(commits.count) else {
            guard let term, index == LogIndex(commits.count) + 1 else {
                throw MastersViolation(
                    "node \(node) knows entry \(index) to be committed, others \(commits.count)")
            }
            commits.append(Committed(term: term, knownIn: known))
            return true
        }
        let before = commits[Int(index) - 1]
        guard term == nil || term == before.term else {
            throw MastersViolation(
                "node \(node) commits entry \(index) of term \(term ?? 0), another one "
                    + "commits that of term \(before.term)")
        }
        guard known < before.knownIn else { return false }
        commits[Int(index) - 1].knownIn = known
        return true
    }

    /// A new leader must have everything that was committed before its term; `base` is where its
    /// log begins.
    func checkLeader(of term: Term, base: LogIndex, _ termAt: (LogIndex) -> Term?) throws {
        for (place, entry) in commits.enumerated().reversed() where entry.knownIn < term {
            let index = LogIndex(place) + 1
            if index <= base { return }
            guard let found = termAt(index), found == entry.term else {
                throw MastersViolation(
                    "the leader of term \(term) has term \(termAt(index) ?? 0) at \(index), "
                        + "committed is term \(entry.term)")
            }
        }
    }

    func vote(of node: NodeID, in term: Term) -> NodeID? { votes[Vote(node: node, term: term)] }

    /// A leader gave out a key.
    mutating func gave(_ key: NeedleKey, _ count: UInt64, by node: NodeID) throws {
        var place = keys.count
        while place > 0, keys[place - 1].first > key { place -= 1 }
        let isFree =
            (place == 0 || keys[place - 1].end <= key)
            && (place == keys.count || keys[place].first >= key + count)
        guard isFree else {
            let other = keys[
                place == keys.count || keys[place].first >= key + count ? place - 1 : place]
            throw MastersViolation("keys from \(key) on given out by \(other.node) and by \(node)")
        }
        if place > 0, keys[place - 1].end == key, keys[place - 1].node == node {
            keys[place - 1].end = key + count
        } else {
            keys.insert((key, key + count, node), at: place)
        }
    }

    /// An operation got volume ids.
    mutating func got(_ ids: Range<VolumeID>, operation: Int) throws {
        for id in ids {
            if let other = volumes[id], other != operation {
                throw MastersViolation("volume \(id) given to operations \(other) and \(operation)")
            }
            volumes[id] = operation
        }
        largestVolume = max(largestVolume, ids.upperBound - 1)
    }
}
