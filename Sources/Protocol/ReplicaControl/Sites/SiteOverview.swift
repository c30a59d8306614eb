package import Model

/// What a leader says about its site.
///
/// Times are given as ages, so that the sites' clocks need not agree. `nil` is an unknown age.
package struct SiteOverview: Sendable {
    package var status = MirrorStatus()
    /// The site's own profile; a mirror process gets only the digests.
    package var profile: SiteProfile?
    /// The digests of that profile and of the remembered partner's; 0 if there is none.
    package var profileDigest: UInt64 = 0
    package var partnerDigest: UInt64 = 0
    /// The first volumes whose shards or objects cannot be read.
    package var unreadableVolumes: [VolumeID] = []
    /// See ``SiteNote/largestKey``.
    package var keyAtPromotion: NeedleKey?
    /// How long ago the site had nothing that its partner's history lacked, besides the last sync.
    package var baselineAge: Duration?
    /// How long ago the site stopped being the standby.
    package var promotionAge: Duration?
    package var now = LeaderTime(term: 0, time: .zero)
    package var unixSeconds: UInt64 = 0
    package var ids = UsedIDs()
    package var servers: [PeerAddress] = []
    package var isWarmingUp = false
    package var hasUnconvertedShards = false
    /// Why the site cannot enter a mirror; empty if it can.
    package var blocker = ""
    package var defaultReplication = ReplicaPlacement.single
    /// The mirror process that holds the lease; 0 if none does.
    package var process: UInt64 = 0
    /// See ``MirrorReport/fence``.
    package var fence: UInt64 = 0
    package var rows = ChangePage<CatalogEntry>()

    package init() {}

    package var state: SiteState { status.state }
}

/// A time on the monotonic clock of one leader's term.
package struct LeaderTime: Sendable, Hashable {
    /// A random id of the term.
    package var term: UInt64
    package var time: Duration

    package init(term: UInt64, time: Duration) {
        self.term = term
        self.time = time
    }
}

/// What the mirror needs to know of a catalog's row.
package struct CatalogEntry: Sendable, Hashable {
    package enum Condition: UInt8, Sendable, CaseIterable {
        /// The volume is being created or converted.
        case unfinished = 0
        case single = 1
        case epochs = 2
        case compatibility = 3
        /// An operator or a client has deleted the volume.
        case deleted = 4
    }

    package var volume: VolumeID
    package var collection: String
    package var ttl: TimeToLive
    package var condition: Condition
    package var members: [DirectoryID]

    package init(
        volume: VolumeID, collection: String, ttl: TimeToLive, condition: Condition,
        members: [DirectoryID]
    ) {
        self.volume = volume
        self.collection = collection
        self.ttl = ttl
        self.condition = condition
        self.members = members
    }

    /// Returns whether two sites' rows can be those of one volume.
    package func matches(_ other: CatalogEntry) -> Bool {
        collection.isExactly(other.collection) && ttl.seconds == other.ttl.seconds
    }
}
