import Bytes
package import Model
package import ReplicaControl
import Locks

/// Replaces the volumes and files that a site has lost with those of the other site.
///
/// A volume is forgotten only once the other site's state of it is known. An interrupted run can be
/// repeated with the same volumes.
package struct Refill {
    /// What a run would do, as both sites are now.
    package struct Plan: Sendable {
        package var status = MirrorStatus()
        /// The volumes that the site still waits for, and has to forget.
        package var lost: [VolumeID] = []
        /// The volumes of which the other site has files that the site lacks or cannot read.
        package var available: [VolumeID] = []
        /// How many files of each volume are left out, because a client may have deleted them.
        package var uncertain: [VolumeID: Int] = [:]
        /// The volumes that stay as they are, because the other site cannot replace them.
        package var failures: [(volume: VolumeID, reason: String)] = []

        /// The buckets with a lost or refilled volume, whose names may then lack their data.
        package var buckets: Set<BucketName> = []

        package var isPrimary: Bool { status.state.role == .primary }
    }

    /// An output that only collects the volumes to which a dry run would copy files.
    private final class Survey: ResolutionOutput {
        let volumes = Mutex<Set<VolumeID>>([])
        let uncertain = Mutex<[VolumeID: Set<NeedleKey>]>([:])

        func save(_: PeerReadReply.Piece, at _: UInt64, of _: VolumeID, isFromPrimary _: Bool) {}
        func save(_: ByteBuffer, at _: UInt64, of _: ResolvedObject, isFromPrimary _: Bool) {}
        func sync() {}

        func note(_ resolution: Resolution, of object: ResolvedObject) {
            note(resolution, of: object.id)
        }

        func note(_ resolution: Resolution, of file: FileID) {
            if resolution == .copied { volumes.withLock { _ = $0.insert(file.volume) } }
            guard resolution == .uncertain else { return }
            uncertain.withLock { _ = $0[file.volume, default: []].insert(file.key) }
        }
    }

    private let own: SiteView
    private let other: SiteView
    private let environment: any MirrorEnvironment

    package init(
        _ site: any SiteAccess, from peer: any SiteAccess, _ environment: any MirrorEnvironment
    ) {
        own = SiteView(site, environment)
        other = SiteView(peer, environment)
        self.environment = environment
    }

    /// Plans the refill of the `named` volumes, or of all if none is named.
    package func plan(for named: [VolumeID]) async throws(StepError) -> Plan {
        let sites = try await environment.retrying(for: SiteRoles.patience) {
            () throws(StepError) in try await refresh()
        }
        try Resolver.requireAssigned(named, by: sites)
        var plan = Plan(status: sites[0].status)
        // A primary that has also lost its masters knows no lag, so the standby's figure counts.
        if plan.status.state.role == .primary { plan.status.lag = sites[1].status.lag }
        let all = own.volumes.union(other.volumes).sorted()
        var present: [VolumeID] = []
        for id in named.isEmpty ? all : named {
            switch own.holding(of: id, ignoringCopies: true) {
            case .deleted: break
            case .unavailable:
                if !named.isEmpty || own.entries(of: id).isEmpty {
                    add(id, isLost: true, to: &plan)
                }
            case .missing: if plan.isPrimary { add(id, isLost: false, to: &plan) }
            case .open where own.isUnreadable(id):
                plan.failures.append(
                    (
                        id,
                        "its shards or objects cannot be read: first follow "
                            + "`weed status -master=\(own.site.name.shellWord)`"
                    ))
            case .open: if plan.isPrimary { present.append(id) }
            }
        }
        // An interrupted run leaves a volume that is present but lacks files, so those are compared
        // too.
        if !present.isEmpty {
            let survey = Survey()
            plan.failures += try await resolve(present, isDryRun: true, survey)
            plan.available = (plan.available + survey.volumes.withLock { $0 }).sorted()
            plan.uncertain = survey.uncertain.withLock { $0.mapValues(\.count) }
            plan.dropFailed()
        }
        let ids = Set(plan.available + plan.lost).sorted()
        plan.buckets = Set(
            ids.compactMap { own.row(of: $0) ?? other.row(of: $0) }.compactMap {
                CollectionKind($0.collection).bucket
            })
        if let warning = await CopyPlan(ids, from: other, sites[1], to: own, sites[0]).warning {
            environment.log(warning, isWarning: true)
        }
        return plan
    }

    /// Brings both views up to date, and returns the overviews of the site and of its partner.
    private func refresh() async throws(StepError) -> [SiteOverview] {
        let sites = [try await own.describe().overview, try await other.describe().overview]
        if case .unrelated(let reason) = Pairing(sites, names: [own.site.name, other.site.name]) {
            throw StepError(.refused, reason)
        }
        for view in [own, other] {
            await view.pollServers()
            if let gap = view.gap { throw StepError(.failed, "\(view.site.name): \(gap)") }
        }
        return sites
    }

    /// Enters a volume that the site lacks into the plan, according to what the other site has of
    /// it.
    private func add(_ id: VolumeID, isLost: Bool, to plan: inout Plan) {
        switch other.holding(of: id, ignoringCopies: true) {
        case .unavailable(_, let reason):
            return plan.failures.append((id, "on \(other.site.name), it \(reason)"))
        case .open where other.isUnreadable(id):
            return plan.failures.append(
                (id, "\(other.site.name) cannot read its shards or objects"))
        case .open(_, let replicas) where replicas[0].digest.files > 0: plan.available.append(id)
        case .open, .missing, .deleted:
            guard isLost, plan.isPrimary, plan.status.lag == nil else { break }
            return plan.failures.append(
                (
                    id,
                    "the copy to \(other.site.name) is unfinished, and has none of its files: "
                        + "restore it from a backup"
                ))
        }
        if isLost { plan.lost.append(id) }
    }

    /// Carries out a plan, and returns it without the volumes that have failed.
    ///
    /// The lost volumes are forgotten, and a primary gets their files back. A standby gets them
    /// from the mirror process.
    package func run(_ plan: Plan, output: any ResolutionOutput) async throws(StepError) -> Plan {
        var result = plan
        for id in plan.lost {
            do {
                try await forget(id, in: plan.status.state)
            } catch {
                guard error.kind != .cancelled, error.kind != .unreachable else { throw error }
                result.failures.append((id, error.description))
            }
        }
        result.dropFailed()
        guard plan.isPrimary, !result.available.isEmpty else { return result }
        result.failures += try await resolve(result.available, isDryRun: false, output)
        result.dropFailed()
        return result
    }

    /// Gives the primary what it lacks of these volumes, and returns those that fail.
    private func resolve(_ ids: [VolumeID], isDryRun: Bool, _ output: any ResolutionOutput)
        async throws(StepError) -> [(volume: VolumeID, reason: String)]
    {
        var options = Resolver.Options(.keepUploads)
        options.volumes = ids
        options.isDryRun = isDryRun
        options.warnsOfRoom = false
        options.sparesVacuumed = true
        var resolver = Resolver(other.site, primary: own.site, options, output: output, environment)
        return try await resolver.run().failures
    }

    /// Removes a lost volume from the site's catalog.
    private func forget(_ id: VolumeID, in state: SiteState) async throws(StepError) {
        var isRepeated = false
        try await environment.retrying(for: SiteRoles.patience) { () throws(StepError) in
            // An attempt whose response was lost may have taken effect.
            if exchange(&isRepeated, with: true) {
                _ = try await own.describe()
                if case .missing = own.holding(of: id) { return }
            }
            try await own.site.change(SiteRequest(.forgetVolume(id), expecting: state))
        }
    }
}

extension Refill.Plan {
    fileprivate mutating func dropFailed() {
        let failed = Set(failures.map(\.volume))
        lost.removeAll(where: failed.contains)
        available.removeAll(where: failed.contains)
    }
}
