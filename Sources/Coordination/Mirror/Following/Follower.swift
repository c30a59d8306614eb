import Model
import ReplicaControl
import Replication

/// Makes a standby equal to its source, and finds the time up to which the standby has every
/// change.
///
/// The follower works in rounds. Each round looks only at the watched volumes, which are those that
/// have changed or still differ. For each, it collects the result of the last task and starts the
/// next, such as a ``VolumePass``. A volume is settled, and no longer watched, once both sites are
/// equal.
struct Follower {
    /// What a round has learned from both leaders.
    struct Round {
        let startedAt: Duration
        let source: TimedOverview
        let standby: TimedOverview
    }

    /// How long a failure lasts before it is reported, and the longest pause before the next attempt.
    private static let patience = Duration.seconds(5)
    /// The longest pause between two comparisons of a volume with disputed or damaged files.
    private static let longestRecheck = Duration.seconds(3600)

    /// What the follower knows about a volume that is not settled.
    private struct Watch {
        /// The standby has the volume's changes from before this time.
        var syncedAt: Duration?
        /// A time at which all of the standby's files came from the source; see ``Verdict``.
        var trustedAt: Duration?
        /// The time up to which the last pass has copied.
        ///
        /// It becomes `syncedAt` once the standby's digests are those that the pass predicts.
        var reached: Duration?
        /// The replicas that the running task uses, and since when one of them has been missing.
        var task: (replicas: [OpenID], missingSince: Duration?)?
        /// The check that the running pass makes of the reported lag.
        var promise: LagPromise?
        /// Whether the standby lacks changes that the reported lag says it has.
        var lacksOldFiles = false
        /// When the last task started.
        var startedAt = Duration.zero
        /// The earliest time for the next task, after a failure.
        var retryAt: Duration?
        var problem: (kind: MirrorFindings.Problem.Kind, text: String, since: Duration)?
        /// Whether the last round found no replica on a site, and noted that as the problem.
        var isUnavailable = false
        /// When the replicas were last compared in full.
        var comparedAt: Duration?
        /// The pause before the next comparison, which doubles while files stay disputed or
        /// damaged.
        var recheck = Follower.patience
        /// When a round first saw that the source has deleted the volume.
        var deletedAt: Duration?
        /// The collection of a deleted volume, for the findings.
        var collection = ""
        /// The number of files in a volume that only the standby has.
        var orphans: UInt64 = 0
        /// The volume's entry for the ``CopyGate``, while the standby has yet to get its first
        /// complete copy.
        var arrival: CopyGate.Candidate?

        /// Returns whether the problem has lasted long enough to be reported.
        func isFailing(at time: Duration) -> Bool {
            problem.map { time - $0.since >= Follower.patience / 2 } ?? false
        }

        func candidate(at time: Duration) -> CopyGate.Candidate? {
            guard var candidate = arrival else { return nil }
            candidate.isFailing = isFailing(at: time)
            let mayRetry = retryAt.map { $0 <= time } ?? true
            candidate.isReady = !candidate.isFailing || mayRetry
            return candidate
        }

        /// Records that the standby has all of the volume's changes from before `time`.
        mutating func reach(_ time: Duration) {
            syncedAt = time
            trustedAt = time
            problem = nil
            lacksOldFiles = false
        }

        /// Records a problem, and keeps the time at which the volume's problems began.
        mutating func note(_ kind: MirrorFindings.Problem.Kind, _ text: String, at time: Duration) {
            problem = (kind, text, problem?.since ?? time)
        }
    }

    /// The standby's role when this follower was created; another role needs a new follower.
    let standbyState: SiteState
    private let source: SiteView, standby: SiteView
    private let throttle: Throttle
    /// How long the standby keeps a volume that the source has deleted.
    private let keepDeleted: Duration
    private let tasks: VolumeTasks
    private let gate: CopyGate
    private let ages: AgeCopier
    private let lease = Lease()
    private var meter = RateMeter()
    private var progress: [VolumeID: VolumeProgress] = [:]
    private var watched: [VolumeID: Watch] = [:]
    /// The start of the last round that saw the whole source; unwatched volumes are synced up to
    /// then.
    private var lastRound: Duration?
    /// The generation of the source's fence, and the start of the first round in which all its
    /// servers obeyed it.
    private var fence: (generation: UInt64, since: Duration)?

    /// The standby has every change from before this time; `nil` while that is unknown.
    private(set) var syncedAt: Duration?
    private(set) var findings = MirrorFindings()

    init(
        from source: SiteView, to standby: SiteView, in state: SiteState, _ throttle: Throttle,
        keepDeleted: Duration
    ) {
        self.source = source
        self.standby = standby
        standbyState = state
        self.throttle = throttle
        self.keepDeleted = keepDeleted
        tasks = VolumeTasks(throttle.environment)
        gate = CopyGate(standby.site, name: standby.site.name, throttle.environment)
        ages = AgeCopier(throttle.environment)
        for id in source.volumes.union(standby.volumes) { watched[id] = Watch() }
    }

    /// The generation of the source's fence, once the standby has every change of the fenced
    /// source; otherwise 0.
    var passedFence: UInt64 {
        guard let fence, let syncedAt, syncedAt >= fence.since, findings.damagedFiles == 0,
            watched.isEmpty
        else { return 0 }
        return fence.generation
    }

    var lacksOldFiles: Bool { watched.values.contains(where: \.lacksOldFiles) }

    private var standbyStatus: String { "see `weed status -master=\(standby.site.name.shellWord)`" }

    func stop() { tasks.cancelAll() }

    /// Runs one round over the changed and the watched volumes, and updates the findings.
    mutating func take(_ round: Round) {
        lease.renew(askedAt: round.startedAt)
        for id in source.takeChanged().union(standby.takeChanged()) where watched[id] == nil {
            watched[id] = Watch(syncedAt: lastRound, trustedAt: lastRound)
        }
        let gap = source.gap
        if gap == nil { lastRound = round.startedAt }
        if round.source.state.role != .fenced || gap != nil {
            fence = nil
        } else if fence?.generation != round.source.state.generation {
            fence = (round.source.state.generation, round.startedAt)
        }
        // The volume that has waited longest gets the first free task.
        let order = watched.map { (since: $0.value.startedAt, id: $0.key) }.sorted { $0 < $1 }
        let before = exchange(&watched, with: [:])
        for (_, id) in order {
            guard var watch = before[id] else { continue }
            if !collect(id, &watch, round) || !settle(id, &watch, round) { watched[id] = watch }
        }
        gate.update(watched.values.compactMap { $0.candidate(at: round.startedAt) })
        ages.advance()
        summarize(round, gap: gap)
    }

    /// Takes the result of the volume's task, if it has one; returns `false` while the task is
    /// still running.
    private mutating func collect(_ id: VolumeID, _ watch: inout Watch, _ round: Round) -> Bool {
        guard let task = watch.task else { return true }
        if watch.promise?.isBroken == true { watch.lacksOldFiles = true }
        let now = round.startedAt
        guard let result = tasks.takeResult(of: id, before: now) else {
            // The task is cancelled if one of its replicas stays away. A call to a server that has
            // vanished would otherwise last until its long timeout.
            let present = [source, standby].flatMap { view -> [OpenID] in
                guard case .open(_, let all) = view.holding(of: id, ignoringCopies: true) else {
                    return []
                }
                return all.map(\.entry.openID)
            }
            watch.task?.missingSince =
                task.replicas.allSatisfy(present.contains) ? nil : task.missingSince ?? now
            if let since = watch.task?.missingSince, now - since > Self.patience {
                tasks.cancel(id)
            }
            // A task that has run for a minute without failing has overcome the earlier problem.
            if now - watch.startedAt > Self.patience * 12 { watch.problem = nil }
            return false
        }
        watch.task = nil
        watch.promise = nil
        switch result {
        case .success(.changedCatalog): watch.problem = nil
        case .success(.counted(let files)):
            watch.orphans = files
            watch.comparedAt = now
            watch.problem = nil
        case .success(.followed(let new, let time)):
            progress[id] = new
            watch.reached = time
            watch.problem = nil
            watch.arrival = nil
        case .failure(let error):
            let isFull = error.kind == .refused
            let text =
                "volume \(id) is not copied to \(standby.site.name): \(error)"
                + (isFull
                    ? "; add disks or servers there, or change its rules: \(standbyStatus)" : "")
            watch.note(
                isFull ? .noRoom : error.kind == .unreachable ? .unreachable : .unavailable, text,
                at: now)
            let pause = min(Self.patience, (now - (watch.problem?.since ?? now)) / 2)
            // Each attempt on a full standby searches the whole backlog for deletes. The pause is
            // as long as the attempt took, up to a minute, so that the attempts do not occupy the
            // link.
            let share = isFull ? min(Self.patience * 12, now - watch.startedAt) : .zero
            watch.retryAt = now + max(pause, share)
        }
        return true
    }

    /// Starts the task that the volume needs, and returns whether it is settled.
    private mutating func settle(_ id: VolumeID, _ watch: inout Watch, _ round: Round) -> Bool {
        let now = round.startedAt
        let deletedAt = exchange(&watch.deletedAt, with: nil)
        let orphans = exchange(&watch.orphans, with: 0)
        let wasUnavailable = exchange(&watch.isUnavailable, with: false)
        // The problem is cleared here once the volume is no longer unavailable. A volume that was
        // forgotten meanwhile gets no task whose success would clear it.
        defer { if wasUnavailable, !watch.isUnavailable { watch.problem = nil } }
        // A volume that stays unavailable must not keep the others from their admission.
        if watch.isFailing(at: now), watch.arrival?.hasBegun == false { watch.arrival = nil }
        switch (source.holding(of: id), standby.holding(of: id)) {
        case (.unavailable(_, let reason), _):
            watch.note(.unavailable, "volume \(id) on \(source.site.name) \(reason)", at: now)
            watch.isUnavailable = true
            watch.orphans = orphans
        // The source has deleted the volume, and the standby follows after `keepDeleted`.
        case (.deleted(let row), .open(let own, _)) where row.matches(own),
            (.deleted(let row), .unavailable(let own?, _)) where row.matches(own):
            progress[id] = nil
            watch.deletedAt = deletedAt ?? now
            watch.syncedAt = now
            watch.lacksOldFiles = false
            watch.collection = row.collection
            watch.arrival = nil
            let bucket = KeptBucket(collection: row.collection, source: source, standby: standby)
            let isDue =
                round.source.state.role == .fenced || now - (deletedAt ?? now) >= keepDeleted
            // The volumes of a bucket also go to make way for a new one, and its names go last.
            let drops = bucket.map { (isDue || $0.isReplaced) && $0.mayDrop(row) } ?? isDue
            if drops {
                request(.deleteVolume(id), id, &watch, round)
            }
        case (_, .unavailable(_, let reason)):
            watch.note(.unavailable, "volume \(id) on \(standby.site.name) \(reason)", at: now)
            watch.isUnavailable = true
            watch.orphans = orphans
        case (.open(let row, let sources), .open(let own, let targets)) where row.matches(own):
            return follow(row, from: sources, to: targets, &watch, round)
        // Only the standby has this volume, so its files are disputed until they expire.
        case (_, .open(let own, let targets)):
            progress[id] = nil
            watch.lacksOldFiles = false
            watch.arrival = nil
            watch.orphans = own.ttl.isNone ? targets.map(\.digest.files).max() ?? 0 : orphans
            // Files with a TTL are counted again every minute, because they expire.
            let isRecountDue =
                !own.ttl.isNone && now >= (watch.comparedAt ?? now) + Self.patience * 12
            if watch.orphans == 0 || isRecountDue {
                dropIfEmpty(targets[0], &watch, round)
            }
        // Only the source has this volume, so the standby must create it.
        case (.open(let row, let sources), let own) where sources[0].digest.files > 0:
            // A volume with a TTL may just have expired there first; its comparison will tell.
            if progress[id] != nil, row.ttl.isNone { watch.lacksOldFiles = true }
            if case .deleted = own { watch.lacksOldFiles = true }
            progress[id] = nil
            watch.trustedAt = now
            let old = KeptBucket(collection: row.collection, source: source, standby: standby)
            if old?.isReplaced != true, mayCopy(id, &watch, round, hasBegun: false) {
                request(.createVolume(row), id, &watch, round)
            }
        default:
            progress[id] = nil
            return true
        }
        return false
    }

    /// Starts a pass for a volume that both sites have, if they differ; returns whether it is
    /// settled.
    private mutating func follow(
        _ row: CatalogEntry, from sources: [SiteReplica], to targets: [SiteReplica],
        _ watch: inout Watch, _ round: Round
    ) -> Bool {
        let id = row.volume
        let now = round.startedAt
        // A reconfiguration may still take back a copy that has reached only some members.
        guard targets.allSatisfy({ $0.entry.phase == .active || $0.entry.phase == .single }) else {
            watch.note(
                .unavailable,
                "volume \(id) on \(standby.site.name) takes no changes: \(standbyStatus)", at: now)
            return false
        }
        // Equal digests would prove nothing here, because they count files whose shards or objects
        // are gone.
        guard !standby.isUnreadable(id) else {
            watch.note(
                .unavailable,
                "volume \(id) on \(standby.site.name) cannot read its shards or objects: \(standbyStatus)",
                at: now)
            return false
        }
        var known = progress[id] ?? VolumeProgress()
        if let time = watch.reached.take(), known.predicts(targets), known.remainder.disputed == 0 {
            // A name that waits for its chunks can date a pass before an idle round.
            watch.reach(max(time, watch.syncedAt ?? time))
        }
        if targets.allSatisfy({ $0.digest.files == 0 }) { watch.trustedAt = now }
        let source = known.source(among: sources)
        let need = known.need(source, targets)
        let remainder = known.remainder
        progress[id] = known
        let isClean = remainder.disputed == 0 && remainder.damaged == 0
        if isClean || remainder.isOutdated { watch.recheck = Self.patience }
        if case .nothing = need {
            if remainder.disputed == 0 { watch.reach(now) } else { watch.problem = nil }
            watch.arrival = nil
            AgeCopy(from: source, of: round.source, to: targets, of: round.standby).map(ages.add)
            if isClean { return true }
        }
        let files = targets.map(\.digest.files).max() ?? 0
        // Only a comparison can show that a reported lag is false. So while the lag is known, the
        // volume does not wait for admission.
        let hasBegun = files > 0 || round.standby.overview.status.lag != nil
        let lacksHalf = files < source.digest.files - source.digest.files / 2
        if case .comparison = need, watch.arrival != nil || lacksHalf,
            !mayCopy(id, &watch, round, hasBegun: hasBegun)
        {
            return false
        }
        let names = CollectionKind(row.collection).bucketOfNames.map { bucket in
            NameCopier(
                ChunkLocator(
                    collection: bucket.dataCollection, source: self.source, standby: standby,
                    environment: throttle.environment), waiting: known.waiting)
        }
        func start(from cursor: SourceCursor?) -> Bool {
            watch.promise = LagPromise(round)
            let pass = VolumePass(
                FileCopier(
                    stream: RecordStream(source, throttle), target: targets[0],
                    generation: standbyState.generation),
                names: names, from: cursor, remainder: remainder,
                trustedAt: later(watch.trustedAt, round.standby.trustedAt(with: round.source)),
                lease: lease, promise: watch.promise)
            return self.start(
                id, &watch, round, using: [source, targets[0]], isHeavy: cursor == nil
            ) { () throws(StepError) in
                var pass = pass
                try await pass.run()
                return .followed(
                    VolumeProgress(after: pass, on: targets, startedAt: now),
                    upTo: pass.waiting.syncedAt(afterPassAt: now))
            }
        }
        // A volume with disputed or damaged files is compared again from time to time.
        var isDue = !isClean && watch.comparedAt.map { now >= $0 + watch.recheck } ?? true
        if case .comparison = need { isDue = true }
        if isDue, start(from: nil) {
            watch.comparedAt = now
            watch.recheck = min(Self.longestRecheck, watch.recheck * 2)
        } else if case .changes(let cursor) = need {
            _ = start(from: cursor)
        }
        return false
    }

    /// Enters a volume that the standby lacks as a candidate, and returns whether its copy may go
    /// on.
    private func mayCopy(_ id: VolumeID, _ watch: inout Watch, _ round: Round, hasBegun: Bool)
        -> Bool
    {
        watch.arrival = ArrivingVolume(id, on: source, round.source.overview).map {
            .init(volume: $0, hasBegun: hasBegun)
        }
        return watch.arrival == nil || hasBegun || gate.isAdmitted(id)
    }

    /// Deletes a volume that the source does not have, unless it has files that have not expired.
    private func dropIfEmpty(_ target: SiteReplica, _ watch: inout Watch, _ round: Round) {
        // An expired volume leaves no row on the source. Its files are therefore judged by the
        // source's clock, by which it has expired.
        let second =
            round.source.overview.unixSeconds + UInt64(Verdict.tolerance.components.seconds)
        let id = target.entry.volume
        let environment = throttle.environment
        let state = standbyState
        _ = start(id, &watch, round, using: [target], isHeavy: true) { () throws(StepError) in
            var files: UInt64 = 0
            try await target.forEachDifference(from: nil) { rows throws(StepError) in
                let states = try await KeyStates(rows.map(\.key), on: target, environment)
                files += UInt64(
                    rows.compactMap { states[$0.key] }.count {
                        !$0.isDeleted && !$0.hasExpired(at: second)
                    })
            }
            if files == 0 {
                try await target.site.change(SiteRequest(.deleteVolume(id), expecting: state))
            }
            return .counted(files)
        }
    }

    /// Starts a task that asks the standby's leader to create or delete a volume.
    private func request(
        _ change: SiteRequest.Change, _ id: VolumeID, _ watch: inout Watch, _ round: Round
    ) {
        let site = standby.site
        let request = SiteRequest(change, expecting: standbyState)
        _ = start(id, &watch, round, using: [], isHeavy: true) { () throws(StepError) in
            try await site.change(request)
            return .changedCatalog
        }
    }

    /// Starts a task for a volume; returns `false` if it must wait for its retry time or a free
    /// task.
    private func start(
        _ id: VolumeID, _ watch: inout Watch, _ round: Round, using replicas: [SiteReplica],
        isHeavy: Bool,
        _ work: @escaping @Sendable () async throws(StepError) -> VolumeTasks.Outcome
    ) -> Bool {
        guard watch.retryAt.map({ $0 <= round.startedAt }) ?? true,
            tasks.start(id, isHeavy: isHeavy, work)
        else { return false }
        watch.task = (replicas.map(\.entry.openID), nil)
        watch.startedAt = round.startedAt
        return true
    }

    /// Computes the findings and the time of the last sync from the watched volumes.
    ///
    /// `gap` says why the round may not have seen the whole source.
    private mutating func summarize(_ round: Round, gap: String?) {
        var found = MirrorFindings()
        var synced = lastRound
        found.bytesPerSecond = meter.rate(with: throttle.transferred, at: round.startedAt)
        if let gap { found.problems.append(.init(.unavailable, "\(source.site.name): \(gap)")) }
        found.problems += gate.problems
        found.problems += (source.serverFailures + standby.serverFailures).prefix(
            MirrorFindings.problemLimit / 2
        ).map {
            .init(
                .unreachable,
                "\($0); the mirror process must reach the gRPC port of every volume server")
        }
        for id in watched.keys.sorted() {
            guard let watch = watched[id] else { continue }
            func list(in volumes: inout [VolumeID], if isDue: Bool) {
                if isDue, volumes.count < MirrorFindings.volumeLimit { volumes.append(id) }
            }
            synced = synced.flatMap { all in watch.syncedAt.map { min(all, $0) } }
            let remainder = progress[id]?.remainder ?? Remainder()
            if watch.syncedAt != round.startedAt {
                let total = source.liveBytes(of: id)
                found.pendingCount += 1
                found.pendingBytes += total - min(total, standby.liveBytes(of: id))
            }
            if watch.deletedAt != nil {
                found.deletedCount += 1
                if !found.deletedCollections.contains(watch.collection),
                    found.deletedCollections.count < MirrorFindings.problemLimit
                {
                    found.deletedCollections.append(watch.collection)
                }
            }
            found.disputedFiles += remainder.disputed + watch.orphans
            found.damagedFiles += remainder.damaged
            list(in: &found.pendingVolumes, if: watch.syncedAt != round.startedAt)
            list(in: &found.deletedVolumes, if: watch.deletedAt != nil)
            list(in: &found.disputedVolumes, if: remainder.disputed + watch.orphans > 0)
            list(in: &found.damagedVolumes, if: remainder.damaged > 0)
            if let problem = watch.problem, watch.isFailing(at: round.startedAt),
                found.problems.count < MirrorFindings.problemLimit
            {
                found.problems.append(.init(problem.kind, problem.text))
            }
        }
        findings = found
        syncedAt = synced
    }
}
