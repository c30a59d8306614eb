import Allocation
package import Model
package import ReplicaControl

/// What a ``SiteKeeper`` needs from its master beyond the catalog.
package protocol SiteResources: Sendable {
    /// Unix nanoseconds.
    var wallClock: UInt64 { get }
    var usedIDs: UsedIDs { get }
    /// The addresses that the masters advertise.
    var masters: [PeerAddress] { get }
    var defaultReplication: ReplicaPlacement { get }
    /// The note that the masters have committed.
    var note: SiteNote { get }
    /// Commits what `change` makes of the note; no other change comes in between.
    func changeNote(_ change: (SiteNote) -> SiteNote) async throws(StepError)
    /// Ensures that no master gives out these ids, or smaller ones, from now on.
    func raise(to ids: UsedIDs) async throws(StepError)
    /// Skips the volume ids that an unreachable partner may have given out.
    func skipVolumeIDs() async throws(StepError)
    /// Creates a volume with the entry's id, collection and TTL, placed by this site's rules.
    func createVolume(_ entry: CatalogEntry) async throws(StepError)
}

/// The leader's part in a mirror: it describes its site, and decides every change of the site's
/// role.
///
/// The role is stored in the catalog's ``SiteRecord``. The partner is the other site of the mirror.
package struct SiteKeeper: Sendable {
    /// How far the stored time of the last sync may fall behind, in microseconds.
    private static let commitMicros: UInt64 = 5_000_000

    private let environment: any ClusterEnvironment
    private let resources: any SiteResources
    private let memory: SiteMemory

    package init(
        _ environment: any ClusterEnvironment, _ resources: any SiteResources, _ memory: SiteMemory
    ) {
        self.environment = environment
        self.resources = resources
        self.memory = memory
    }

    private func current() throws(StepError) -> (catalog: Catalog, now: SiteMemory.Now) {
        try environment.withState { _, map, conditions in
            (map.catalog, SiteMemory.Now(conditions, wallNanoseconds: resources.wallClock))
        }
    }

    /// Accepts a mirror process's report, if any, and describes the site.
    ///
    /// The overview includes the catalog's rows that have changed after `cursor`.
    package func describe(after cursor: ChangeCursor?, taking report: MirrorReport?)
        async throws(StepError) -> SiteOverview
    {
        if let report { try await take(report) }
        let (catalog, now) = try current()
        let (servers, isWarmingUp) = try environment.withState { _, map, conditions in
            (map.connectedServers, conditions.isWarmingUp)
        }
        let record = catalog.site
        let latest = memory.currentReport(catalog.site, now)
        var overview = SiteOverview()
        overview.unixSeconds = now.wallMicros / 1_000_000
        let note = resources.note.valid(in: record.state)
        let profile = memory.profile(
            masters: resources.masters, resources.defaultReplication, catalog.rules)
        overview.status = memory.status(record, note, now)
        overview.defaultReplication = resources.defaultReplication
        overview.profileDigest = profile.digest
        overview.partnerDigest = note.partner?.digest ?? 0
        overview.keyAtPromotion = note.largestKey
        // A mirror process asks several times a second, so it gets only the digests of the
        // profiles.
        if report == nil {
            overview.profile = profile
        } else {
            overview.status.findings = MirrorFindings()
            overview.status.partner = nil
        }
        overview.unreadableVolumes = Array(
            try environment.withState { scheduler, _, _ in scheduler.findings.unreadableBases }
                .sorted()
                .prefix(MirrorFindings.volumeLimit))
        overview.baselineAge = now.age(of: record.baselineAt)
        overview.promotionAge = now.age(of: record.promotedAt)
        overview.now = LeaderTime(term: memory.term, time: now.monotonic)
        overview.ids = resources.usedIDs
        overview.servers = servers.filter { !$0.isSilent }.map(\.address)
        overview.isWarmingUp = isWarmingUp
        overview.hasUnconvertedShards = catalog.directories.values.contains {
            $0.unconvertedVolumes.contains { !catalog.contains($0) }
        }
        if let old = servers.first(where: { !$0.isWeed }) {
            overview.blocker = "\(old.url) runs SeaweedFS: upgrade it"
        }
        overview.process = latest?.process ?? 0
        overview.fence = latest?.fence ?? 0
        if let cursor {
            overview.rows = try memory.rows(after: cursor) { () throws(StepError) in
                try current().catalog
            }
        }
        return overview
    }

    /// Stores what a report says, if its process holds the lease.
    private func take(_ report: MirrorReport) async throws(StepError) {
        let (catalog, now) = try current()
        let old = catalog.site
        guard old.state.role != .none, memory.take(report, old, now) else { return }
        // A report that names another term was made before this leader's, and may be very old.
        if report.isCopying, (report.syncedAt?.term ?? memory.term) == memory.term {
            memory.standing.confirm(old.state, at: now.monotonic)
        } else if old.state.role == .fenced, !report.isCopying, !report.findings.problems.isEmpty {
            memory.standing.dismiss(old.state)
        }
        try await resources.raise(to: report.partnerIDs)
        // The note is stored first. Otherwise the next leader could show a new lag without the
        // deleted volumes and damaged files that belong to it.
        try await updateNote(in: old.state) { note in
            note.partner = report.partner ?? note.partner
            if report.syncedAt != nil { note.findings = report.findings.beyondLag }
        }
        let new = memory.updating(old, now)
        guard max(new.syncedAt, old.syncedAt) - min(new.syncedAt, old.syncedAt) >= Self.commitMicros
        else { return }
        _ = try await commit(new, replacing: old)
    }

    /// Asks the other site whether it has taken over, if that is not known, and fences this one if so.
    package func review(asking ask: ([PeerAddress]) async throws(StepError) -> SiteOverview)
        async throws(StepError)
    {
        let (catalog, now) = try current()
        let own = catalog.site.state
        guard memory.standing.needsAnswer(catalog.site, at: now.monotonic),
            let masters = resources.note.valid(in: own).partner?.masters
        else { return }
        let other = try await ask(masters)
        guard other.state.pair == own.pair, other.state.side != own.side else {
            throw StepError(.refused, "the masters there are not those of the other site")
        }
        switch (own.role, other.state.role) {
        case (.primary, .primary) where other.state.generation > own.generation:
            try await perform(
                SiteRequest(
                    .yield(other.state.generation, isPlanned: false), expecting: own,
                    partnerIDs: other.ids))
        case (.primary, _), (.fenced, .standby): memory.standing.confirm(own, at: now.monotonic)
        // The end of a switchover leaves the mirror process some time to make this site the standby.
        case (.fenced, .primary) where other.status.isPlanned: break
        default: memory.standing.dismiss(own)
        }
    }

    private func updateNote(in state: SiteState, _ update: (inout SiteNote) -> Void)
        async throws(StepError)
    {
        // Most reports change nothing, and need no commit.
        let old = resources.note
        guard old.updated(in: state, update) != old else { return }
        try await resources.changeNote { $0.updated(in: state, update) }
    }

    /// Makes a standby's lag unknown before the standby gives up a volume.
    ///
    /// The leader does this itself, because no mirror process may be running to notice the loss.
    static func noteLoss(of id: VolumeID, _ environment: any ClusterEnvironment)
        async throws(StepError)
    {
        let (old, now) = try environment.withState { _, map, conditions in
            (map.catalog.site, conditions.now)
        }
        guard old.state.role == .standby, try !environment.siteMemory.isDropping(id) else { return }
        try environment.siteMemory.noteLoss(old, at: now)
        var new = old
        new.syncedAt = 0
        // This commit does nothing if a report has changed the record meanwhile. The next report
        // then stores the unknown lag from the memory.
        _ = try await environment.commit([.replaceSite(old, with: new)])[0].get()
    }

    /// Carries out a request, or throws if the site's role is no longer the one that it expects.
    package func perform(_ request: SiteRequest) async throws(StepError) {
        // The commit is retried, because a report may store a newer time of the last sync in
        // between.
        for _ in 0..<8 {
            let (catalog, now) = try current()
            guard catalog.site.state == request.expected else { break }
            guard let new = try await prepare(request, catalog, now) else { return }
            // Only a primary's fence can begin a switchover. The confirmation precedes the commit,
            // so that no volume server hears of the role without it.
            if new.state != catalog.site.state,
                new.state.role == .primary || catalog.site.state.role == .primary
            {
                memory.standing.confirm(new.state, at: now.monotonic)
            }
            guard try await commit(new, replacing: catalog.site) else { continue }
            // The change has taken effect, so a note that cannot be stored must not fail it.
            try? await updateNote(in: new.state) { note in
                note.partner = request.partner ?? note.partner
                note.largestKey = request.largestKey ?? note.largestKey
            }
            return
        }
        throw StepError(.stale, "its role has changed meanwhile: try again")
    }

    /// Checks a request against the current role, and returns the record to commit.
    ///
    /// It first raises the ids that the new role needs. A request that concerns a single volume is
    /// carried out here, and returns `nil`.
    private func prepare(_ request: SiteRequest, _ catalog: Catalog, _ now: SiteMemory.Now)
        async throws(StepError) -> SiteRecord?
    {
        let old = catalog.site.state
        var new = memory.updating(catalog.site, now)
        // A standby that has no complete copy may join again.
        let isUnattached = old.role == .none || (old.role == .standby && new.syncedAt == 0)
        switch (request.change, old.role) {
        case (.join(let state, let maxLag, let isSeeded), _)
        where state.isNewer(than: old) && isUnattached:
            new = SiteRecord()
            new.state = state
            new.maxLagSeconds = maxLag
            if state.role == .standby, !isSeeded {
                try requireNoVolumes(catalog)
                new.baselineAt = now.wallMicros
            }
        case (_, .none): throw StepError(.refused, "it is not part of a mirror")
        case (.setMaxLag(let seconds), _): new.maxLagSeconds = seconds
        case (.yield(let generation, let isPlanned), _) where generation > old.generation:
            new.state.generation = generation
            new.isPlanned = isPlanned
            if old.role == .primary { new.state.role = .fenced }
        case (.follow(let isResolved), .fenced):
            new.state.role = .standby
            if isResolved { new.baselineAt = now.wallMicros }
        // A repeated promotion changes nothing but the note, which the first one may have failed to
        // store.
        case (.promote(old.generation, _), .primary): break
        case (.promote(let generation, let isPlanned), _)
        where old.role != .primary && generation > old.generation && generation % 2 == old.side:
            if isPlanned, old.role == .standby,
                memory.currentReport(catalog.site, now)?.fence != generation
            {
                throw StepError(.stale, "it has not caught up with the primary")
            }
            new.state.role = .primary
            new.state.generation = generation
            new.isPlanned = isPlanned
            if old.role == .standby { new.promotedAt = now.wallMicros }
        case (.detach, _):
            new.state.role = .none
            new.state.generation = old.nextGeneration()
            new.isPlanned = false
        case (.createVolume(let entry), _) where old.role != .fenced:
            try await resources.raise(to: UsedIDs(volume: entry.volume))
            try await resources.createVolume(entry)
            return nil
        case (.deleteVolume(let id), .standby):
            memory.setDropping(id, true)
            defer { memory.setDropping(id, false) }
            try await run(.delete, for: id)
            return nil
        case (.forgetVolume(let id), _):
            try await run(.forget, for: id)
            return nil
        default:
            throw StepError(
                .refused,
                "its role is \(old.role) in generation \(old.generation), which rules that out")
        }
        try await resources.raise(to: request.partnerIDs)
        // A switchover that is undone needs no new ids, because the partner has given out none.
        if new.state.role.servesClients, !old.role.servesClients,
            old.role == .standby || !new.isPlanned
        {
            try await jump(&new.state)
            if !new.isPlanned { try await resources.skipVolumeIDs() }
        }
        return new
    }

    /// Adopts a role that a volume server has stored, if it is newer than the one that these
    /// masters know.
    package func adopt(_ state: SiteState) async throws(StepError) {
        let old = try current().catalog.site
        guard state.isNewer(than: old.state) else { return }
        var new = state.pair == old.state.pair ? old : SiteRecord()
        new.state = state
        new.isPlanned = false
        if state.role.servesClients { try await jump(&new.state) }
        _ = try await commit(new, replacing: old)
    }

    /// Skips to a band of file keys that the partner cannot have used.
    private func jump(_ state: inout SiteState) async throws(StepError) {
        state.firstKey = state.keyAfterJump(from: resources.usedIDs.key)
        try await resources.raise(to: UsedIDs(key: state.firstKey))
    }

    private func requireNoVolumes(_ catalog: Catalog) throws(StepError) {
        var count = 0
        catalog.forEachRow { if $0.stage != .deleted { count += 1 } }
        guard count > 0 else { return }
        throw StepError(
            .refused, "it has \(Quantity.count(count, "volume")), and a new standby must have none")
    }

    private func run(_ request: JobRequest, for id: VolumeID) async throws(StepError) {
        let job: Job
        do {
            job = try await Executor(environment).perform(
                request, for: id, queueTimeout: .seconds(5))
        } catch {
            throw StepError(.failed, error.description)
        }
        if let kind = job.failure { throw StepError(kind, job.error) }
    }

    /// Replaces the record, and returns `false` if it is no longer `old`.
    private func commit(_ new: SiteRecord, replacing old: SiteRecord) async throws(StepError)
        -> Bool
    {
        guard try await environment.commit([.replaceSite(old, with: new)])[0].get() == .applied
        else { return false }
        if new.state != old.state {
            environment.log(
                .warning,
                "this site's role in the mirror is now \(new.state.role), in generation \(new.state.generation)"
            )
        }
        return true
    }
}
