import Model
import ReplicaControl

/// The main loop of `weed mirror run`, which copies in whichever direction the sites' roles
/// require.
///
/// In each round, the process reports to both leaders and reads their overviews, and then lets a
/// ``Follower`` work. It stores nothing, so it can be killed or moved at any time. Arrays have one
/// element for each site, so `1 - index` is the other site.
package struct MirrorProcess {
    /// The shortest time from the start of one round to the next.
    private static let interval = Duration.milliseconds(250)
    /// How often a lasting problem is logged.
    private static let logInterval = Duration.seconds(60)

    private let views: [SiteView]
    private let environment: any MirrorEnvironment
    private let throttle: Throttle
    /// How long the standby keeps a volume that the primary has deleted.
    private let keepDeleted: Duration
    /// A random number other than 0, by which the leaders know this process.
    private let id: UInt64
    private var follower: Follower?
    /// What the next round tells each leader.
    private var reports: [MirrorReport]
    /// The activity that was logged last, and when problems were.
    private var logged: (activity: String, problemAt: Duration?) = ("", nil)

    /// Creates a process; a rate of 0 is unlimited.
    package init(
        _ one: any SiteAccess, _ other: any SiteAccess, bytesPerSecond: Double,
        keepDeleted: Duration, _ environment: any MirrorEnvironment
    ) {
        views = [SiteView(one, environment), SiteView(other, environment)]
        self.environment = environment
        self.keepDeleted = keepDeleted
        id = environment.random() | 1
        throttle = Throttle(bytesPerSecond: bytesPerSecond, environment)
        reports = [MirrorReport(process: id), MirrorReport(process: id)]
    }

    /// Runs rounds until the task is cancelled.
    package mutating func run() async {
        defer { follower?.stop() }
        var pause = Duration.zero
        while (try? await environment.sleep(for: pause)) != nil {
            let startedAt = environment.now
            var work = Duration.zero
            do {
                work = try await round(startedAt)
            } catch {
                report(.init(.unreachable, "\(error); check the link and the masters"))
            }
            logProblems()
            // With very many volumes to copy, the rounds must leave time for the copies.
            pause = max(startedAt + Self.interval - environment.now, work * 4, .milliseconds(1))
        }
    }

    /// Runs one round, and returns the time that it spent computing.
    private mutating func round(_ startedAt: Duration) async throws(StepError) -> Duration {
        let sent = exchange(&reports, with: [MirrorReport(process: id), MirrorReport(process: id)])
        let results = await [0, 1].inParallel { [views] index throws(StepError) in
            try await views[index].describe(reporting: sent[index])
        }
        // A takeover ends the copy although the other site is down, or its findings would mix up the roles.
        for case .success(let site) in results
        where site.state.role == .primary && site.state.side == follower?.standbyState.side {
            stop("not copying")
        }
        let sites = [try results[0].get(), try results[1].get()]
        let pairing = Pairing(sites.map(\.overview), names: views.map(\.site.name))
        if case .unrelated(let reason) = pairing {
            stop("not copying")
            report(.init(.otherCluster, reason))
            return .zero
        }
        // One of the leaders decides on the lease; otherwise two processes could hold one site
        // each.
        let arbiter = sites[0].state.side == 1 ? 0 : 1
        reports[arbiter].pair = sites[0].state.pair
        guard sites[arbiter].overview.process == id, sent[arbiter].pair != 0 else {
            if ![0, id].contains(sites[arbiter].overview.process) {
                stop("waiting while another mirror process runs")
            }
            report(nil)
            return .zero
        }
        reports[1 - arbiter].pair = sites[0].state.pair
        for index in [0, 1] where sites[index].needsProfile(of: sites[1 - index]) {
            reports[index].partner = try await views[1 - index].site.describe().profile
        }
        switch pairing {
        case .unrelated: break
        case .waiting(let reason):
            stop("not copying")
            report(.init(.unavailable, reason))
        case .step(let index, let change):
            try await views[index].site.change(SiteRequest(change, expecting: sites[index].state))
        case .copying(let index):
            _ = await views.inParallel { await $0.pollServers() }
            let polledAt = environment.now
            follow(index, sites, startedAt)
            return environment.now - polledAt
        }
        return .zero
    }

    /// Runs a round of the follower for the site with the index `source`, and fills in the next
    /// reports.
    private mutating func follow(_ source: Int, _ sites: [TimedOverview], _ startedAt: Duration) {
        let standby = 1 - source
        if follower?.standbyState != sites[standby].state {
            stop("copying from \(views[source].site.name) to \(views[standby].site.name)")
            follower = Follower(
                from: views[source], to: views[standby], in: sites[standby].state, throttle,
                keepDeleted: keepDeleted)
        }
        let wasSynced = follower?.syncedAt != nil
        follower?.take(.init(startedAt: startedAt, source: sites[source], standby: sites[standby]))
        if !wasSynced, follower?.syncedAt != nil {
            environment.log("the standby has all volumes", isWarning: false)
        }
        report(nil)
        for index in [0, 1] {
            reports[index].syncedAt = follower?.syncedAt.map(sites[index].leaderTime)
            reports[index].lacksOldFiles = follower?.lacksOldFiles == true
            reports[index].partnerIDs = sites[1 - index].overview.ids
        }
        reports[standby].fence = follower?.passedFence ?? 0
    }

    /// Stops the follower, if there is one, and logs the new activity unless it was logged last.
    private mutating func stop(_ activity: String) {
        follower.take()?.stop()
        if exchange(&logged.activity, with: activity) != activity {
            environment.log(activity, isWarning: false)
        }
    }

    /// Puts the follower's findings into the next reports; a `problem` replaces the follower's own
    /// problems.
    private mutating func report(_ problem: MirrorFindings.Problem?) {
        var findings = follower?.findings ?? MirrorFindings()
        if let problem { findings.problems = [problem] }
        for index in [0, 1] { reports[index].findings = findings }
    }

    private mutating func logProblems() {
        let findings = reports[0].findings
        let now = environment.now
        var lines = findings.problems.map(\.text)
        if findings.disputedFiles + findings.damagedFiles > 0 {
            lines.append(
                "\(findings.disputedFiles) disputed and \(findings.damagedFiles) damaged files: "
                    + "see `weed mirror status`"
            )
        }
        guard !lines.isEmpty, logged.problemAt.map({ now - $0 >= Self.logInterval }) ?? true else {
            return
        }
        logged.problemAt = now
        for line in lines { environment.log(line, isWarning: true) }
    }
}
