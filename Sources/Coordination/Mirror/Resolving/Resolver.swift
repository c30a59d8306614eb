package import Model
package import ReplicaControl
import Replication

/// Resolves the changes that only a standby or an old primary has, so that it can follow the
/// primary again.
///
/// "The site" is that standby or fenced old primary. ``VolumeResolver`` decides for each file.
package struct Resolver {
    /// What becomes of the changes that only the site has.
    package enum Choice: Sendable {
        /// The site's uploads go to the primary, where no file is deleted and no deleted volume
        /// returns.
        case keepUploads
        /// The site's deletes go to the primary too, and so do a standby's copies of the deleted
        /// volumes that are named.
        case keep
        /// The site's changes are given up.
        case discard
    }

    package struct Options: Sendable {
        package var choice: Choice
        /// The volumes to resolve; all, if there are none.
        package var volumes: [VolumeID] = []
        package var isDryRun = false
        /// Whether to warn beforehand if the volumes that the primary lacks may not fit there.
        var warnsOfRoom = true
        /// Whether a standby's file stays disputed if a vacuum may have dropped the primary's delete of it.
        var sparesVacuumed = false

        package init(_ choice: Choice) { self.choice = choice }

        /// Whether the site's own files go to the primary or are saved, instead of being discarded.
        var keeps: Bool { choice != .discard }
    }

    package struct Summary: Sendable {
        /// The volumes that were not resolved, or whose discarded files could not be listed.
        package var failures: [(volume: VolumeID, reason: String)] = []
        /// The volumes that the site gives up, because the primary does not have them.
        package var dropped: [VolumeID] = []
        /// The named volumes that the site does not have, such as empty ones, which are never copied.
        package var absent: [VolumeID] = []
        /// The volumes that the primary has deleted, and is given again.
        package var undeleted: [VolumeID] = []
        /// The buckets among them.
        package var undeletedBuckets: Set<BucketName> = []
        /// The volumes that the primary has deleted, by bucket, which return only if they are named.
        package var unnamed: [BucketName?: Set<VolumeID>] = [:]
        /// The volumes that the site has deleted, and whose files the primary still has.
        package var returning: [VolumeID] = []
        /// The buckets whose volumes have differed.
        package var buckets: Set<BucketName> = []
        /// When the primary was promoted, in Unix milliseconds by its own clock, if the site was fenced.
        package var promotedAt: UInt64?
        package var wasFenced = false
        package var staysFenced = false
    }

    /// The site at index 0, and the primary at index 1.
    private let views: [SiteView]
    private let options: Options
    private let output: any ResolutionOutput
    private let environment: any MirrorEnvironment
    private let throttle: Throttle
    /// The latest overviews, in the order of `views`.
    private var sites: [TimedOverview] = []
    /// The volumes that this run has created on the primary.
    private var created: Set<VolumeID> = []
    private var summary = Summary()
    /// The primary's ``SiteNote/largestKey`` from before this run.
    private var keyAtPromotion: NeedleKey?

    package init(
        _ site: any SiteAccess, primary: any SiteAccess, _ options: Options,
        output: any ResolutionOutput, _ environment: any MirrorEnvironment
    ) {
        views = [SiteView(site, environment), SiteView(primary, environment)]
        self.options = options
        self.output = output
        self.environment = environment
        throttle = Throttle(bytesPerSecond: 0, environment)
    }

    private var isFenced: Bool { sites[0].state.role != .standby }

    package mutating func run() async throws(StepError) -> Summary {
        for view in views { _ = try await view.site.describe() }
        try await environment.retrying(for: SiteRoles.patience) { () throws(StepError) in
            try await refresh()
        }
        let known = views[0].volumes
        summary.absent = options.volumes.filter { !known.contains($0) }
        try Self.requireAssigned(summary.absent, by: sites.map(\.overview))
        guard !isFenced || options.keeps || options.volumes.isEmpty else {
            throw StepError(
                .refused,
                "a fenced site discards all or nothing: keep the volumes that you want first, and then name none"
            )
        }
        summary.wasFenced = isFenced
        if isFenced, let age = sites[1].overview.promotionAge {
            let now = sites[1].overview.unixSeconds
            summary.promotedAt = (now - min(now, UInt64(age.components.seconds) + 1)) * 1000
        }
        try await takeKeyAtPromotion()
        let ids = options.volumes.isEmpty ? known.sorted() : options.volumes
        var plan = await CopyPlan(
            ids.filter(mayCopyWhole), from: views[0], sites[0].overview, to: views[1],
            sites[1].overview)
        if options.warnsOfRoom, let warning = plan.warning {
            environment.log(warning, isWarning: true)
        }
        var pacer = ArrivalPacer(
            views[1].site, copier: environment.random(),
            sleep: { [environment] pause throws(StepError) in
                try await environment.sleep(for: pause)
            },
            notice: { [environment] in environment.log($0, isWarning: false) })
        // Names go last, so that the primary gets no object before its chunks.
        let names = Set(
            ids.filter { CollectionKind(views[0].row(of: $0)?.collection ?? "").holdsNames })
        for id in plan.ordered(ids.filter { !names.contains($0) }) + names.sorted() {
            do {
                let isDropped: Bool
                if !options.isDryRun, let (volume, remaining) = plan.begin(id) {
                    try await pacer.awaitAdmission(of: volume, remainingBytes: remaining)
                    isDropped = try await pacer.holding(volume) { () throws(StepError) in
                        let isDropped = try await resolvePatiently(id)
                        await copyAge(of: id)
                        return isDropped
                    }
                } else {
                    isDropped = try await resolvePatiently(id)
                }
                if isDropped { summary.dropped.append(id) }
            } catch {
                guard error.kind != .cancelled, error.kind != .unreachable else { throw error }
                summary.failures.append((id, error.description))
            }
        }
        // A fenced site stays fenced until all its volumes have been kept, so that it loses none of
        // its changes.
        summary.staysFenced =
            isFenced && options.keeps && !(options.volumes.isEmpty && summary.failures.isEmpty)
        if !options.isDryRun, !summary.staysFenced { try await finish(dropping: summary.dropped) }
        return summary
    }

    /// Throws for ids that no site has assigned, which an operator must have mistyped.
    static func requireAssigned(_ ids: [VolumeID], by sites: [SiteOverview]) throws(StepError) {
        let unknown = ids.filter { id in sites.allSatisfy { id > $0.ids.volume } }
        guard unknown.isEmpty else {
            throw StepError(.refused, "neither site has had volume \(unknown.listed(20))")
        }
    }

    /// Reads the primary's largest key at its promotion, and withdraws it for later runs.
    ///
    /// This run gives the primary larger keys, so a later one must not rely on it.
    private mutating func takeKeyAtPromotion() async throws(StepError) {
        keyAtPromotion = sites[1].overview.keyAtPromotion
        guard isFenced, options.keeps, !options.isDryRun, keyAtPromotion != nil else { return }
        let primary = views[1].site
        let request = SiteRequest(largestKey: .max, of: sites[1].state)
        try await environment.retrying(for: SiteRoles.patience) { () throws(StepError) in
            try await primary.change(request)
            guard try await primary.describe().keyAtPromotion == .max else {
                throw StepError(.failed, "\(primary.name) could not note that files are coming")
            }
        }
    }

    /// Lists the files that the primary has had since before its promotion, in a volume that the
    /// site has deleted.
    ///
    /// The volume itself must stay, because the primary's clients have gone on using it.
    private func listDeletes(in replica: SiteReplica, _ row: CatalogEntry) async throws(StepError) {
        let promotedAt = history.primarySince
        let bucket = try await bucket(of: row, replica)
        if let bucket, bucket.holdsChunks { return }
        try await replica.forEachDifference(from: nil) { rows throws(StepError) in
            let states = try await KeyStates(rows.map(\.key), on: replica, environment)
            let objects = try await bucket?.objects(rows.map(\.key), on: replica)
            for file in rows.compactMap({ states.file($0.key) }) {
                guard let cookie = file.cookie, let time = states.time(of: file), let promotedAt,
                    time < promotedAt
                else { continue }
                if let bucket, let record = objects?[file.key] {
                    output.note(
                        .unapplied, of: ResolvedObject(record, in: row.volume, of: bucket.name))
                } else if bucket == nil {
                    output.note(
                        .unapplied, of: FileID(volume: row.volume, key: file.key, cookie: cookie))
                }
            }
            if !options.isDryRun { try output.sync() }
        }
    }

    private func bucket(of row: CatalogEntry, _ replica: SiteReplica) async throws(StepError)
        -> BucketResolver?
    {
        try await BucketResolver(
            row, replica, site: views[0], primary: views[1], isFenced: isFenced, throttle)
    }

    /// Returns whether the primary would get all the files of a volume that it lacks.
    private func mayCopyWhole(_ id: VolumeID) -> Bool {
        switch views[1].holding(of: id, ignoringCopies: true) {
        case .missing, .open: options.keeps
        case .deleted: options.choice == .keep && !isFenced && !options.volumes.isEmpty
        case .unavailable: false
        }
    }

    /// Resolves a volume with retries, and returns whether the site has to drop it.
    private mutating func resolvePatiently(_ id: VolumeID) async throws(StepError) -> Bool {
        var isStale = environment.now - sites[0].askedAt > .seconds(2)
        // Retries end after two volumes have failed, so that a dead server does not cost the whole
        // wait for each.
        return try await environment.retrying(
            for: summary.failures.count < 2 ? SiteRoles.patience : .zero
        ) { () throws(StepError) in
            if exchange(&isStale, with: true) { try await refresh() }
            return try await resolve(id)
        }
    }

    /// Gives the primary's new copy the age of the site's volume, unless a client has changed it.
    private mutating func copyAge(of id: VolumeID) async {
        do {
            try await environment.retrying(for: SiteRoles.patience) { () throws(StepError) in
                try await refresh()
                guard case .open(_, let own) = views[0].holding(of: id, ignoringCopies: true),
                    case .open(_, let copies) = views[1].holding(of: id, ignoringCopies: true)
                else { return }
                let targets = copies.filter { $0.digest == own[0].digest }
                try await AgeCopy(from: own[0], of: sites[0], to: targets, of: sites[1])?.run()
            }
        } catch {
            environment.log("the age of volume \(id) starts again: \(error)", isWarning: true)
        }
    }

    /// Reads both sites again, and throws if their roles have changed since the first time.
    private mutating func refresh() async throws(StepError) {
        let results = await views.inParallel { view throws(StepError) in try await view.describe() }
        let new = [try results[0].get(), try results[1].get()]
        let names = views.map(\.site.name)
        guard sites.isEmpty || sites.map(\.state) == new.map(\.state) else {
            throw StepError(
                .cancelled, "the roles have changed meanwhile: see `weed mirror status`")
        }
        let pairing = Pairing(new.map(\.overview), names: names)
        if case .unrelated(let reason) = pairing { throw StepError(.refused, reason) }
        guard new[1].state.role == .primary, new[1].state.generation >= new[0].state.generation
        else {
            throw StepError(
                .refused,
                "\(names[1]) is not the current primary: "
                    + (new[0].state.role == .primary
                        ? "swap -master and -peer"
                        : "see `weed mirror status -master=\(names[1].shellWord)`"))
        }
        if case .step(0, let change) = pairing, !options.isDryRun {
            try await views[0].site.change(SiteRequest(change, expecting: new[0].state))
            throw StepError(.stale, "\(names[0]) is changing its role")
        }
        _ = await views.inParallel { await $0.pollServers() }
        for view in views {
            if let gap = view.gap { throw StepError(.failed, "\(view.site.name): \(gap)") }
        }
        sites = new
    }

    private var history: VolumeResolver.History {
        let own = sites[0]
        let primary = sites[1]
        let synced = own.syncedAt(with: primary)
        return VolumeResolver.History(
            trustedAt: own.trustedAt(with: primary),
            ownSince: later(
                synced.map { $0 - Verdict.tolerance }, own.time(ofAge: own.overview.promotionAge)),
            primarySince: later(synced, primary.time(ofAge: primary.overview.promotionAge)),
            copiedUpTo: primary.time(ofAge: primary.overview.status.lag),
            keyAtPromotion: keyAtPromotion)
    }

    /// Resolves a volume, and returns whether the site has to drop it.
    private mutating func resolve(_ id: VolumeID) async throws(StepError) -> Bool {
        let mine = views[0].holding(of: id, ignoringCopies: !isFenced)
        if case .unavailable(_, let reason) = mine {
            throw StepError(.failed, "on \(views[0].site.name), it \(reason)")
        }
        let theirs = views[1].holding(of: id, ignoringCopies: true)
        if isFenced, case .deleted(let row) = mine, case .open(let other, let all) = theirs,
            other.matches(row), all[0].digest.files > 0
        {
            if options.keeps { try await listDeletes(in: all[0], other) }
            summary.returning.append(id)
        }
        guard case .open(let row, let replicas) = mine else { return false }
        if case .open(let other, let all) = theirs, other.matches(row),
            all[0].entry.damagedFiles == 0,
            all.allSatisfy({ $0.digest == replicas[0].digest })
        {
            return false
        }
        let bucket = options.keeps ? try await bucket(of: row, replicas[0]) : nil
        if let bucket { summary.buckets.insert(bucket.name) }
        let isForeign = try await bucket?.isShared(given: created) == false
        var primary = SiteReplica?.none
        var canCopy = true
        var isWhole = true
        switch theirs {
        case .unavailable(_, let reason):
            throw StepError(.failed, "on \(views[1].site.name), it \(reason)")
        // The bucket's objects are saved with their bytes, so its chunks need not be.
        case _ where isFenced && isForeign && bucket?.holdsChunks == true:
            return views[1].row(of: id)?.matches(row) != true
        case .open(let other, let all) where other.matches(row) && !(isFenced && isForeign):
            primary = all[0]
            isWhole = created.contains(id)
        case .open: canCopy = false
        case .deleted(let other) where isFenced && other.matches(row):
            canCopy = false
            isWhole = false
        case .deleted(let other) where options.choice == .keepUploads && other.matches(row):
            return false
        // The command of the way back must not revive anything if it is run a second time.
        case .deleted(let other)
        where options.keeps && options.volumes.isEmpty && other.matches(row):
            summary.unnamed[bucket?.name, default: []].insert(id)
            return false
        case .missing where isForeign, .deleted where isForeign: canCopy = false
        case .missing, .deleted:
            guard replicas[0].digest.files > 0 else { return false }
            if case .deleted = theirs, options.keeps, summary.undeleted.last != id {
                summary.undeleted.append(id)
                if let bucket { summary.undeletedBuckets.insert(bucket.name) }
            }
            guard options.keeps, !options.isDryRun else { break }
            created.insert(id)
            try await views[1].site.change(
                SiteRequest(.createVolume(row), expecting: sites[1].state))
            throw StepError(.stale, "it was only created on the primary: run the command again")
        }
        try await VolumeResolver(
            own: replicas[0], primary: primary, canCopy: canCopy, isWhole: isWhole, bucket: bucket,
            history: history, isFenced: isFenced,
            generation: sites[1].state.generation, options: options, output: output,
            throttle: throttle
        ).run()
        return primary == nil && isWhole && !(options.keeps && canCopy)
    }

    /// Makes a fenced site the standby, and deletes the volumes that it gives up.
    private func finish(dropping volumes: [VolumeID]) async throws(StepError) {
        var state = sites[0].state
        if isFenced {
            try await views[0].site.change(SiteRequest(.follow(isResolved: true), expecting: state))
            state.role = .standby
        }
        for id in volumes {
            try await views[0].site.change(SiteRequest(.deleteVolume(id), expecting: state))
        }
    }
}
