import Model
import Raft
import Testing

@testable import Master

@Suite(.timeLimit(.minutes(2))) struct ReadinessTests {
    @Test(arguments: ["has not finished for 7 s", "catching up", "has no vote yet", "shut down"])
    func aMasterThatCannotStandInIsNotReady(_ reason: String) async throws {
        try await withMasters { masters in
            let port = masters.ports[1]
            let before = try await http(port, "GET", "/readyz")
            #expect(before.status == 200)
            masters.cluster.alter(isAnnounced: true) { raftStatus in
                guard raftStatus.node == 2 else { return }
                switch reason {
                case "catching up": raftStatus.isCatchingUp = true
                case "has no vote yet":
                    raftStatus.membership.set(Member(id: 2, role: .learner, address: "127.0.0.1:2"))
                case "shut down": raftStatus.stopped = "it was shut down"
                default: raftStatus.timing.pendingWrite = 7000
                }
            }
            #expect(try await http(port, "GET", "/readyz").status == 503)
            #expect(try await http(port, "GET", "/cluster/status").body.contains(reason))
            #expect(try await http(port, "GET", "/cluster/healthz").status == 200)
            #expect(try await http(masters.ports[0], "GET", "/readyz").status == 200)
        }
    }

    /// Raft has moved on to the next term, and the master has not been told yet.
    @Test func theStatusOfAnOldLeaderKeepsItsOwnTerm() async throws {
        try await withMasters { masters in
            masters.cluster.alter(isAnnounced: false) { raftStatus in
                raftStatus.term = 2
                raftStatus.isLeading = raftStatus.node == 2
                raftStatus.leader = raftStatus.membership[2]
            }
            let status = try await http(masters.ports[0], "GET", "/cluster/status").body
            #expect(status.hasPrefix(#"{"IsLeader":true"#) && status.contains(#""Term":1,"#))
        }
    }

    @Test func requestsWaitLongerForALeaderOnSlowDisks() async throws {
        try await withMasters { masters in
            masters.cluster.alter(isAnnounced: true) { $0.timing.sync = 5000 }
            #expect(masters.cores[1].masters.timeLeftForLeader(since: .now) > .seconds(10))
        }
    }
}
