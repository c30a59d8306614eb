package import Allocation
import Model
package import ReplicaControl
import Locks

/// What one leader has heard from mirror processes, from which it computes the lag.
///
/// A process reports the time of the last sync on this leader's own clock, and only a time that has
/// already passed counts. So a dead process, a cut link or a delayed report can raise the lag, but
/// never lower it. One process at a time holds the lease, which is the right to copy.
package final class SiteMemory: Sendable {
    /// A moment on both of the leader's clocks.
    package struct Now: Sendable {
        let monotonic: Duration
        let wallMicros: UInt64

        package init(_ conditions: Conditions, wallNanoseconds: UInt64) {
            monotonic = conditions.now
            wallMicros = wallNanoseconds / 1000
        }

        /// Returns the age of a stored time, or `nil` if it is unset, or in the future because a
        /// clock is wrong.
        func age(of stored: UInt64) -> Duration? {
            stored > 0 && stored <= wallMicros ? .microseconds(wallMicros - stored) : nil
        }
    }

    /// How long all processes may be silent before status reports that none runs.
    private static let silence = Duration.seconds(20)

    /// The reports for one mirror; all times are on the leader's monotonic clock.
    private struct Heard {
        var pair: UInt64 = 0
        var report: MirrorReport?
        var reportedAt = Duration.zero
        /// Whether this site was the standby when it got the report.
        var wasStandby = false
        var leaseEnd = Duration.zero
        /// The standby has every change from before this time; `nil` while the lag is unknown.
        var syncedAt: Duration?
        /// Whether `syncedAt` comes from an earlier leader, whose clock may differ.
        var isInherited = true
        /// When the site last gave up a volume, which voids all earlier syncs.
        var lostAt: Duration?

        /// Returns whether a sync at `time` is neither older than the known one, nor voided by a loss.
        func isAdvanced(by time: Duration) -> Bool {
            if let lostAt, lostAt > time { return false }
            guard !isInherited, let syncedAt else { return true }
            return syncedAt <= time
        }
    }

    /// What a profile is made from; the cached profile is valid while this stays the same.
    private struct ProfileSources: Equatable {
        let masters: [PeerAddress]
        let replication: ReplicaPlacement
        let rules: RuleTable
    }

    /// The random id of this leader's term, which tells its monotonic clock from those of others.
    let term: UInt64
    package let standing: SiteStanding
    private let heard = Mutex(Heard())
    /// The volumes that are being deleted because the primary has deleted them, which is no loss.
    private let dropping = Mutex<Set<VolumeID>>([])
    private let lastProfile = Mutex<(sources: ProfileSources, profile: SiteProfile)?>(nil)
    private let lastNote = Mutex((bytes: [UInt8](), note: SiteNote()))
    /// The catalog as of the last question, and the log of its changed rows.
    private let rows: Mutex<(catalog: Catalog, log: ChangeLog)>

    /// Creates the memory of a term with a random id, which `followsOutage` unless it is a mere election.
    package init(term: UInt64, followsOutage: Bool = false) {
        standing = SiteStanding(followsOutage: followsOutage)
        self.term = term
        rows = Mutex((Catalog(), ChangeLog(id: term)))
    }

    /// Gives `body` the reports for the record's mirror, which start from the stored time of the
    /// last sync.
    private func withHeard<R: Sendable>(
        _ record: SiteRecord, _ now: Now, _ body: (inout Heard) -> R
    ) -> R {
        heard.withLock { heard in
            if heard.pair != record.state.pair {
                // The stored sync lies before this term, which begins at zero, whatever the wall
                // clocks say.
                heard = Heard(
                    pair: record.state.pair,
                    syncedAt: now.age(of: record.syncedAt).map { min(.zero, now.monotonic - $0) })
            }
            return body(&heard)
        }
    }

    /// Accepts a report unless another process holds the lease, and returns whether its sender now
    /// holds it.
    func take(_ report: MirrorReport, _ record: SiteRecord, _ now: Now) -> Bool {
        withHeard(record, now) { heard in
            guard heard.report?.process == report.process || heard.leaseEnd <= now.monotonic else {
                return false
            }
            heard.report = report
            heard.reportedAt = now.monotonic
            heard.wasStandby = record.state.role == .standby
            guard report.pair == record.state.pair else {
                heard.report?.fence = 0
                return false
            }
            heard.leaseEnd = now.monotonic + MirrorReport.lease
            if report.lacksOldFiles {
                heard.syncedAt = nil
                heard.isInherited = false
            } else if let synced = report.syncedAt, synced.term == term,
                synced.time <= now.monotonic, heard.isAdvanced(by: synced.time)
            {
                heard.syncedAt = synced.time
                heard.isInherited = false
            }
            return true
        }
    }

    func setDropping(_ id: VolumeID, _ isDropping: Bool) {
        dropping.withLock { if isDropping { $0.insert(id) } else { $0.remove(id) } }
    }

    func isDropping(_ id: VolumeID) -> Bool { dropping.withLock { $0.contains(id) } }

    /// Makes the lag unknown until a process reports a sync from after `now`.
    func noteLoss(_ record: SiteRecord, at now: Duration) {
        heard.withLock {
            $0.pair = record.state.pair
            $0.syncedAt = nil
            $0.isInherited = false
            $0.lostAt = now
        }
    }

    /// Returns the last report of the process that holds the lease.
    func currentReport(_ record: SiteRecord, _ now: Now) -> MirrorReport? {
        withHeard(record, now) { $0.leaseEnd > now.monotonic ? $0.report : nil }
    }

    /// Returns the record with the latest time of a sync.
    func updating(_ record: SiteRecord, _ now: Now) -> SiteRecord {
        let heard = withHeard(record, now) { $0 }
        guard !heard.isInherited else { return record }
        var record = record
        let lag =
            heard.syncedAt.map { UInt64(max(0, (now.monotonic - $0) / .microseconds(1))) } ?? .max
        record.syncedAt = now.wallMicros - min(now.wallMicros, lag)
        return record
    }

    /// Returns the state of the mirror that operators see.
    package func status(_ record: SiteRecord, _ note: SiteNote, _ now: Now) -> MirrorStatus {
        var status = MirrorStatus()
        status.state = record.state
        guard record.state.role != .none else { return status }
        let heard = withHeard(record, now) { $0 }
        status.lag = heard.syncedAt.map { max(.zero, now.monotonic - $0) }
        status.maxLagSeconds = record.maxLagSeconds
        // What a site has kept or lacked as the standby says nothing about the other site.
        if !heard.wasStandby || record.state.role == .standby {
            status.findings = heard.report?.findings ?? .init()
        }
        let note = note.valid(in: record.state)
        status.isPlanned = record.isPlanned
        status.isUnconfirmed = standing.isUnconfirmed(record.state, at: now.monotonic)
        status.partner = note.partner
        // A new leader or process cannot ask a primary that is gone. A takeover must still name the
        // deleted volumes and damaged files, so they come from the note.
        if heard.report?.syncedAt == nil, status.findings.beyondLag == MirrorFindings() {
            status.findings.beyondLag = note.findings
        }
        if now.monotonic - heard.reportedAt > SiteMemory.silence {
            status.findings.problems = [
                .init(
                    .noProcess,
                    "no mirror process reaches this site: check that it runs, and the link")
            ]
        }
        return status
    }

    /// Returns the site's profile, which is written and hashed again only after a change.
    func profile(masters: [PeerAddress], _ replication: ReplicaPlacement, _ rules: RuleTable)
        -> SiteProfile
    {
        let sources = ProfileSources(masters: masters, replication: replication, rules: rules)
        return lastProfile.withLock { last in
            if let last, last.sources == sources { return last.profile }
            let lines = rules.all.map { "\($0.name.text.shellWord) \($0.flags)" }
            let profile = SiteProfile(
                masters: masters, rules: ["-defaultReplication=\(replication)"] + lines)
            last = (sources, profile)
            return profile
        }
    }

    /// Returns the note in `state`, which is decoded again only after a change.
    package func note(in state: MasterState, decode: ([UInt8]) -> SiteNote) -> SiteNote {
        let bytes = state[.site]
        let last = lastNote.withLock { $0 }
        if last.bytes == bytes { return last.note }
        let note = decode(bytes)
        lastNote.withLock { $0 = (bytes, note) }
        return note
    }

    /// Returns the rows that have changed after `cursor`.
    ///
    /// The catalog is read under the lock, so that a concurrent call cannot log an older one
    /// afterwards.
    func rows(after cursor: ChangeCursor, in current: () throws(StepError) -> Catalog)
        throws(StepError) -> ChangePage<CatalogEntry>
    {
        try rows.withLock { rows throws(StepError) in
            let catalog = try current()
            for id in catalog.changedVolumes(since: rows.catalog) { rows.log.note(id) }
            rows.catalog = catalog
            return rows.log.page(after: cursor) { catalog[$0].flatMap(CatalogEntry.init) }
        }
    }
}

extension CatalogEntry {
    /// Summarizes a row, or returns `nil` for a volume whose creation was abandoned.
    fileprivate init?(_ row: VolumeRow) {
        guard !row.isAbandoned else { return nil }
        let condition: Condition =
            switch (row.stage, row.mode) {
            case (.deleted, _): .deleted
            case (.creating, _), (.converting, _): .unfinished
            case (_, .single): .single
            case (_, .epochs): .epochs
            case (_, .compatibility): .compatibility
            }
        self.init(
            volume: row.id, collection: row.collection, ttl: row.ttl, condition: condition,
            members: row.members)
        base = row.encodings.listed.last(where: \.isReady).map {
            $0.encoding.kind == .objects ? .objects : .shards
        }
    }
}
