package import Model
package import ReplicaControl

/// Replaces the volumes that a site has lost with those of the other site.
///
/// A volume is forgotten only once the other site's state of it is known. An interrupted run can be
/// repeated with the same volumes.
package struct Refill {
    /// What a run would do, as both sites are now.
    package struct Plan: Sendable {
        package var status = MirrorStatus()
        /// The volumes that the site still waits for, and has to forget.
        package var lost: [VolumeID] = []
        /// The volumes of which the other site has files.
        package var available: [VolumeID] = []
        /// The volumes that stay as they are, because the other site cannot replace them.
        package var failures: [(volume: VolumeID, reason: String)] = []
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

    /// Plans for the given volumes, or without any, for all that have no replica on the site.
    package func plan(for named: [VolumeID]) async throws(StepError) -> Plan {
        let sites = try await environment.retrying(for: SiteRoles.patience) {
            () throws(StepError) in try await refresh()
        }
        let largest = max(sites[0].ids.volume, sites[1].ids.volume)
        if case let unknown = named.filter({ $0 > largest }), !unknown.isEmpty {
            throw StepError(.refused, "neither site has had volume \(unknown.listed(20))")
        }
        var plan = Plan(status: sites[0].status)
        // The site that has lost its masters too knows no lag, so the other one's counts.
        if plan.status.state.role == .primary { plan.status.lag = sites[1].status.lag }
        let all = own.volumes.union(other.volumes).sorted()
        for id in named.isEmpty ? all.filter({ own.entries(of: $0).isEmpty }) : named {
            add(id, to: &plan)
        }
        let ids = Set(plan.available + plan.lost).sorted()
        if let warning = await CopyPlan(ids, from: other, sites[1], to: own, sites[0]).warning {
            environment.log(warning, isWarning: true)
        }
        return plan
    }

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

    private func add(_ id: VolumeID, to plan: inout Plan) {
        let isPrimary = plan.status.state.role == .primary
        var isLost = false
        switch own.holding(of: id, ignoringCopies: true) {
        case .deleted: return
        case .unavailable: isLost = true
        case .missing, .open: guard isPrimary else { return }
        }
        switch other.holding(of: id, ignoringCopies: true) {
        case .unavailable(_, let reason):
            return plan.failures.append((id, "on \(other.site.name), it \(reason)"))
        case .open where other.isUnreadable(id):
            return plan.failures.append(
                (id, "\(other.site.name) cannot read its shards or objects"))
        case .open(_, let replicas) where replicas[0].digest.files > 0: plan.available.append(id)
        case .open, .missing, .deleted:
            guard isLost, isPrimary, plan.status.lag == nil else { break }
            return plan.failures.append(
                (
                    id,
                    "the copy to \(other.site.name) is unfinished, and has none of its files: "
                        + "restore it from a backup"
                ))
        }
        if isLost { plan.lost.append(id) }
    }

    /// Forgets the lost volumes, copies them back if the site is the primary, and returns what is left of the plan.
    ///
    /// The mirror process copies the volumes of a standby.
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
        guard plan.status.state.role == .primary, !result.available.isEmpty else { return result }
        var options = Resolver.Options(.keepUploads)
        options.volumes = result.available
        options.warnsOfRoom = false
        var resolver = Resolver(other.site, primary: own.site, options, output: output, environment)
        result.failures += try await resolver.run().failures
        result.dropFailed()
        return result
    }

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
