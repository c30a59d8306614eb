import ReplicaControl
import Testing

@testable import Master
@testable import MasterAPI

@Suite("The leader's history, and its forecast")
struct ClusterHistoryTests {
    private let start = ContinuousClock.now
    private var history = ClusterHistory()

    /// Each server fills by a megabyte a minute, and the cluster answers a request a second.
    private mutating func pass(_ minutes: ClosedRange<Int>, servers: [String] = ["a"]) {
        for minute in minutes {
            let space = DiskSpace(total: 1 << 40, free: 1 << 39 - UInt64(minute) * 1_000_000)
            history.add(RequestCounts(requests: 60))
            history.sample(
                Dictionary(
                    uniqueKeysWithValues: servers.map { (.init(server: $0, type: ""), space) }),
                at: start + .seconds(60 * minute))
        }
    }

    @Test mutating func onlyTheLastDayIsKept() {
        pass(0...4000)
        #expect(history.seconds == 86_400)
        #expect(
            history.periods(limit: 24).map { $0?.counts.requests }
                == Array(repeating: 3600, count: 24))
    }

    @Test mutating func aTimeAsFollowerIsAGap() {
        pass(0...2)
        pass(5...6)
        #expect(
            history.periods(limit: 24).map { $0?.counts.requests } == [60, 60, nil, nil, nil, 60])
    }

    @Test mutating func aServerThatLeavesIsNoGrowth() {
        pass(0...10, servers: ["a", "b"])
        pass(11...20)
        #expect(history.growth(of: "") == 30e6)
    }

    /// Returns the growth of hdd in 100 minutes, in each of which the types fill by these bytes.
    private func growth(hdd: Int, ssd: Int, during jobs: [JobKind]) -> Double {
        var history = ClusterHistory()
        for minute in 0...100 {
            let disks = [
                ClusterHistory.Disk(server: "a", type: ""): hdd,
                .init(server: "a", type: "ssd"): ssd,
            ]
            history.sample(
                disks.mapValues { DiskSpace(total: 10_000, free: UInt64(5000 - minute * $0)) },
                jobs: jobs, at: start + .seconds(60 * minute))
        }
        return history.growth(of: "")
    }

    @Test func dataThatOnlyMovesIsNoGrowth() {
        #expect(growth(hdd: 10, ssd: -10, during: [.migrate]) == 0)
        #expect(growth(hdd: 10, ssd: 0, during: [.drain]) == 0)
        #expect(growth(hdd: 10, ssd: 0, during: [.repair]) == 0)
    }

    @Test func newDataIsGrowthDuringMovesAndBesideDeletes() {
        #expect(growth(hdd: 10, ssd: -7, during: [.migrate]) == 300)
        #expect(growth(hdd: 10, ssd: 0, during: [.balance]) == 1000)
        #expect(growth(hdd: 10, ssd: -20, during: []) == 1000)
    }

    @Test mutating func theForecastNeedsSixHoursAndIgnoresAnUnfinishedCopy() {
        pass(0...359)
        #expect(!SpaceForecast(history: history).hasEnoughHistory)
        pass(360...360)
        #expect(SpaceForecast(history: history).hasEnoughHistory)
        #expect(
            SpaceForecast(history: history, copiedBytes: 360e6).issue(diskType: "", room: 1) == nil)
    }

    @Test mutating func theForecastAppearsWithinThirtyDays() {
        pass(0...60)
        let forecast = SpaceForecast(history: history)
        #expect(forecast.issue(diskType: "", room: 31 * 1440e6) == nil)
        #expect(forecast.issue(diskType: "ssd", room: 1) == nil)
        #expect(
            String(describing: forecast.issue(diskType: "", room: 12 * 1440e6)).contains(
                "full in about 12 days"))
    }
}
