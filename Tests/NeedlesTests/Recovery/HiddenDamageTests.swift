import Model
import Platform
import Testing

@testable import Needles

/// Damage that resembles a torn write or a valid file is not passed over, by recovery or by the offline tools.
@Suite struct HiddenDamageTests {
    private static let old = pattern(1, 42)
    /// Content with sectors of zeros, as in a tar file; its record has a full metadata CRC.
    private static let sparse =
        pattern(2, 1000) + [UInt8](repeating: 0, count: 1602) + [1]
        + [UInt8](repeating: 0, count: 1199)

    /// Needles 1 and 2 below the watermark, then an overwrite of 1 and perhaps needle 3.
    private func make(
        isKilled: Bool = true, isLast: Bool = false
    ) throws -> (bench: Bench, record: Range<Int>, end: Int) {
        let bench = Bench(clock: { 1_790_000_000_123_456_789 })
        bench.sync = .none
        let volume = try bench.create()
        for key in NeedleKey(1)...2 { try volume.put(key, HiddenDamageTests.old) }
        try volume.checkpoint()
        let start = Int(volume.info.size)
        try volume.put(1, HiddenDamageTests.sparse)
        let record = start..<Int(volume.info.size)
        if !isLast { try volume.put(3, HiddenDamageTests.old) }
        let end = Int(volume.info.size)
        if isKilled { volume.abandonWithoutClosing() } else { volume.close() }
        return (bench, record, end)
    }

    private func zero(_ bench: Bench, _ range: Range<Int>) throws {
        try bench.scratch.edit("1.dat") { for place in range { $0[place] = 0 } }
    }

    private func inspector(_ bench: Bench) throws -> IndexInspector {
        try IndexInspector(directory: bench.scratch.path, name: bench.name)
    }

    @Test(arguments: [2, 11, 30, 1800], [false, true])
    func zerosInAFileDoNotMakeAFlippedBitATornWrite(_ place: Int, isLast: Bool) throws {
        let (bench, record, _) = try make(isLast: isLast)
        try bench.scratch.edit("1.dat") { $0[record.lowerBound + place] ^= 4 }
        let (volume, _) = try bench.open()
        defer { volume.close() }
        #expect((try? volume.get(1)) != HiddenDamageTests.old)
        #expect(volume.damagedFiles.count == 1 && volume.lostBytes == 0)
    }

    /// The sector at 2560 holds a single set bit.
    @Test(arguments: [0, 512, 2560, 3584])
    func aLostSectorOfTheLastWriteGivesThePreviousVersion(_ sector: Int) throws {
        let (bench, record, _) = try make(isLast: true)
        try zero(bench, (sector..<sector + 512).clamped(to: record))
        #expect(try inspector(bench).location(of: 1)?.offset == 8)
        let (volume, _) = try bench.open()
        defer { volume.close() }
        #expect(try volume.get(1) == HiddenDamageTests.old)
        #expect(volume.damagedFiles.isEmpty && volume.lostBytes == 0)
    }

    @Test func garbageOverTheLastRecordsIsReportedAlsoAfterItWasCutOff() throws {
        let (bench, record, end) = try make()
        let lost = record.lowerBound..<end
        try bench.scratch.edit("1.dat") { $0.replaceSubrange(lost, with: pattern(9, lost.count)) }
        for round in 0..<3 {
            let (volume, _) = try bench.open()
            #expect(volume.lostBytes == UInt64(lost.count))
            if round == 1 { try volume.put(4, [4]) }
            volume.abandonWithoutClosing()
        }
    }

    @Test func exportRefusesToOmitADamagedRecord() throws {
        let (bench, record, _) = try make(isKilled: false)
        try bench.scratch.edit("1.dat") { $0[record.lowerBound + 30] ^= 1 }
        #expect(throws: NeedleError.self) {
            try inspector(bench).export(to: bench.scratch.file("out.idx"), .four)
        }
        #expect(!bench.scratch.names.contains { $0.hasPrefix("out.idx") })
    }

    @Test(arguments: [false, true])
    func aLookupDoesNotShowTheVersionBeforeADamagedOne(isLast: Bool) throws {
        let (bench, record, _) = try make(isLast: isLast)
        try bench.scratch.edit("1.dat") { $0[record.lowerBound + 30] ^= 1 }
        #expect(throws: NeedleError.self) { try inspector(bench).location(of: 1) }
        #expect(try inspector(bench).location(of: 2)?.isDeleted == false)
    }

    @Test(arguments: [(0, 2, true), (0, 1, true), (0, 2, false), (7, 64, false)])
    func aDamagedSuperblockIsRestoredFromTheIndexOrFailsTheVolume(
        _ place: Int, _ value: Int, hasIndex: Bool
    ) throws {
        let (bench, _, _) = try make(isKilled: false)
        if !hasIndex { bench.removeIndexes() }
        let bytes = try bench.scratch.bytes("1.dat")
        let index = bench.indexFile
        try bench.scratch.edit("1.dat") {
            $0[place] = UInt8(value)
            // then only the index can tell
            if value == 1 { $0[30] ^= 1 }
        }
        if hasIndex {
            try bench.open().volume.close()
            #expect(try bench.scratch.bytes("1.dat").prefix(8) == bytes.prefix(8))
        } else {
            #expect(throws: NeedleError.self) { try bench.open() }
        }
        #expect(bench.indexFile == index)
        try bench.scratch.write("1.dat", bytes)
        let (volume, _) = try bench.open()
        defer { volume.close() }
        #expect(try volume.get(1) == HiddenDamageTests.sparse)
    }

    @Test func compactionOfADamagedVolumeAsksForItsIndex() throws {
        let (bench, record, _) = try make(isKilled: false)
        bench.removeIndexes()
        try bench.scratch.write("vol_dir.uuid", [])
        try zero(bench, record.lowerBound..<record.lowerBound + 16)
        let path = bench.scratch.path
        let bytes = try bench.scratch.bytes("1.dat")
        let error = #expect(throws: NeedleError.self) {
            try OfflineCompaction.run(in: OfflineDirectory(path), name: bench.name, logger: quiet)
        }
        #expect(error?.description.contains("-dir.idx") == true)
        #expect(try bench.scratch.bytes("1.dat") == bytes)
        let report = try OfflineCompaction.run(
            in: OfflineDirectory(path), indexDirectory: path, name: bench.name, bytesPerSecond: 0,
            logger: quiet)
        #expect(report.revision == 1)
    }

    @Test(arguments: [false, true])
    func aFileWithAZeroedHeaderCanBeReplacedAfterCompaction(isDeleted: Bool) throws {
        let (bench, record, _) = try make(isKilled: false)
        try zero(bench, record.lowerBound..<record.lowerBound + 16)
        _ = try OfflineCompaction.run(
            in: OfflineDirectory(bench.scratch.path), name: bench.name, logger: quiet)
        let (volume, _) = try bench.open()
        defer { volume.close() }
        #expect(throws: NeedleError.self) { try volume.get(1) }
        if isDeleted { try volume.drop(1) } else { try volume.put(1, [7]) }
        #expect(try volume.get(1) == (isDeleted ? nil : [7]))
    }

    enum Loss: CaseIterable { case nothing, unnoticed, noticed, accepted, index }

    @Test(arguments: Loss.allCases)
    func compactionConsultsTheIndexInAnotherDirectory(_ loss: Loss) throws {
        let data = Scratch()
        let indexes = Scratch()
        var directory = StoreConfiguration.Directory(path: data.path, maxVolumes: 1)
        directory.indexPath = indexes.path
        var configuration = StoreConfiguration(directories: [directory])
        configuration.keepsInventory = true
        configuration.openWaitSeconds = 60
        func serve(_ body: (VolumeStore) throws -> Void) throws {
            let store = try VolumeStore(configuration, logger: quiet)
            defer { store.close() }
            try body(store)
        }
        try serve { store in
            let volume = try store.create(
                1, collection: "", replication: .single, ttl: .none, diskType: "")
            try volume.put(1, [1])
            try volume.drop(1)
        }
        if loss != .nothing { try data.edit("1.dat") { $0.removeLast(32) } }
        if loss == .noticed { try serve { _ in } }
        if loss == .accepted { try serve { $0.volume(1)?.setReadOnly(nil) } }
        if loss == .index { Scratch.remove(indexes.path) }
        let names = indexes.names
        do throws(NeedleError) {
            let name = VolumeName(collection: "", id: 1)
            _ = try OfflineCompaction.run(
                in: OfflineDirectory(data.path), name: name, logger: quiet)
            #expect(loss == .nothing)
        } catch {
            let problem = loss == .index ? "cannot be read" : "shows that data was lost"
            #expect(loss != .nothing)
            #expect(error.description.contains("\(problem); pass the server's -dir.idx"))
        }
        #expect(indexes.names == names)
    }
}
