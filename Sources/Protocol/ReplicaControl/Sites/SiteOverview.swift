package import Model

/// A leader's description of its site, for the mirror process and the `weed mirror` commands.
///
/// Past times are given as ages, so that the sites' clocks need not agree. An age is `nil` if it is
/// unknown.
package struct SiteOverview: Sendable {
    package var status = MirrorStatus()
    /// The site's own profile, which only commands get; a mirror process gets its digest.
    package var profile: SiteProfile?
    /// The digest of the site's own profile.
    package var profileDigest: UInt64 = 0
    /// The digest of the other site's profile, as this site remembers it; 0 if it has none.
    package var partnerDigest: UInt64 = 0
    /// The first volumes whose shards or objects cannot be read.
    package var unreadableVolumes: [VolumeID] = []
    /// The largest file key that the site had when it was promoted by force.
    package var keyAtPromotion: NeedleKey?
    /// How long ago the site became a standby with no changes of its own.
    ///
    /// That happens when it joins without volumes, or when `weed mirror resolve` has dealt with its
    /// changes. Every file that it had then came from the primary, just as at the time of a sync.
    package var baselineAge: Duration?
    /// How long ago the site stopped being the standby.
    package var promotionAge: Duration?
    /// The leader's monotonic time, on which a mirror process reports the last sync.
    package var now = LeaderTime(term: 0, time: .zero)
    /// The leader's wall clock.
    package var unixSeconds: UInt64 = 0
    package var ids = UsedIDs()
    /// The volume servers that are connected and send heartbeats.
    package var servers: [PeerAddress] = []
    /// Whether the leader is new and still waits for its volume servers.
    package var isWarmingUp = false
    /// Whether the site has volumes in SeaweedFS's shards, which a mirror cannot read.
    package var hasUnconvertedShards = false
    /// Why the site cannot enter a mirror; empty if it can.
    package var blocker = ""
    package var defaultReplication = ReplicaPlacement.single
    /// The mirror process that holds the lease; 0 if none does.
    package var process: UInt64 = 0
    /// The ``MirrorReport/fence`` that the mirror process has last reported.
    package var fence: UInt64 = 0
    /// The catalog's rows that have changed after the caller's cursor.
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

/// What the mirror needs to know about a volume's row in the catalog.
package struct CatalogEntry: Sendable, Hashable {
    /// A summary of the row's stage and replication mode.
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
    /// The directories with the volume's current replicas.
    package var members: [DirectoryID]
    /// The volume's base; `nil` if it has none.
    package var base: BaseKind?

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

    /// Returns whether the rows of two sites can describe the same volume.
    package func matches(_ other: CatalogEntry) -> Bool {
        collection.isExactly(other.collection) && ttl.seconds == other.ttl.seconds
    }
}
