public import Raft
import Glibc
import LMDB
import Platform

/// What a forced recovery did.
public struct RecoveryReport: Sendable {
    /// This directory's node.
    public let node: NodeID
    /// Whether its log is the one that goes on; else it was emptied to be filled again.
    public let isLogKept: Bool
    /// The last entry the log had, and its term.
    public let lastIndex: LogIndex, lastTerm: Term
    /// What it knew to be committed.
    public let commit: LogIndex
    /// The members before.
    public let before: Membership
    /// The members from now on.
    public let after: Membership
    /// The cluster and its new epoch.
    public let identity: ClusterIdentity
    /// A copy of the database as it was.
    public let copy: String
}

extension ClusterIdentity {
    /// The same cluster in its next epoch; `nil` after the last one.
    ///
    /// The upper half of an epoch counts recoveries. The lower half, `mark`, tells those apart that
    /// did not know of each other: one of them is higher, and masters of the others give way.
    /// Earlier releases had the count alone.
    public func next(mark: UInt32) -> ClusterIdentity? {
        let count = epoch >> 32 == 0 ? epoch : epoch >> 32
        guard count < UInt32.max else { return nil }
        return ClusterIdentity(cluster: cluster, epoch: (count + 1) << 32 | UInt64(mark))
    }
}

extension RaftOffline {
    /// Lets a cluster whose majority is lost go on with some of its members, in a new epoch.
    ///
    /// To be run in the directory of every node of `keep`, with the same list: another list makes
    /// another epoch, and the lower one of two is left behind.
    ///
    /// The log of the first one goes on: give the one whose last entry has the highest term, of
    /// those with the highest index, or acknowledged commands are lost. It becomes the only voter,
    /// by an entry that names the new epoch. The others' logs are emptied, they keep their ids and
    /// wait to be filled and promoted: no vote of theirs decides anything until they hold
    /// everything. Whoever is not in the list finds a higher epoch than its own and stops; `reset`
    /// makes a new node of it.
    ///
    /// `commands` follow in the log that goes on.
    public static func recover(
        _ directory: String, keep: [NodeID], commands: [[UInt8]]
    ) throws(RaftLogError) -> RecoveryReport {
        let log = try RaftLog(directory: directory, .existing)
        defer { log.close() }
        let image = try log.load()
        let (before, _) = image.newestMembership
        let next = try check(log, keep, before)
        let last = try log.last
        var after = Membership()
        for (position, id) in keep.enumerated() {
            guard var member = before[id] else { continue }
            member.role = position == 0 ? .voter : .learner
            after.set(member)
        }
        let copy = try copyAside(log)
        let genesis = Genesis(identity: next, membership: after)
        let isLogKept = keep.first == log.nodeID
        let contents = log.contents
        try contents.transact { (txn, refuse) throws(LMDBError) in
            if isLogKept {
                try contents.force(genesis, commands, of: log.nodeID, txn, &refuse)
            } else {
                try contents.empty(next, txn)
            }
        }
        return RecoveryReport(
            node: log.nodeID, isLogKept: isLogKept, lastIndex: last.index, lastTerm: last.term,
            commit: image.hardState.commit, before: before, after: after, identity: next,
            copy: copy)
    }

    /// Makes an empty directory that of the first master of a cluster whose masters are all lost.
    ///
    /// `identity` is what volume servers remember, in a new epoch, `address` where the master is to be
    /// reached; `commands` are the first in its log. The directory and those above it are made when
    /// missing. Returns the id of the node.
    public static func adopt(
        _ directory: String, _ identity: ClusterIdentity, address: String, commands: [[UInt8]]
    ) throws(RaftLogError) -> NodeID {
        try makeParents(of: directory)
        let log = try RaftLog(directory: directory)
        defer { log.close() }
        // one that was cut off before has made an empty log
        guard log.standing.phase == .blank else {
            throw .refused(
                path: directory,
                reason:
                    "this directory already contains a Raft log: see weed raft status and weed raft "
                    + "recover, or use an empty directory")
        }
        let (contents, node) = (log.contents, log.nodeID)
        let member = Member(id: node, role: .voter, address: address)
        let genesis = Genesis(identity: identity, membership: Membership([member]))
        let batch = PersistBatch(
            entries: commands.enumerated().map {
                Entry(
                    index: LogIndex($0) + 2, term: 1, type: EntryType.command.rawValue, payload: $1)
            })
        // Both or nothing: without the commands it would begin with ids that are taken.
        try contents.transact { (txn, refuse) throws(LMDBError) in
            _ = try contents.pledge(genesis, of: node, txn, &refuse)
            _ = try contents.persist([batch], of: node, txn, &refuse)
        }
        return node
    }

    private static func makeParents(of directory: String) throws(RaftLogError) {
        var path = directory.utf8.first == UInt8(ascii: "/") ? "/" : ""
        for part in PathText.components(directory).dropLast() {
            path += "\(part)/"
            guard unsafe mkdir(path, 0o755) == 0 || errno == EEXIST else {
                throw RaftLogError(DiskError(call: "mkdir", path: path, code: errno))
            }
        }
    }

    /// The identity after the recovery; refuses one that makes no sense.
    private static func check(
        _ log: RaftLog, _ keep: [NodeID], _ members: Membership
    ) throws(RaftLogError) -> ClusterIdentity {
        func refused(_ reason: String) -> RaftLogError {
            .refused(path: log.directory, reason: reason)
        }
        let standing = log.standing
        guard standing.phase == .member, let identity = standing.identity else {
            throw refused(
                "this node is \(standing.phase), only a member has a log to recover; run weed raft "
                    + "reset to make it a new node")
        }
        guard keep.contains(log.nodeID) else {
            throw refused(
                "this is node \(log.nodeName), which is not among those to keep; run weed raft reset "
                    + "to make it a new node")
        }
        guard Set(keep).count == keep.count else { throw refused("a node is listed twice") }
        for id in keep where members[id] == nil {
            let known = members.members.map { Hexadecimal.text($0.id) }.joined(separator: ", ")
            throw refused(
                "node \(Hexadecimal.text(id)) is not a member; the members are \(known)")
        }
        var names: [UInt8] = []
        for id in keep { names.append(number: id) }
        guard let next = identity.next(mark: names.crc) else {
            throw refused("no epoch can follow \(identity.epoch)")
        }
        return next
    }

    private static func copyAside(_ log: RaftLog) throws(RaftLogError) -> String {
        let stamp = Identity.now().filter { $0 != "-" && $0 != ":" }
        let path = "\(log.directory)/data.mdb.before-recovery-\(stamp)"
        do throws(LMDBError) {
            try log.environment.copy(to: path)
        } catch {
            throw RaftLogError(error)
        }
        return path
    }
}

extension Contents {
    /// Appends an entry that begins a new epoch, and commands.
    ///
    /// It takes effect like every change of the members, by being in the log; its term is above
    /// every term this node has seen.
    fileprivate func force(
        _ genesis: Genesis, _ commands: [[UInt8]], of node: NodeID,
        _ txn: borrowing WriteTransaction, _ refuse: inout Refusals
    ) throws(LMDBError) {
        var link = try last(txn.reading, &refuse)
        var hardState = try hardState(txn.reading, &refuse)
        hardState.term = max(hardState.term, link.term) + 1
        hardState.vote = node
        var payloads: [(type: EntryType, bytes: [UInt8])] = [(.genesis, genesis.encoded)]
        for command in commands { payloads.append((.command, command)) }
        for (type, payload) in payloads {
            try append(
                Entry(
                    index: link.index + 1, term: hardState.term, type: type.rawValue,
                    payload: payload), after: &link, txn, &refuse)
        }
        try putHardState(hardState, txn)
        try putStanding(Standing(phase: .member, identity: genesis.identity), txn)
    }

    /// Empties the log of a node that is to be filled by another.
    ///
    /// Terms and votes belong to an epoch, so they begin anew too.
    fileprivate func empty(
        _ identity: ClusterIdentity, _ txn: borrowing WriteTransaction
    ) throws(LMDBError) {
        try txn.removeAll(in: tables.log)
        try txn.removeAll(in: tables.state)
        try putVersion(Schema.version, txn)
        try putStart(Schema.Start(), txn)
        try putHardState(HardState(), txn)
        try putStanding(Standing(phase: .joining, identity: identity), txn)
    }
}
