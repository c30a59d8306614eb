package import Model
package import ReplicaControl

/// The changes of role that an operator makes on one site.
///
/// Each operation reads the roles first and continues from there, so an interrupted one can be
/// repeated.
package struct SiteRoles: Sendable {
    /// How long a command waits for an election, or for servers to learn a role.
    static let patience = Duration.seconds(15)

    let site: any SiteAccess
    let environment: any MirrorEnvironment

    package init(_ site: any SiteAccess, _ environment: any MirrorEnvironment) {
        self.site = site
        self.environment = environment
    }

    /// Makes the site the standby of `peer`, and returns its earlier overview and the `-maxLag` in
    /// effect.
    ///
    /// Without `maxLag`, a site that is already a standby keeps its limit.
    package func follow(
        _ peer: any SiteAccess, maxLag: UInt64?, isSeeded: Bool, isDryRun: Bool = false
    ) async throws(StepError) -> (before: SiteOverview, maxLag: UInt64) {
        // This first call has no retries, so that a wrong address fails at once.
        _ = try await [site.describe(), peer.describe()]
        return try await environment.retrying(for: Self.patience) { () throws(StepError) in
            let own = try await site.describe(after: ChangeCursor(), reporting: nil)
            let other = try await peer.describe()
            guard own.now.term != other.now.term else {
                throw StepError(.refused, "-master and -peer name the same cluster")
            }
            let maxLag =
                maxLag
                ?? (own.state.role == .standby
                    ? own.status.maxLagSeconds : MirrorStatus.defaultMaxLagSeconds)
            let changes =
                own.state.isPartner(of: other.state) && own.state.role == .standby
                ? [.setMaxLag(maxLag), .setMaxLag(maxLag)]
                : try joins(own, other, peer, maxLag: maxLag, isSeeded: isSeeded)
            if isDryRun { return (own, maxLag) }
            // The standby goes first, so that its refusal leaves the primary as it was.
            try await site.change(SiteRequest(changes[0], of: own, partner: other))
            try await peer.change(SiteRequest(changes[1], of: other, partner: own))
            await awaitServers()
            return (own, maxLag)
        }
    }

    /// Returns the changes that make two sites a new mirror, the standby's first, or throws if
    /// either is unfit.
    private func joins(
        _ own: SiteOverview, _ other: SiteOverview, _ peer: any SiteAccess, maxLag: UInt64,
        isSeeded: Bool
    ) throws(StepError) -> [SiteRequest.Change] {
        let isUnfinished = own.state.role == .standby && own.status.lag == nil
        for (name, overview, isFree) in [(site.name, own, isUnfinished), (peer.name, other, false)]
        {
            guard overview.state.role == .none || isFree else {
                throw StepError(
                    .refused,
                    "\(name) is already part of a mirror, as \(overview.state.role): "
                        + "see `weed help mirror` for promote, resolve and detach"
                )
            }
            guard !overview.isWarmingUp else {
                throw StepError(.failed, "\(name): its new leader waits for the volume servers")
            }
            guard overview.blocker.isEmpty else {
                throw StepError(.refused, "\(name) cannot be part of a mirror: \(overview.blocker)")
            }
        }
        guard isSeeded || own.rows.entries.allSatisfy({ $0.condition == .deleted }) else {
            throw StepError(
                .refused,
                "\(site.name) has volumes, and a new standby must have none: "
                    + "check that -master and -peer are not swapped, "
                    + "or pass -seeded if it holds a backup of the primary")
        }
        var standby = own.state
        var primary = other.state
        primary.pair = environment.random() | 1
        primary.role = .primary
        primary.generation = primary.nextGeneration(after: standby.generation)
        standby.pair = primary.pair
        standby.side = 1 - primary.side
        standby.role = .standby
        standby.generation = primary.generation
        return [standby, primary].map { .join($0, maxLag: maxLag, isSeeded: isSeeded) }
    }

    /// Makes the site the primary without asking its partner.
    package func force() async throws(StepError) {
        let view = SiteView(site, environment)
        let before = await view.readLargestKey()
        try await reach(.primary) { .promote($0.nextGeneration(), isPlanned: false) }
        // The key is read again, because copies may have arrived until the servers learned of the
        // promotion.
        guard let before, let state = try? await site.describe().state, state.role == .primary,
            let after = await view.readLargestKey(below: state.firstKey)
        else { return }
        // A failure is harmless: without the key, `resolve` saves more files instead of copying
        // them.
        try? await site.change(SiteRequest(largestKey: max(before, after), of: state))
    }

    /// Deletes a standby's copies of volumes that its primary has deleted.
    package func drop(_ volumes: [VolumeID]) async throws(StepError) {
        let view = SiteView(site, environment)
        for id in volumes {
            try await environment.retrying(for: Self.patience) { () throws(StepError) in
                let state = try await view.describe().state
                switch view.holding(of: id) {
                case .missing, .deleted: break
                case .open, .unavailable:
                    try await site.change(SiteRequest(.deleteVolume(id), expecting: state))
                }
            }
        }
    }

    /// Makes the site an independent cluster.
    package func detach() async throws(StepError) {
        try await reach(.none) { _ in .detach }
    }

    /// Returns the volumes that an operator has marked read-only, which take no copies.
    package func markedVolumes() async throws(StepError) -> [VolumeID] {
        let view = SiteView(site, environment)
        _ = try await view.describe()
        await view.pollServers()
        return view.volumes.filter { view.entries(of: $0).contains(where: \.isMarkedReadOnly) }
            .sorted()
    }

    /// Returns the site's buckets.
    package func buckets() async throws(StepError) -> [BucketName] {
        let view = SiteView(site, environment)
        _ = try await environment.retrying(for: Self.patience) { () throws(StepError) in
            try await view.describe()
        }
        return view.buckets
    }

    /// Requests a change unless the site already has the role, and waits for its servers to obey
    /// it.
    private func reach(_ role: SiteState.Role, by change: (SiteState) -> SiteRequest.Change)
        async throws(StepError)
    {
        try await environment.retrying(for: Self.patience) { () throws(StepError) in
            let state = try await site.describe().state
            if state.role != role {
                try await site.change(SiteRequest(change(state), expecting: state))
            }
        }
        await awaitServers()
    }

    /// Waits until the volume servers obey the site's role, so that clients find it in effect.
    func awaitServers() async {
        guard let overview = try? await site.describe() else { return }
        let end = environment.now + Self.patience
        _ = await overview.servers.inParallel { server throws(StepError) in
            while try await overview.state.isNewer(
                than: site.listChanges(on: server, after: nil).site)
            {
                guard environment.now < end else {
                    return environment.log(
                        "\(server) has not confirmed the new role", isWarning: true)
                }
                try await environment.sleep(for: .milliseconds(50))
            }
        }
    }
}

extension SiteRequest {
    /// Creates a request that only sets the ``SiteNote/largestKey`` of a primary, by repeating its
    /// promotion.
    init(largestKey key: NeedleKey, of state: SiteState) {
        self.init(.promote(state.generation, isPlanned: false), expecting: state)
        largestKey = key
    }

    /// Creates a request to the site of `own`, which also tells it its partner's ids and profile.
    init(_ change: Change, of own: SiteOverview, partner other: SiteOverview) {
        self.init(change, expecting: own.state, partnerIDs: other.ids)
        partner = other.profile
    }
}
