import Model
import Platform
import Locks
import Testing

@testable import Needles

/// A damaged record stays an error through restarts: never an older version, a deleted file or "not found".
@Suite struct RecoveryDamageTests {
    /// How the volume comes back.
    enum Restart: CaseIterable { case afterKill, withoutIndex, afterStop }

    /// Bytes of data whose record has room for a full metadata CRC.
    private static let size = 42

    /// Needles 1 to 3 below the watermark; `change`, and perhaps needle 4, above it.
    private func make(
        _ restart: Restart, isLast: Bool = false, change: (Volume) throws -> Void
    ) throws -> (bench: Bench, record: Range<Int>) {
        let bench = Bench(clock: { 1_790_000_000_123_456_789 })
        bench.sync = .none
        let volume = try bench.create()
        for key in NeedleKey(1)...3 { try volume.put(key, pattern(key, RecoveryDamageTests.size)) }
        try volume.checkpoint()
        let start = Int(volume.info.size)
        try change(volume)
        let end = Int(volume.info.size)
        if !isLast { try volume.put(4, pattern(4, RecoveryDamageTests.size)) }
        if restart == .afterKill { volume.abandonWithoutClosing() } else { volume.close() }
        if restart == .withoutIndex { bench.removeIndexes() }
        return (bench, start..<end)
    }

    /// Calls `check` with the volume opened after each byte of `record` was changed in turn.
    private func damageEachByte(
        _ bench: Bench, _ record: Range<Int>, check: (Volume, Comment) throws -> Void
    ) throws {
        let files = try bench.scratch.names.map { ($0, try bench.scratch.bytes($0)) }
        for place in record {
            bench.removeIndexes()
            for (name, bytes) in files { try bench.scratch.write(name, bytes) }
            // a byte that becomes zero, as a size may, or else one bit
            try bench.scratch.edit("1.dat") { $0[place] = $0[place] == 0 ? 0x10 : 0 }
            let (volume, _) = try bench.open()
            let comment = Comment("byte \(place - record.lowerBound)")
            for key: NeedleKey in [1, 3] {
                #expect(try volume.get(key) == pattern(key, RecoveryDamageTests.size), comment)
            }
            try check(volume, comment)
            volume.close()
        }
    }

    @Test(arguments: Restart.allCases, [false, true])
    func aDamagedOverwriteIsRightOrAnErrorAndHeals(_ restart: Restart, isLast: Bool) throws {
        let new = pattern(22, RecoveryDamageTests.size)
        let (bench, record) = try make(restart, isLast: isLast) { try $0.put(2, new) }
        try damageEachByte(bench, record) { volume, comment in
            if case .success(let found) = Result(catching: { try volume.get(2) }) {
                #expect(found == new, comment)
            }
            #expect(volume.lostBytes == 0, comment)
            try volume.put(2, [7])
            #expect(try volume.get(2) == [7] && volume.damagedFiles.isEmpty, comment)
        }
    }

    @Test(arguments: [Restart.afterKill, .withoutIndex])
    func aDeleteBehindDamageIsFoundWhenTheClockWasAhead(_ restart: Restart) throws {
        let ahead = WallClock.nanoseconds + 365 * 86_400_000_000_000
        let bench = Bench(clock: { ahead })
        let volume = try bench.create()
        try volume.put(1, pattern(1, RecoveryDamageTests.size))
        let start = Int(volume.info.size)
        try volume.put(2, pattern(2, RecoveryDamageTests.size))
        try volume.drop(1)
        try volume.put(3, pattern(3, RecoveryDamageTests.size))
        if restart == .afterKill { volume.abandonWithoutClosing() } else { volume.close() }
        if restart == .withoutIndex { bench.removeIndexes() }
        try bench.scratch.edit("1.dat") { bytes in
            for place in start..<start + 20 { bytes[place] = 0xa5 }
        }
        let (opened, _) = try bench.open()
        defer { opened.close() }
        #expect(try opened.get(1) == nil)
        #expect(try opened.get(3) == pattern(3, RecoveryDamageTests.size))
    }

    @Test(arguments: Restart.allCases, [false, true])
    func aDamagedDeleteStaysADelete(_ restart: Restart, isLast: Bool) throws {
        let (bench, record) = try make(restart, isLast: isLast) { try $0.drop(2) }
        try damageEachByte(bench, record) { volume, comment in
            let found = try volume.get(2)
            #expect(found == nil, comment)
        }
    }

    @Test(arguments: Restart.allCases)
    func theErrorOutlastsRestartsUntilTheFileIsDeleted(_ restart: Restart) throws {
        let (bench, record) = try make(restart) { try $0.put(2, pattern(22, 3000)) }
        try bench.scratch.edit("1.dat") { $0[record.lowerBound + 1500] ^= 1 }
        for round in 0..<3 {
            let (volume, _) = try bench.open()
            #expect(throws: NeedleError.self) { try volume.get(2) }
            if round == 0, restart != .afterStop {
                #expect(volume.damagedFiles.keys.map(\.description) == ["1,0200c0ffee"])
            }
            if round == 1 { try volume.repairIndex("the test asks for it") }
            if round == 2 { try volume.drop(2) }
            volume.close()
        }
        bench.removeIndexes()
        let (volume, _) = try bench.open()
        #expect(try volume.get(2) == nil && volume.damagedFiles.isEmpty && volume.lostBytes == 0)
        volume.close()
    }

    @Test func zerosInPlaceOfABodyAreNoEmptyFile() throws {
        let (bench, record) = try make(.afterStop) { try $0.put(2, pattern(22, 100)) }
        try bench.scratch.edit("1.dat") { for place in record.dropFirst(16) { $0[place] = 0 } }
        let (volume, _) = try bench.open()
        #expect(throws: NeedleError.self) { try volume.get(2) }
        volume.close()
    }

    @Test func aLostSectorBelowTheLastRecordIsAnErrorAfterARebuild() throws {
        let (bench, _) = try make(.withoutIndex) { try $0.put(2, pattern(22, 3000)) }
        try bench.scratch.edit("1.dat") { for place in 1024..<1536 { $0[place] = 0 } }
        let (volume, _) = try bench.open()
        #expect(throws: NeedleError.self) { try volume.get(2) }
        volume.close()
    }

    @Test(arguments: [Restart.afterKill, .withoutIndex])
    func aGapIsReportedUntilAnOperatorAcceptsIt(_ restart: Restart) throws {
        let (bench, record) = try make(restart) { try $0.put(2, pattern(22, 100)) }
        try bench.scratch.edit("1.dat") {
            $0.replaceSubrange(record, with: pattern(9, record.count))
        }
        for round in 0..<3 {
            let (volume, _) = try bench.open()
            #expect(volume.lostBytes == UInt64(record.count))
            #expect(try volume.scrub(isReading: false).problemCount == 1)
            if round == 2 {
                volume.setReadOnly(nil)
                try volume.checkpoint()
            }
            volume.close()
        }
        let (volume, _) = try bench.open()
        #expect(volume.lostBytes == 0 && !volume.isReadOnly)
        volume.close()
    }

    @Test(arguments: [0, 30])
    func aTruncatedDataFileForgetsNoFile(_ kept: Int) throws {
        let (bench, record) = try make(.afterStop) {
            try $0.put(2, pattern(22, 100))
            try $0.drop(3)
        }
        try bench.scratch.edit("1.dat") { $0.removeLast($0.count - record.lowerBound - kept) }
        for _ in 0..<2 {
            let (volume, _) = try bench.open()
            #expect(try volume.get(1) == pattern(1, RecoveryDamageTests.size))
            #expect(throws: NeedleError.self) { try volume.get(2) }
            #expect(try volume.get(3) == nil)
            #expect(throws: NeedleError.self) { try volume.get(4) }
            #expect(volume.lostBytes > 0 && volume.isReadOnly)
            volume.close()
        }
    }

    @Test func filesExpireOnTimeAfterTheClockWasAhead() throws {
        let start: UInt64 = 1_790_000_000_000_000_000
        let clock = SharedClock(start + 365 * 86_400_000_000_000)
        let bench = Bench(clock: { clock.now.withLock { $0 } })
        let volume = try bench.create(ttl: TimeToLive(stored: 1, 1))
        try volume.put(1, [1])
        clock.now.withLock { $0 = start }
        try volume.put(2, [2])
        try volume.put(3, [3]) { $0.lastModified = 1_000_000_000 }
        clock.now.withLock { $0 = start + 60_000_000_000 }
        #expect(try volume.get(2) == [2] && volume.get(3) == [3])
        clock.now.withLock { $0 = start + 70_000_000_000 }
        #expect(try volume.get(2) == nil)
        volume.close()
    }

    private final class SharedClock: Sendable {
        let now: Mutex<UInt64>

        init(_ time: UInt64) { now = Mutex(time) }
    }
}
