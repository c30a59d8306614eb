/// The successive Raft memberships (sets of voters and learners) in the in-memory log.
struct MembershipHistory: Sendable {
    /// A membership and the index of the entry or snapshot that set it.
    struct Record: Sendable, Hashable {
        var index: LogIndex
        var identity: ClusterIdentity?
        var membership: Membership
    }

    /// The memberships in log order; never empty, as the first is the one in effect at the start of
    /// the log.
    private(set) var records: [Record]

    init(_ base: Record = Record(index: 0, identity: nil, membership: Membership())) {
        records = [base]
    }

    /// The membership in effect, committed or not.
    var latest: Record { records[records.count - 1] }

    var previous: Record? { records.count > 1 ? records[records.count - 2] : nil }

    /// Returns the membership that was in effect at `index`.
    func asOf(_ index: LogIndex) -> Record {
        records.last { $0.index <= index } ?? records[0]
    }

    /// Returns the membership that an entry sets, or `nil` if it sets none.
    func record(for entry: Entry) throws(RaftCodingError) -> Record? {
        switch try entry.knownType() {
        case .command, .noop: return nil
        case .membership:
            return Record(
                index: entry.index, identity: latest.identity,
                membership: try Membership(decoding: entry.payload))
        case .genesis:
            let genesis = try Genesis(decoding: entry.payload)
            return Record(
                index: entry.index, identity: genesis.identity, membership: genesis.membership)
        }
    }

    mutating func append(_ record: Record) { records.append(record) }

    /// Reverts the changes made at or after `index`.
    mutating func truncate(from index: LogIndex) {
        while records.count > 1, latest.index >= index { records.removeLast() }
    }

    /// Discards the memberships that were superseded at or before `index`.
    mutating func compact(to index: LogIndex) {
        guard let keep = records.lastIndex(where: { $0.index <= index }) else { return }
        records.removeFirst(keep)
    }
}
