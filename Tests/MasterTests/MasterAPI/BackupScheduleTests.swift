import TestSupport
import Testing

@testable import MasterAPI

@Suite struct BackupScheduleTests {
    private static let start: UInt64 = 1_800_000_000

    private func time(_ hours: UInt64) -> UInt64 { Self.start + hours * 3600 }

    /// Returns the schedule of runs that take a minute, and begin at these hours.
    private func schedule(at hours: [UInt64], error: String? = nil) -> BackupSchedule {
        let runs = hours.enumerated().map { index, hour in
            BackupSchedule.Run(
                id: "\(index)", host: "store1", started: time(hour), ended: time(hour) + 60,
                error: error)
        }
        var schedule = BackupSchedule(.init(directory: "/srv/backup"), first: runs[0])
        for run in runs.dropFirst() { schedule.add(run) }
        return schedule
    }

    @Test(arguments: [[0], [0, 0, 0, 0], [0, 24], [0, 2, 300, 330]] as [[UInt64]])
    func `irregular backups are never missed`(hours: [UInt64]) {
        #expect(schedule(at: hours).state(at: time(100_000)) == .ok)
    }

    @Test func `a schedule is missed after two intervals, whatever ran in between`() {
        let daily = schedule(at: [0, 24, 48, 48, 58, 72])
        #expect(daily.state(at: time(72 + 49)) == .ok)
        #expect(daily.state(at: time(72 + 50)) == .stopped)
        #expect(daily.state(at: time(100_000)) == .stopped)
        #expect(daily.state(at: 0) == .ok)
    }

    @Test func `a schedule for working days is not missed on its second weekend`() {
        let days: [UInt64] = [0, 1, 2, 3, 4, 7, 8, 9, 10, 11]
        #expect(schedule(at: days.map { $0 * 24 }).state(at: time(14 * 24 + 1)) == .ok)
    }

    @Test func `a one-off backup that failed is reported for a week`() {
        #expect(schedule(at: [0], error: "full").state(at: time(1)) == .failed)
        let twice = schedule(at: [0, 0], error: "full")
        #expect(twice.state(at: time(7 * 24)) == .failing)
        #expect(!twice.state(at: time(7 * 24 + 1)).needsAttention)
        #expect(schedule(at: [0, 24, 48], error: "full").state(at: time(1000)).needsAttention)
    }

    @Test func `a volume is newer than the backups only if each of them says so`() throws {
        #expect(!BackupSchedules(note: []).predate(8))
        let file = try #require(
            Files.read(Repository.fixtures + "/backup/schedules-volume-id.json"))
        var all = BackupSchedules(note: file)
        #expect(all.note == Array(file.dropLast()))
        #expect(all.predate(8) && !all.predate(7))
        var run = BackupSchedule.Run(id: "new", host: "", started: 0, ended: 0, maxVolumeId: 2)
        try all.add(run, to: all.schedules[0].name)
        #expect(all.predate(8) && !all.predate(7))
        run.maxVolumeId = nil
        try all.add(run, to: .init(directory: "/other"))
        #expect(!all.predate(8))
    }

    /// Returns the schedules after one run a day on each of the hosts that `days` lists.
    private func schedules(_ days: [[String]]) throws -> BackupSchedules {
        var all = BackupSchedules(note: [])
        for (day, hosts) in days.enumerated() {
            for host in hosts {
                let start = time(UInt64(24 * day))
                let run = BackupSchedule.Run(
                    id: "\(day)\(host)", host: host, started: start, ended: start + 60)
                try all.add(run, to: .init(directory: "/srv/backup"))
                all = BackupSchedules(note: all.note)
            }
        }
        return all
    }

    @Test(arguments: [[["a", "b"]], [["a"], ["a"]]])
    func `a machine does not hide that another has stopped`(first: [[String]]) throws {
        let days =
            first + Array(repeating: ["a", "b"], count: 3) + Array(repeating: ["b"], count: 3)
        var all = try schedules(days)
        let now = time(UInt64(24 * (days.count - 1)))
        let stopped = all.schedules.filter { $0.state(at: now) == .stopped }
        #expect(stopped.map(all.flags) == ["-dir=/srv/backup -host=a"])
        try all.forget(.init(directory: "/srv/backup"), host: "a")
        #expect(all.schedules.map(\.last.host) == ["b"])
    }

    @Test func `containers with changing names are one schedule`() throws {
        let all = try schedules((0..<20).map { ["pod\($0)"] })
        #expect(all.schedules.map(\.interval) == [86_400])
    }

    @Test func `the hosts of a schedule keep their format`() throws {
        let file = try #require(Files.read(Repository.fixtures + "/backup/schedules-hosts.json"))
        #expect(try schedules([["a", "b"], ["a"]]) == BackupSchedules(note: file))
    }

    @Test func `the stored note keeps its format`() throws {
        let file = try #require(Files.read(Repository.fixtures + "/backup/schedules.json"))
        let stored = Array(file.dropLast())
        let all = BackupSchedules(note: stored)
        #expect(all.note == stored)
        let schedule = try #require(all.newest)
        #expect(schedule.name.flags == "-dir=/srv/backup -volumeId=1-3 -collection=pics")
        #expect(schedule.completeAt == time(24) && schedule.interval == 86_400)
    }
}
