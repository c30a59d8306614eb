import Model
package import ReplicaControl

/// The planned promotion of a site, which loses no change.
///
/// The partner always accepts the new generation first, which fences it. So wherever the command is
/// interrupted, there is at most one primary, and either site can be promoted next.
package struct Switchover: Sendable {
    /// What has to happen next, given the roles of both sites.
    private enum Step {
        case done
        case wait(String)
        /// The site with this index has to be sent the request.
        case request(Int, SiteRequest)
    }

    /// The site to promote at index 0, and the current primary at index 1.
    private let sites: [any SiteAccess]
    private let timeout: Duration
    private let environment: any MirrorEnvironment

    package init(
        to site: any SiteAccess, from peer: any SiteAccess, timeout: Duration,
        _ environment: any MirrorEnvironment
    ) {
        sites = [site, peer]
        self.timeout = timeout
        self.environment = environment
    }

    /// Throws if the switchover would be refused; returns whether the site is the primary already.
    package func check() async throws(StepError) -> Bool {
        if case .done = try await step(toward: 0, mayFence: true) { true } else { false }
    }

    /// Promotes the site.
    ///
    /// After the timeout, or once `isStopped` returns `true`, it makes the partner the primary
    /// again and throws.
    package func run(isStopped: @Sendable () -> Bool = { false }) async throws(StepError) {
        _ = try await check()
        var primary = 0
        do {
            try await advance(toward: 0, mayFence: true, for: timeout, isStopped)
        } catch let cause {
            guard cause.kind != .cancelled else { throw cause }
            do {
                try await advance(toward: 1, mayFence: false, for: SiteRoles.patience) { false }
                // The promotion may have taken effect although its response was lost.
                primary = try await sites[0].describe().state.role == .primary ? 0 : 1
            } catch {
                throw StepError(
                    .failed,
                    "\(cause). The switchover could not be undone: \(error). "
                        + "Run `weed mirror promote` again, on the site that is to be the primary")
            }
            if primary == 1 {
                await SiteRoles(sites[1], environment).awaitServers()
                throw StepError(.failed, "\(cause). \(sites[1].name) remains the primary")
            }
        }
        await SiteRoles(sites[0], environment).awaitServers()
    }

    /// Takes steps until the site with the index `target` is the primary, or throws after `time`.
    private func advance(
        toward target: Int, mayFence: Bool, for time: Duration, _ isStopped: () -> Bool
    ) async throws(StepError) {
        let end = environment.now + time
        var reason = "the time is up"
        while environment.now < end {
            if isStopped() { throw StepError(.failed, "the switchover was interrupted") }
            do throws(StepError) {
                switch try await step(toward: target, mayFence: mayFence) {
                case .done: return
                case .wait(let text): reason = text
                case .request(let index, let request):
                    try await sites[index].change(request)
                    continue
                }
            } catch {
                guard error.kind != .refused else { throw error }
                reason = error.description
            }
            try await environment.sleep(for: .milliseconds(50))
        }
        throw StepError(.failed, reason)
    }

    /// Reads both sites, and returns the next step toward making `target` the primary.
    ///
    /// Unless `mayFence`, a primary that is found on the other site stays, which counts as done.
    private func step(toward target: Int, mayFence: Bool) async throws(StepError) -> Step {
        let results = await sites.inParallel { site throws(StepError) in try await site.describe() }
        let all = [try results[0].get(), try results[1].get()]
        let own = all[target]
        let other = all[1 - target]
        func request(_ index: Int, _ change: SiteRequest.Change) -> Step {
            .request(index, SiteRequest(change, of: all[index], partner: all[1 - index]))
        }
        switch Pairing(all, names: sites.map(\.name)) {
        case .unrelated(let reason): throw StepError(.refused, reason)
        case .step(let index, let change): return request(index, change)
        case .waiting(let reason) where mayFence && other.state.role == .primary:
            throw StepError(.refused, reason)
        case .waiting, .copying: break
        }
        let generation = other.state.generation
        // The other site has accepted the promotion once it is in a later generation that `target`
        // owns.
        let isAccepted = generation > own.state.generation && generation % 2 == own.state.side
        switch (own.state.role, other.state.role) {
        case (.primary, _): return .done
        case (_, .primary):
            guard mayFence else { return .done }
            try checkReadiness(own.status)
        case (.standby, .fenced) where isAccepted && own.fence != generation:
            return .wait("the standby has not caught up within -timeout" + Self.causes(own.status))
        case (.standby, .fenced), (.fenced, .standby):
            if isAccepted { return request(target, .promote(generation, isPlanned: true)) }
        default:
            throw StepError(
                .refused,
                "both sites are \(own.state.role): promote the one with the newer files, with -force"
            )
        }
        return request(
            1 - target, .yield(own.state.nextGeneration(after: generation), isPlanned: true))
    }

    /// Throws if the standby cannot catch up in time, so that the primary is not fenced in vain.
    private func checkReadiness(_ status: MirrorStatus) throws(StepError) {
        guard status.findings.disputedFiles + status.findings.damagedFiles == 0 else {
            throw StepError(
                .refused, "there are disputed or damaged files: see `weed mirror status`")
        }
        guard let lag = status.lag, lag <= timeout else {
            throw StepError(
                .refused,
                "the lag must be below -timeout, but is \(status.lagText)" + Self.causes(status))
        }
        guard lag < MirrorReport.lease || status.findings.problems.isEmpty else {
            throw StepError(.refused, "the standby is not catching up" + Self.causes(status))
        }
    }

    private static func causes(_ status: MirrorStatus) -> String {
        status.findings.problems.map { "; \($0.text)" }.joined()
    }
}
