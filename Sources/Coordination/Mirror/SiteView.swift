import Model
import ReplicaControl
import Locks

/// A leader's overview, with the times on the mirror's clock at which it was asked for and
/// received.
struct TimedOverview: Sendable {
    var overview: SiteOverview
    let askedAt: Duration
    let receivedAt: Duration

    var state: SiteState { overview.state }

    /// Returns the earliest time at which something of this age can have happened.
    func time(ofAge age: Duration?) -> Duration? { age.map { askedAt - $0 } }

    /// Converts a time to the leader's clock, erring toward an earlier one.
    func leaderTime(at time: Duration) -> LeaderTime {
        LeaderTime(term: overview.now.term, time: overview.now.time - (receivedAt - time))
    }

    /// Returns whether the site remembers an outdated profile of its partner.
    func needsProfile(of partner: TimedOverview) -> Bool {
        overview.partnerDigest != partner.overview.profileDigest
    }

    /// Returns the time of the last sync that both leaders know of.
    func syncedAt(with partner: TimedOverview) -> Duration? {
        guard let own = time(ofAge: overview.status.lag),
            let other = partner.time(ofAge: partner.overview.status.lag)
        else { return nil }
        return min(own, other)
    }

    /// Returns the last time at which all of this site's files came from its partner.
    ///
    /// That is the last sync, or the time at which it became a standby with no changes of its own.
    func trustedAt(with partner: TimedOverview) -> Duration? {
        later(syncedAt(with: partner), time(ofAge: overview.baselineAge))
    }
}

/// What a site has of a volume, with the volume's row in its catalog.
enum Holding: Sendable {
    case missing
    case deleted(CatalogEntry)
    /// The site may have the volume, but it cannot be used now; the reason follows "volume 3" in a
    /// message.
    case unavailable(CatalogEntry?, reason: String)
    /// The volume can be read from these members, the least damaged first.
    ///
    /// They have every change that was acknowledged before the round.
    case open(CatalogEntry, [SiteReplica])
}

/// The mirror's copy of one site's catalog and replica states.
///
/// ``describe(reporting:)`` and ``pollServers()`` fetch only what has changed, so an idle volume
/// costs nothing.
final class SiteView: Sendable {
    private struct Server {
        let address: PeerAddress
        var cursor = ChangeCursor()
        /// The role that the server has last reported.
        var site = SiteState()
        /// Why the server's entries are stale; `nil` if it has answered in this round.
        var failure: String? = "it was not asked yet"
        var retryAt = Duration.zero
    }

    private struct State {
        var overview = SiteOverview()
        var cursor = ChangeCursor()
        var rows: [VolumeID: CatalogEntry] = [:]
        /// The volumes that have been seen in each collection of a bucket.
        var bucketVolumes: [String: Set<VolumeID>] = [:]
        /// The connected volume servers, by numbers that this view assigns.
        var servers: [Int: Server] = [:]
        var replicas: [VolumeID: [(server: Int, entry: ReplicaEntry)]] = [:]
        /// The volumes for the next ``takeChanged()``.
        var changed: Set<VolumeID> = []

        func volumes(on server: Int) -> [VolumeID] {
            replicas.compactMap { $0.value.contains { $0.server == server } ? $0.key : nil }
        }

        mutating func set(_ entry: ReplicaEntry?, of id: VolumeID, on server: Int) {
            let all =
                (replicas[id] ?? []).filter { $0.server != server }
                + (entry.map { [(server, $0)] } ?? [])
            replicas[id] = all.isEmpty ? nil : all
            changed.insert(id)
        }

        mutating func forgetReplicas(on server: Int) {
            for id in volumes(on: server) { set(nil, of: id, on: server) }
        }
    }

    let site: any SiteAccess
    private let environment: any MirrorEnvironment
    private let state = Mutex(State())

    init(_ site: any SiteAccess, _ environment: any MirrorEnvironment) {
        self.site = site
        self.environment = environment
    }

    /// Asks the leader for its overview and for the rows that have changed.
    func describe(reporting report: MirrorReport? = nil) async throws(StepError) -> TimedOverview {
        while true {
            let askedAt = environment.now
            var overview = try await site.describe(
                after: state.withLock { $0.cursor }, reporting: report)
            let receivedAt = environment.now
            let page = exchange(&overview.rows, with: ChangePage())
            state.withLock { state in
                // A new leader has another log, and sends all rows again.
                if page.cursor.log != state.cursor.log {
                    state.changed.formUnion(exchange(&state.rows, with: [:]).keys)
                    state.bucketVolumes = [:]
                }
                for row in page.entries { state.rows[row.volume] = row }
                for row in page.entries where CollectionKind(row.collection) != .files {
                    state.bucketVolumes[row.collection, default: []].insert(row.volume)
                }
                for id in page.removed { state.rows[id] = nil }
                state.changed.formUnion(page.entries.map(\.volume) + page.removed)
                state.changed.formUnion(
                    Set(overview.unreadableVolumes).symmetricDifference(
                        state.overview.unreadableVolumes))
                state.overview = overview
                state.cursor = page.cursor
            }
            if !page.hasMore {
                return TimedOverview(overview: overview, askedAt: askedAt, receivedAt: receivedAt)
            }
        }
    }

    /// Asks the connected servers which replicas have changed.
    ///
    /// Call it after ``describe(reporting:)``, because a row's members count only for entries that
    /// were read later.
    func pollServers() async {
        let now = environment.now
        let due = state.withLock { state in
            let connected = Set(state.overview.servers.map(\.long))
            for (number, server) in state.servers where !connected.contains(server.address.long) {
                state.forgetReplicas(on: number)
                state.servers[number] = nil
            }
            let known = Set(state.servers.values.map(\.address))
            for address in state.overview.servers.filter({ !known.contains($0) }).sorted(by: {
                $0.http < $1.http
            }) {
                state.servers[(state.servers.keys.max() ?? 0) + 1] = Server(
                    address: address, retryAt: now)
            }
            return state.servers.filter { $0.value.retryAt <= now }.sorted { $0.key < $1.key }
        }
        _ = await due.inParallel { [self] in await poll($0.value, as: $0.key) }
    }

    /// Fetches the changes of one server, or records why that has failed.
    private func poll(_ before: Server, as number: Int) async {
        var server = before
        var askedAt = environment.now
        do throws(StepError) {
            var hasMore = true
            while hasMore {
                askedAt = environment.now
                let changes = try await site.listChanges(on: server.address, after: server.cursor)
                guard !changes.site.isPartner(of: state.withLock { $0.overview.state }) else {
                    throw StepError(
                        .unreachable,
                        "\(site.name) has a volume server at \(server.address), but the mirror process "
                            + "finds one of the other site there: give the sites different addresses"
                    )
                }
                let page = changes.replicas
                state.withLock { [log = server.cursor.log] state in
                    if log != 0, log != page.cursor.log { state.forgetReplicas(on: number) }
                    for entry in page.entries { state.set(entry, of: entry.volume, on: number) }
                    for id in page.removed { state.set(nil, of: id, on: number) }
                }
                server.cursor = page.cursor
                server.site = changes.site
                hasMore = page.hasMore
            }
            server.failure = nil
        } catch {
            // The pause is twice the time that the call took, so a silent server takes at most a
            // third of the rounds' time.
            server.failure = error.description
            server.retryAt = environment.now + (environment.now - askedAt) * 2
        }
        state.withLock { [server] state in
            if (before.failure == nil) != (server.failure == nil) {
                state.changed.formUnion(state.volumes(on: number))
            }
            state.servers[number] = server
        }
    }

    var volumes: Set<VolumeID> { state.withLock { Set($0.rows.keys).union($0.replicas.keys) } }

    func row(of id: VolumeID) -> CatalogEntry? { state.withLock { $0.rows[id] } }

    /// Returns the rows, other than deleted ones, in one of a bucket's two collections.
    func liveVolumes(inBucket collection: String) -> [CatalogEntry] {
        state.withLock { state in
            (state.bucketVolumes[collection] ?? []).sorted().compactMap { state.rows[$0] }
                .filter { $0.condition != .deleted && $0.collection == collection }
        }
    }

    /// The buckets that have a names volume, sorted.
    var buckets: [BucketName] {
        state.withLock { $0.bucketVolumes.keys.compactMap { CollectionKind($0).bucketOfNames } }
            .filter { !liveVolumes(inBucket: $0.namesCollection).isEmpty }.sorted()
    }

    /// Returns the least damaged member of a volume, or throws if there is none.
    func replica(of id: VolumeID) throws(StepError) -> SiteReplica {
        switch holding(of: id, ignoringCopies: true) {
        case .open(_, let replicas): return replicas[0]
        case .unavailable(_, let reason):
            throw StepError(.failed, "on \(site.name), volume \(id) \(reason)")
        case .missing, .deleted:
            throw StepError(.refused, "\(site.name) lacks volume \(id): resolve that one too")
        }
    }

    /// Returns the volumes whose holdings may have changed since the last call.
    func takeChanged() -> Set<VolumeID> { state.withLock { exchange(&$0.changed, with: []) } }

    /// Returns what the servers have last said of a volume's replicas, current or not.
    func entries(of id: VolumeID) -> [ReplicaEntry] {
        state.withLock { ($0.replicas[id] ?? []).map(\.entry) }
    }

    /// Returns about how many bytes a volume's files take.
    func liveBytes(of id: VolumeID) -> UInt64 {
        entries(of: id).map(\.liveBytes).max() ?? 0
    }

    /// Returns whether a volume has files in shards or objects that cannot be read.
    func isUnreadable(_ id: VolumeID) -> Bool {
        state.withLock { $0.overview.unreadableVolumes.contains(id) }
    }

    /// Refreshes the view, and returns the largest file key below `limit` that a replica reports.
    ///
    /// The result is `nil` unless every volume can report its largest key.
    func readLargestKey(below limit: NeedleKey = .max) async -> NeedleKey? {
        guard (try? await describe()) != nil else { return nil }
        await pollServers()
        guard gap == nil else { return nil }
        var largest: NeedleKey = 0
        for id in volumes {
            switch holding(of: id, ignoringCopies: true) {
            case .missing, .deleted: break
            case .unavailable: return nil
            case .open(let row, _) where CollectionKind(row.collection).hasHashedKeys: break
            case .open(_, let replicas):
                for replica in replicas where replica.entry.maxKey < limit {
                    largest = max(largest, replica.entry.maxKey)
                }
            }
        }
        return largest
    }

    /// Why servers did not answer the last time that they were asked.
    var serverFailures: [String] {
        state.withLock { $0.servers.values.compactMap(\.failure).sorted() }
    }

    /// Why this view may miss changes that the site has or may still acknowledge; `nil` if it is
    /// complete.
    var gap: String? {
        state.withLock { state in
            if state.overview.isWarmingUp { return "its new leader waits for the volume servers" }
            if state.overview.hasUnconvertedShards {
                return
                    "it has volumes in SeaweedFS's shards: see `weed status` for their conversion"
            }
            guard state.overview.state.role == .fenced else { return nil }
            let late = state.servers.values.filter { $0.site != state.overview.state }
            return late.map(\.address.http).min().map {
                "\($0) has not confirmed the fence: check that its disks can be written"
            }
        }
    }

    /// Returns what the site had of a volume in the last round.
    ///
    /// A volume with a change under way counts as unavailable, unless `ignoringCopies`.
    func holding(of id: VolumeID, ignoringCopies: Bool = false) -> Holding {
        state.withLock { state in
            let listed = state.replicas[id] ?? []
            guard let row = state.rows[id] else {
                // A replica with files but no row may yet get one, unless it has a TTL: the
                // replicas of an expired volume may outlast its row.
                let isUnknown =
                    state.overview.isWarmingUp
                    || listed.contains { !$0.entry.hasTTL && $0.entry.digest?.files != 0 }
                return isUnknown ? .unavailable(nil, reason: "is not in the catalog yet") : .missing
            }
            switch row.condition {
            case .deleted: return .deleted(row)
            case .unfinished: return .unavailable(row, reason: "is being created or converted")
            case .compatibility:
                return .unavailable(
                    row, reason: "is in compatibility mode: upgrade all its servers")
            case .single, .epochs: break
            }
            // A deposed leader may still list a member that a later epoch has left out.
            let newest = listed.filter { $0.entry.phase == .active }.map(\.entry.epoch).max() ?? 0
            let members = listed.compactMap { number, entry -> SiteReplica? in
                let isInNewestEpoch = entry.phase != .single && entry.epoch >= newest
                guard let server = state.servers[number], server.failure == nil,
                    row.members.contains(entry.directory), entry.isCurrent,
                    row.condition == .single || isInNewestEpoch
                else { return nil }
                return SiteReplica(site: site, server: server.address, entry: entry)
            }
            guard !members.isEmpty else {
                let doubtful = state.servers.values.filter {
                    $0.failure == nil && $0.site.pair != state.overview.state.pair
                }.map(\.address.http).min()
                return .unavailable(
                    row,
                    reason: "has no current replica within reach: "
                        + (doubtful.map {
                            "check that the server at \($0) belongs to that site, and "
                        }
                            ?? "") + "see `weed status -master=\(site.name.shellWord)`")
            }
            guard ignoringCopies || !members.contains(where: \.entry.isBusy) else {
                return .unavailable(row, reason: "is finishing a change")
            }
            let ready = members.filter { $0.entry.digest != nil }
            guard !ready.isEmpty else {
                return .unavailable(
                    row, reason: "has no fingerprints yet: its server computes them")
            }
            return .open(
                row,
                ready.sorted {
                    ($0.entry.damagedFiles, $0.entry.openID) < (
                        $1.entry.damagedFiles, $1.entry.openID
                    )
                })
        }
    }
}
