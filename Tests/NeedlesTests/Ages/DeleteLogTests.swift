import Bytes
import Model
import Platform
import Locks
import TestSupport
import Testing

@testable import DiskSupport
@testable import Needles

@Suite final class DeleteLogTests {
    private static let day: UInt64 = 86_400

    private let clock = ManualClock()
    private let bench: Bench
    private var volume: Volume

    init() throws {
        bench = Bench(clock: { [clock] in clock.now })
        bench.sync = .none
        volume = try bench.createReplicated()
        for key in NeedleKey(1)...4 { try volume.put(key, pattern(key, 1000)) }
    }

    deinit { volume.close() }

    private var now: UInt64 { clock.now / 1_000_000_000 }
    private var trust: ClockTrust { ClockTrust(.init(wall: Int64(now), monotonic: 0)) }
    private var log: DeleteLog { volume.recentDeletes(by: trust) }

    private func reopen() throws {
        volume.close()
        volume = try bench.open().volume
    }

    @Test func deletesKeepTheirTimesUntilACompaction() throws {
        try volume.drop(1)
        clock.advance(seconds: 100)
        try volume.drop(2)
        let expected = log
        #expect(expected.groups.map(\.second) == [now - 100, now])
        #expect(expected.bytes == volume.info.deletedByteCount)
        clock.advance(seconds: 100)
        try volume.put(3, pattern(9, 1000))
        try reopen()
        #expect(log == expected)
        volume.close()
        volume.paths.removeIndex(volume.state.withLock { $0.generation.number })
        volume = try bench.open().volume
        #expect(log == expected)
        try volume.compact()
        try volume.drop(4)
        try volume.commitCompaction()
        #expect(log.groups.map(\.second) == [now])
        clock.advance(seconds: DeleteLog.reportedSeconds)
        #expect(log.groups.isEmpty)
    }

    @Test func aDeleteFromTheFutureIsDatedOnlyOnce() throws {
        let future = DeleteLog([.init(second: now + 400 * Self.day, bytes: 1000)])
        volume.state.withLock { $0.deleteLog = future }
        try reopen()
        let dated = log
        #expect(dated.groups.map(\.second) == [now + 5])
        clock.advance(seconds: Self.day)
        try reopen()
        #expect(log == dated)
    }

    @Test func aJumpOfTheClockMakesNoDeleteOlder() throws {
        try volume.drop(1)
        var trust = trust
        clock.advance(seconds: 40 * Self.day)
        for elapsed in [0, ClockTrust.wait] {
            let earlier = trust
            trust.observe(.init(wall: Int64(now) + elapsed, monotonic: elapsed))
            #expect(trust.hasShifted(since: earlier))
            #expect(volume.recentDeletes(by: trust).groups.map(\.second) == [now])
        }
    }

    @Test(arguments: [0, 1000] as [UInt64]) func theLogStaysShortAndErrsOnlyTowardRecent(
        growth: UInt64
    ) {
        var log = DeleteLog()
        for second in UInt64(1)...5000 {
            let size = growth == 0 ? 5_000_000 : second * growth
            log.add(bytes: 1000, at: second, size: size)
            guard second.isMultiple(of: 100) else { continue }
            #expect((100_000...100_000 + size / 64).contains(log.within(100, of: second).bytes))
            #expect(log.groups.count <= DeleteLog.groupLimit && log.bytes == second * 1000)
        }
    }

    @Test func absurdNumbersAreCut() {
        let log = DeleteLog(numbers: Array(repeating: .max, count: 10_001))
        #expect(log.within(Self.day, of: 0).bytes == UInt64(DeleteLog.groupLimit) << 52)
    }

    @Test func theStoredRowKeepsItsFormat() {
        let fixture = ByteBuffer(
            bytes: [0, 0, 0, 0, 107, 73, 210, 0, 0, 0, 0, 0, 0, 0, 16, 0, 87, 146, 81, 142]
                as [UInt8])
        let checkpoint = ByteBuffer(bytes: [1, 2, 3] as [UInt8])
        let log = DeleteLog([.init(second: 1_800_000_000, bytes: 4096)])
        #expect(log.rows(for: checkpoint).times == fixture)
        #expect(DeleteLog(row: fixture, places: ByteBuffer(), for: checkpoint) == log)
        #expect(DeleteLog(row: fixture, places: ByteBuffer(), for: ByteBuffer()) == nil)
        var places = ByteBuffer()
        places.writeMultipleIntegers(UInt64(1_700_000_000), UInt64(808))
        places.writeInteger(crc([1, 2, 3] + Array(places.readableBytesView)))
        let placed = DeleteLog(
            [.init(second: 1_800_000_000, bytes: 4096, offset: 808)], finalThrough: 1_700_000_000)
        #expect(placed.rows(for: checkpoint).places == places)
        #expect(DeleteLog(row: fixture, places: places, for: checkpoint) == placed)
    }
}
