import Testing
import Locks

@testable import Needles

@Suite struct PacerTests {
    private let start = ContinuousClock.now

    @Test func aLargeRecordIsPaidForInFull() {
        var pacer = Pacer(nil, bytesPerSecond: 1 << 20)
        #expect(pacer.pause(after: 4 << 20, now: start) == .seconds(4))
        #expect(pacer.pause(after: 1 << 20, now: start + .seconds(4)) == .seconds(1))
        // a pause that was longer is no credit for later
        #expect(pacer.pause(after: 1 << 20, now: start + .seconds(100)) == .seconds(1))
        // little by little
        let pauses = (0..<64).map { _ in
            pacer.pause(after: 16 << 10, now: start + .seconds(200))
        }
        #expect(pauses.reduce(.zero, max) > .milliseconds(900))
    }

    @Test func allMaintenanceHasOneBudget() {
        let budget = MaintenanceBudget(bytesPerSecond: 10 << 20)
        var one = Pacer(budget)
        var other = Pacer(budget, bytesPerSecond: 1 << 20)
        #expect(one.pause(after: 5 << 20, now: start) == .milliseconds(500))
        #expect(one.pause(after: 5 << 20, now: start) == .seconds(1))
        #expect(other.pause(after: 1 << 20, now: start) == .milliseconds(1100))
        #expect(other.pause(after: 2 << 20, now: start) == .seconds(3))
    }

    @Test func itGivesWayToClients() {
        let requests = Mutex<UInt64>(0)
        let budget = MaintenanceBudget(bytesPerSecond: 1 << 20)
        budget.giveWay { requests.withLock { $0 } }
        var pacer = Pacer(budget)
        #expect(pacer.pause(after: 1 << 20, now: start) == .seconds(1))
        requests.withLock { $0 += 1 }
        #expect(pacer.pause(after: 1 << 20, now: start + .seconds(1)) == .seconds(4))
        #expect(pacer.pause(after: 1 << 20, now: start + .seconds(5)) == .seconds(1))
    }

    @Test func withoutALimitItWorksHalfOfTheTimeBesideClients() {
        let requests = Mutex<UInt64>(0)
        let budget = MaintenanceBudget()
        budget.giveWay { requests.withLock { $0 } }
        var pacer = Pacer(budget)
        #expect(pacer.pause(after: 1 << 20, now: start + .seconds(1)) == .zero)
        requests.withLock { $0 += 1 }
        #expect(
            pacer.pause(after: 1 << 20, now: start + .seconds(1) + .milliseconds(60))
                == MaintenanceBudget.longestBreak)
        #expect(pacer.pause(after: 1 << 20, now: start + .seconds(2)) == .zero)
    }
}
