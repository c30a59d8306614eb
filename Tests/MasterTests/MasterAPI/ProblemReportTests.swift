import Model
import Pages
import PeerCalls
import RPC
import ReplicaControl
import Testing
import WireMessages

@testable import Master
@testable import MasterAPI

@Suite(.timeLimit(.minutes(2))) struct ProblemReportTests {
    @Test(arguments: ["reworded", "not used, not served, and it is unavailable"])
    func onlyTheKindOfAProblemBlocksADrain(text: String) async throws {
        let core = try await makeCore()
        let server = FakeServer("a:1")
        let harmless: [DirectoryProblem.Kind] = [.unwritable, .missing, .damaged, .undeleted]
        for kind in DirectoryProblem.Kind.allCases {
            var message = MasterPb_Heartbeat()
            var report = server.report
            message.reportedProblems = [DirectoryProblem(kind, in: "/data", text)]
            report.condition.problems = message.reportedProblems
            try await core.report(report, from: server)
            for path in ["", "/data"] {
                let state = try await core.startDrain("a:1", path).state
                #expect(state == (harmless.contains(kind) ? .done : .stuck), "\(kind)")
            }
        }
    }

    @Test(arguments: ["", "/data"])
    func filesThatCannotBeRemovedDoNotBlockADrain(path: String) async throws {
        let core = try await makeCore()
        let server = FakeServer("a:1")
        var report = server.report
        report.condition.problems = [
            DirectoryProblem(.undeleted, in: "/data", "read-only", volumes: [3])
        ]
        for (id, state) in [(3, .done), (4, .stuck)] as [(VolumeID, DrainState)] {
            report.absences[id] = .failed
            try await core.report(report, from: server)
            let drain = try await core.startDrain("a:1", path)
            #expect(drain.state == state && drain.remarks.joined().contains("cannot be removed"))
        }
    }

    @Test func aDamagedOnlyReplicaNeedsARestore() async throws {
        let core = try await makeCore()
        let server = FakeServer("a:1")
        server.add(VolumeInfo(id: 3, fileCount: 1))
        server.update { $0.takesDirectives = true }
        server.update { $0.statuses[3]?.damagedFiles = 1 }
        try await core.report(server.report, from: server)
        let issue = try #require(HealthIssues(core: core).all(ClusterView.of(core)).first)
        #expect(issue.effect == .unreadable && issue.reasons == ["volume 3: damaged on a:1"])
        #expect(issue.remedy.hasPrefix("To list the files: `weed volume verify 3 "))
        #expect(issue.remedy.contains("`weed restore -dir=<backup> -damaged 3 "))
    }

    @Test func aProblemThatOnlyALaterReleaseKnowsMayHideContent() {
        var message = MasterPb_Heartbeat()
        message.reportedProblems = [.init(.unwritable, in: "/a", "it is full; free space")]
        message.problems[0].kind = 999
        #expect(message.reportedProblems[0].hidesContent)
    }
}
