import Model

/// One master of a cluster, as the Raft log records it.
public struct Member: Sendable, Hashable {
    /// A member's role in the cluster.
    public enum Role: UInt8, Sendable {
        /// Votes and counts towards the quorum.
        case voter = 1
        /// Receives the log but does not vote.
        case learner = 2
    }

    /// The member's node id.
    public var id: NodeID
    /// Whether the member is a voter or a learner.
    public var role: Role
    /// The last announced `host:port` of the member's HTTP server; only ``id`` identifies a member.
    public var address: String
    /// A counter that keeps a stale address announcement from overwriting a newer one.
    ///
    /// If several members are recorded at one address, the one with the highest version used it
    /// last.
    public var addressVersion: UInt64

    /// The version for the next announcement, saturating at the maximum.
    public var nextAddressVersion: UInt64 {
        addressVersion == .max ? .max : addressVersion + 1
    }

    /// Creates a member.
    public init(id: NodeID, role: Role, address: String, addressVersion: UInt64 = 0) {
        self.id = id
        self.role = role
        self.address = address
        self.addressVersion = addressVersion
    }
}

/// The cluster configuration: its voters and learners.
///
/// A membership takes effect when its entry is appended, committed or not (Ongaro's thesis, 4.1).
public struct Membership: Sendable, Hashable {
    /// The maximum number of members, including learners.
    public static let limit = 7

    /// The members, sorted by id.
    public private(set) var members: [Member]

    /// Creates a membership; if an id is repeated, the last member wins.
    public init(_ members: [Member] = []) {
        self.members = []
        for member in members { set(member) }
    }

    /// The member with an id.
    public subscript(id: NodeID) -> Member? { members.first { $0.id == id } }

    /// The sorted ids of the voters.
    public var voters: [NodeID] { members.filter { $0.role == .voter }.map(\.id) }

    /// The number of voters that form a majority.
    public var quorum: Int { voters.count / 2 + 1 }

    /// Whether a node has a vote.
    public func isVoter(_ id: NodeID) -> Bool { self[id]?.role == .voter }

    /// Returns the member most recently recorded at an address.
    public func latest(at address: String) -> Member? {
        members.filter { HostPort.same($0.address, address) }
            .max { $0.addressVersion < $1.addressVersion }
    }

    /// Returns an address version higher than that of every member at `address`, ignoring member
    /// `id`.
    func nextAddressVersion(at address: String, besides id: NodeID) -> UInt64 {
        var others = self
        others.remove(id)
        return others.latest(at: address)?.nextAddressVersion ?? 0
    }

    /// Adds a member or replaces the one with its id.
    public mutating func set(_ member: Member) {
        let position = members.firstIndex { $0.id >= member.id } ?? members.count
        if position < members.count, members[position].id == member.id {
            members[position] = member
        } else {
            members.insert(member, at: position)
        }
    }

    /// Removes a member.
    public mutating func remove(_ id: NodeID) { members.removeAll { $0.id == id } }
}

/// A cluster's id and its recovery number.
public struct ClusterIdentity: Sendable, Hashable {
    /// The id chosen when the cluster was created.
    public var cluster: ClusterID
    /// A number that increases with each forced recovery; a node of a lower recovery number stops
    /// serving.
    public var recoveryNumber: UInt64

    /// Creates an identity.
    public init(cluster: ClusterID, recoveryNumber: UInt64 = 0) {
        self.cluster = cluster
        self.recoveryNumber = recoveryNumber
    }
}

/// The first log entry of a cluster, which every founding member writes identically.
public struct Genesis: Sendable, Hashable {
    /// The cluster's identity.
    public var identity: ClusterIdentity
    /// The founding members, all voters.
    public var membership: Membership

    /// Creates a first entry.
    public init(identity: ClusterIdentity, membership: Membership) {
        self.identity = identity
        self.membership = membership
    }

    /// The log entry, with index 1 and term 1.
    public var entry: Entry {
        Entry(index: 1, term: 1, type: EntryType.genesis.rawValue, payload: encoded)
    }
}
