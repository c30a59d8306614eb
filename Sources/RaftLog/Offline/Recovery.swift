public import Raft
import Glibc
import LMDB
import Platform

/// The result of a forced recovery (`weed raft recover`) of masters that lost their quorum.
public struct ForcedRecoveryReport: Sendable {
    /// The id of the node whose directory was recovered.
    public let node: NodeID
    /// Whether this node's log was kept; otherwise it was emptied, to be replicated again.
    public let isLogKept: Bool
    /// The last index and term before the recovery.
    public let lastIndex: LogIndex, lastTerm: Term
    /// The commit index before the recovery.
    public let commit: LogIndex
    /// The membership before the recovery.
    public let before: Membership
    /// The membership after the recovery.
    public let after: Membership
    /// The cluster's id and its new recovery number, which increases with each recovery.
    public let identity: ClusterIdentity
    /// The path of the database backup taken before the recovery.
    public let copy: String
}

extension ClusterIdentity {
    /// Returns this cluster's identity with the next recovery number, or `nil` on overflow.
    ///
    /// The upper 32 bits of a recovery number count the recoveries, and the lower 32 bits are
    /// `mark`. If two groups of masters are recovered independently, their counts are equal and
    /// `mark` breaks the tie: the group with the lower recovery number stops.
    ///
    /// A stored number whose upper bits are zero is a plain count.
    public func next(mark: UInt32) -> ClusterIdentity? {
        let count = recoveryNumber >> 32 == 0 ? recoveryNumber : recoveryNumber >> 32
        guard count < UInt32.max else { return nil }
        return ClusterIdentity(cluster: cluster, recoveryNumber: (count + 1) << 32 | UInt64(mark))
    }
}

extension RaftOffline {
    /// Rewrites a master's log so that the nodes in `keep` can restart a cluster that has lost its
    /// quorum, in a new recovery number.
    ///
    /// Run it on every node in `keep` with the same list. Different lists produce different
    /// recovery numbers, and the nodes with the lower recovery number stop.
    ///
    /// Only the first node in `keep` keeps its log. That node must be the most up-to-date (highest
    /// last term, then highest last index), or acknowledged commands are lost. Its log gets an
    /// entry that starts the recovery number with that node as the only voter, followed by
    /// `commands`.
    ///
    /// The other nodes keep their ids, empty their logs, and are learners until they have caught
    /// up. A node that is not listed stops when it sees the new recovery number, and needs `reset`
    /// to rejoin.
    public static func recover(
        _ directory: String, keep: [NodeID], commands: [[UInt8]]
    ) throws(RaftLogError) -> ForcedRecoveryReport {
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
        let copy = try backUpDatabase(log)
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
        return ForcedRecoveryReport(
            node: log.nodeID, isLogKept: isLogKept, lastIndex: last.index, lastTerm: last.term,
            commit: image.hardState.commit, before: before, after: after, identity: next,
            copy: copy)
    }

    /// Initializes the first master of a cluster that has lost all its masters, and returns its
    /// node id.
    ///
    /// `identity` is the cluster id that the volume servers remember, with a new recovery number.
    /// `address` is the master's address, and `commands` are its first commands. Missing
    /// directories are created.
    public static func adopt(
        _ directory: String, _ identity: ClusterIdentity, address: String, commands: [[UInt8]]
    ) throws(RaftLogError) -> NodeID {
        try makeParents(of: directory)
        let log = try RaftLog(directory: directory)
        defer { log.close() }
        // A log without a cluster is accepted, since an interrupted attempt leaves one behind.
        guard log.nodeState.phase == .blank else {
            throw .refused(
                path: directory,
                reason:
                    "this directory already contains a Raft log: see weed raft status and weed raft "
                    + "recover, or use an empty directory")
        }
        let contents = log.contents
        let node = log.nodeID
        let member = Member(id: node, role: .voter, address: address)
        let genesis = Genesis(identity: identity, membership: Membership([member]))
        let batch = PersistBatch(
            entries: commands.enumerated().map {
                Entry(
                    index: LogIndex($0) + 2, term: 1, type: EntryType.command.rawValue, payload: $1)
            })
        // Store the first entry and `commands` in one transaction. If a crash lost only the
        // commands, the cluster would reassign ids that are in use.
        try contents.transact { (txn, refuse) throws(LMDBError) in
            _ = try contents.pledge(genesis, of: node, txn, &refuse)
            _ = try contents.persist([batch], of: node, txn, &refuse)
        }
        return node
    }

    private static func makeParents(of directory: String) throws(RaftLogError) {
        let root = directory.utf8.first == UInt8(ascii: "/") ? "/" : ""
        let parent = root + PathText.components(directory).dropLast().joined(separator: "/")
        do throws(DiskError) {
            try PosixDisk().makeDirectories(parent)
        } catch {
            throw RaftLogError(error)
        }
    }

    /// Validates a recovery and returns the cluster's new identity.
    private static func check(
        _ log: RaftLog, _ keep: [NodeID], _ members: Membership
    ) throws(RaftLogError) -> ClusterIdentity {
        func refused(_ reason: String) -> RaftLogError {
            .refused(path: log.directory, reason: reason)
        }
        let nodeState = log.nodeState
        guard nodeState.phase == .member, let identity = nodeState.identity else {
            throw refused(
                "this node is \(nodeState.phase), only a member has a log to recover; run weed raft "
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
            throw refused("no epoch can follow \(identity.recoveryNumber)")
        }
        return next
    }

    private static func backUpDatabase(_ log: RaftLog) throws(RaftLogError) -> String {
        let timestamp = Identity.now().filter { $0 != "-" && $0 != ":" }
        let path = "\(log.directory)/data.mdb.before-recovery-\(timestamp)"
        do throws(LMDBError) {
            try log.environment.copy(to: path)
        } catch {
            throw RaftLogError(error)
        }
        return path
    }
}

extension Contents {
    /// Appends `genesis`, the entry that sets the new recovery number and voters, followed by
    /// `commands`.
    ///
    /// Like any membership change, `genesis` takes effect once appended. The new entries get a
    /// higher term than any that this node has seen.
    fileprivate func force(
        _ genesis: Genesis, _ commands: [[UInt8]], of node: NodeID,
        _ txn: borrowing WriteTransaction, _ refuse: inout ErrorCarrier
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
        try putNodeState(StoredNodeState(phase: .member, identity: genesis.identity), txn)
    }

    /// Empties this node's log, so that the new leader can refill it.
    ///
    /// The term and vote are reset too, because they are valid only within a recovery number.
    fileprivate func empty(
        _ identity: ClusterIdentity, _ txn: borrowing WriteTransaction
    ) throws(LMDBError) {
        try txn.removeAll(in: tables.log)
        try txn.removeAll(in: tables.state)
        try putStart(Schema.Start(), txn)
        try putHardState(HardState(), txn)
        try putNodeState(StoredNodeState(phase: .joining, identity: identity), txn)
    }
}
