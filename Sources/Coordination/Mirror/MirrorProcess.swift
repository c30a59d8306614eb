import Model
import ReplicaControl

/// The rounds of `weed mirror run`, which copies in whichever direction the roles require.
///
/// The process stores nothing, so it can be killed or moved at any time.
package struct MirrorProcess {
    private static let interval = Duration.milliseconds(250)
    /// How often a lasting problem is logged.
    private static let logInterval = Duration.seconds(60)

    private let views: [SiteView]
    private let environment: any MirrorEnvironment
    private let throttle: Throttle
    private let keepDeleted: Duration
    private let id: UInt64
    private var follower: Follower?
    /// What the next round tells each leader.
    private var reports: [MirrorReport]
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
        let sites = [try results[0].get(), try results[1].get()]
        let pairing = Pairing(sites.map(\.overview), names: views.map(\.site.name))
        if case .unrelated(let reason) = pairing {
            stop("not copying")
            report(.init(.otherCluster, reason))
            return .zero
        }
        // One leader decides on the lease, or two processes could hold a site each.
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

    private mutating func stop(_ activity: String) {
        follower.take()?.stop()
        if exchange(&logged.activity, with: activity) != activity {
            environment.log(activity, isWarning: false)
        }
    }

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
