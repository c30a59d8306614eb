import Testing

@testable import Master

struct LoadGrowthTests {
    private func volumes(busy: Int, copies: Int, directories: Int, slots: Int = 10_000) -> [Int] {
        var counts = [GrowthRule.volumes(copies: copies)]
        while let roomy = counts.last,
            case let added = GrowthRule.additions(
                toRoomy: roomy, busy: busy, copies: copies, directories: directories,
                free: slots - roomy * copies),
            added > 0
        {
            counts.append(roomy + added)
        }
        return counts
    }

    @Test func volumesDoubleUntilEachDirectoryHasAReplica() {
        #expect(volumes(busy: 100, copies: 3, directories: 48) == [3, 6, 12, 16])
        #expect(volumes(busy: 9, copies: 1, directories: 48) == [7, 9])
        #expect(volumes(busy: 100, copies: 1, directories: 4) == [7])
    }

    @Test func halfOfTheFreeSlotsRemain() {
        #expect(volumes(busy: 100, copies: 1, directories: 48, slots: 27).last == 17)
    }

    @Test func onlyALastingLoadCounts() {
        var rate = UploadRate()
        var now = ContinuousClock.now
        func period(assigns: Int, count: UInt64 = 1, bytes: Int64 = 1000) -> Int {
            for _ in 0..<assigns { rate.add(files: count, bytesEach: bytes) }
            now += .seconds(5)
            rate.endPeriod(now: now)
            return Int(rate.busyVolumes)
        }
        #expect([0, 5000, 0, 500, 500].map { period(assigns: $0) } == [0, 0, 0, 0, 20])
        #expect([1, 1].map { period(assigns: $0, count: 100_000) } == [0, 0])
        #expect([5, 5].map { period(assigns: $0, bytes: 100_000_000) } == [0, 20])
    }
}
