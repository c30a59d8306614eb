import Cluster
import Pages
import Testing

@testable import Master

@Suite struct ToolPausesTests {
    private let second: Int64 = 1_000_000_000

    @Test func aWorkersPauseEndsWithItsAdminServer() {
        var pauses = ToolPauses()
        pauses.setVacuum(isDisabled: true, forWorker: true, by: "admin", now: 100 * second)
        pauses.noteLease(of: "admin-server", now: 115 * second)
        pauses.noteLease(of: "shell", now: 130 * second)
        #expect(pauses.periodicVacuum(now: 134 * second) == .encoded)
        #expect(pauses.periodicVacuum(now: 135 * second) == .all)
        // A later admin server may have no worker.
        pauses.noteLease(of: "admin-server", now: 140 * second)
        #expect(pauses.periodicVacuum(now: 140 * second) == .all)
    }

    @Test func aWorkerDoesNotUndoTheOperatorsPause() {
        var pauses = ToolPauses()
        pauses.setVacuum(isDisabled: true, forWorker: false, by: "shell", now: second)
        pauses.setVacuum(isDisabled: false, forWorker: true, by: "admin", now: 2 * second)
        #expect(pauses.periodicVacuum(now: 1000 * second) == .off)
        pauses.setVacuum(isDisabled: false, forWorker: false, by: "shell", now: 1000 * second)
        #expect(pauses.periodicVacuum(now: 1000 * second) == .all)
    }

    @Test func aRenewalKeepsTheTimeOfTheLock() throws {
        var locks = AdminLocks()
        var lease = (token: Int64(0), time: Int64(0))
        for time in [5 * second, 9 * second] {
            lease = try locks.lease(
                "shell", token: lease.token, time: lease.time, client: "a", message: "", now: time)
        }
        #expect(locks.status("shell", now: 10 * second)?.since == 5 * second)
    }

    @Test func theNoteNamesTheCommandThatHoldsTheLock() throws {
        var locks = AdminLocks()
        _ = try locks.lease(
            "shell", token: 0, time: 0, client: "a", message: "weed volume grow", now: second)
        let note = try #require(ToolPauses().issues(locks, now: second).first)
        #expect(note.reasons == ["a holds the admin lock for weed volume grow"])
        #expect(!note.remedy.contains("SeaweedFS"))
    }
}
