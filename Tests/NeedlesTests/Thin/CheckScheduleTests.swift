import Testing

@testable import Needles

/// How often a tiered replica's objects are checked.
@Suite struct CheckScheduleTests {
    @Test func failingChecksBackOffToAMinute() {
        var schedule = CheckSchedule()
        let seconds = (0..<200).filter { second in
            defer { schedule.end() }
            return schedule.begin(.init(now: .seconds(second)), .failing, usual: .seconds(86_400))
        }
        #expect(seconds == [0, 10, 30, 70, 130, 190])
    }

    /// A volume of 30 GiB has 1,920 objects, so a check is two pages of a listing and one read.
    @Test(arguments: 1...6) func anIdleVolumeCostsAtMostTenRequestsADay(replicas: Int) {
        var schedule = CheckSchedule()
        let usual = CheckSchedule.interval(objects: 1920, replicas: replicas)
        let checks = (0..<90 * 24).count { hour in
            defer { schedule.end() }
            var tick = CheckSchedule.Tick(now: .seconds(hour * 3600))
            tick.settingsVersion = hour
            return schedule.begin(tick, .sound, usual: usual)
        }
        #expect(checks >= 45 && checks * 3 * replicas <= 900)
    }
}
