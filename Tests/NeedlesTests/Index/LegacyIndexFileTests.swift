import Bytes
import Model
import Platform
import Testing

@testable import Needles

/// What a stop leaves for SeaweedFS: an index that it reads, and never one that is out of date.
@Suite struct LegacyIndexFileTests {
    /// A store with volume 1, which SeaweedFS's build is known to.
    private func open(
        _ scratch: Scratch, _ width: OffsetWidth? = .five, disk: any Disk = PosixDisk(),
        indexes: Scratch? = nil, seconds: Double = 60
    ) throws -> VolumeStore {
        var configuration = StoreConfiguration(
            directories: [.init(path: scratch.path, maxVolumes: 10, indexPath: indexes?.path)])
        configuration.commitThreads = 2
        configuration.openWaitSeconds = 60
        configuration.disk = disk
        configuration.legacyIndexSeconds = seconds
        let store = try VolumeStore(configuration, logger: quiet)
        if let width { store.tell(width) }
        return store
    }

    private func make(_ store: VolumeStore, _ id: VolumeID = 1) throws -> Volume {
        try store.create(id, collection: "", replication: .single, ttl: .none, diskType: "")
    }

    /// Some files, one of them empty, one deleted, one replaced.
    private func fill(_ volume: Volume) throws {
        for key in NeedleKey(1)...5 { try volume.put(key, pattern(key, 100)) }
        try volume.put(6, [])
        try volume.drop(2)
        try volume.put(3, pattern(33, 10))
    }

    /// The files that SeaweedFS finds by a `.idx`: size by key.
    private func files(
        _ scratch: Scratch, _ name: String = "1", indexes: Scratch? = nil, width: OffsetWidth
    ) throws -> [NeedleKey: Int32] {
        let file = try PosixDisk().open(scratch.file("\(name).dat"), .read)
        let index = try #require(
            try LegacyIndex(
                opening: (indexes ?? scratch).file("\(name).idx"), on: PosixDisk(),
                data: try DataFile(volume: 1, opening: file), declared: nil))
        #expect(index.width == width.rowBytes && index.tornBytes == 0)
        var found: [NeedleKey: Int32] = [:]
        try index.forEachRow { (row) throws(NeedleError) in
            found[row.key] = row.isDelete ? nil : row.size
        }
        return found
    }

    @Test(arguments: [OffsetWidth.four, .five], [false, true])
    func aStopLeavesAnIndexWithEmptyFiles(width: OffsetWidth, elsewhere: Bool) throws {
        let scratch = Scratch()
        let indexes = elsewhere ? Scratch() : nil
        var store = try open(scratch, width, indexes: indexes)
        try fill(try make(store))
        store.close()
        let found = try files(scratch, indexes: indexes, width: width)
        #expect(found.keys.sorted() == [1, 3, 4, 5, 6] && found[6] == Int32(Record.emptyFileSize))
        let index = try (indexes ?? scratch).bytes("1.idx")
        let before = try records(Bench(scratch)).count

        // a start without a change leaves it, and a change costs no more than a file's removal
        store = try open(scratch, nil, indexes: indexes)
        #expect(store.startReport.count == 1, "\(store.startReport)")
        #expect(try store.volume(1)?.get(6) == [])
        store.close()
        #expect(try (indexes ?? scratch).bytes("1.idx") == index)
        // nobody has to say again for whom it is
        store = try open(scratch, nil, indexes: indexes)
        try store.volume(1)?.put(7, [7])
        #expect(!(indexes ?? scratch).names.contains("1.idx"))
        #expect(try records(Bench(scratch)).count == before + 1)
        store.close()
        #expect(
            try files(scratch, indexes: indexes, width: width).keys.sorted() == [1, 3, 4, 5, 6, 7])
    }

    /// The record that the first release made of an empty file: only its metadata CRC tells it from
    /// a delete.
    private func earlierEmptyFile(_ key: NeedleKey) -> [UInt8] {
        var record = ByteBuffer()
        record.writeMultipleIntegers(UInt32(7), key, UInt32(0), UInt32(0), WallClock.nanoseconds)
        let crc = CRC32C.checksum(record.readableBytesSpan)
        record.writeInteger(Record.metaCRC(crc: crc, isDelete: false, room: 4))
        return Array(record.readableBytesView)
    }

    @Test func noneIsLeftWhereNobodyKnowsForWhom() throws {
        let scratch = Scratch()
        var store = try open(scratch, nil)
        try fill(try make(store))
        try make(store, 2).put(1, [1])
        // SeaweedFS loses nothing without
        #expect(store.handOver() == [])
        #expect(scratch.names.filter { $0.contains(".idx") } == [])
        // but with neither file it would not see the volume at all
        try PosixDisk().remove(scratch.file("2.vif"))
        try scratch.edit("1.dat") { $0 += earlierEmptyFile(8) }
        store = try open(scratch, nil)
        #expect(try store.volume(1)?.get(8, cookie: 7) == [])
        #expect(store.handOver() == [1])
        #expect(scratch.names.contains("2.vif"))
        // a volume that is gone tells, too
        try scratch.write("cold_7.vif", Array("{\n \"bytesOffset\": 4\n}".utf8))
        store = try open(scratch, nil)
        #expect(store.offsetWidth == .four && store.handOver() == [])
        #expect(try files(scratch, width: .four).count == 6)
    }

    @Test func aStopIsNotHeldUp() throws {
        let scratch = Scratch()
        var store = try open(scratch, seconds: 0)
        try fill(try make(store))
        store.close()
        #expect(scratch.names.filter { $0.contains(".idx") } == [])
        // what a process left that was killed while it wrote
        try scratch.write("1.idx.incoming", [1, 2, 3])
        store = try open(scratch)
        #expect(!scratch.names.contains("1.idx.incoming"))
        store.close()
        #expect(try files(scratch, width: .five).count == 5)
    }

    @Test(arguments: [DiskCall.create, .write, .sync, .rename])
    func aDiskThatFailsLeavesNone(call: DiskCall) throws {
        let scratch = Scratch()
        let disk = FaultyDisk()
        var store = try open(scratch, disk: disk)
        try fill(try make(store))
        disk.fail(call, "1.idx.incoming", code: 28, forever: true)
        store.close()
        #expect(scratch.names.filter { $0.contains(".idx") } == [])
        store = try open(scratch)
        #expect(try store.volume(1)?.get(6) == [])
        store.close()
    }

    @Test func whatTheOriginalAddsIsNoticed() throws {
        let scratch = Scratch()
        var store = try open(scratch)
        try fill(try make(store))
        store.close()
        // it writes an empty file: only its index tells that from a delete
        let end = UInt64(try scratch.bytes("1.dat").count)
        let before = try records(Bench(scratch)).count
        var record = ByteBuffer()
        record.writeMultipleIntegers(UInt32(0xc0ffee), UInt64(9), UInt32(0), UInt32(0))
        record.writeMultipleIntegers(WallClock.nanoseconds, UInt32(0))
        try scratch.edit("1.dat") { $0 += Array(record.readableBytesView) }
        var row = ByteBuffer()
        LegacyIndex.append(.init(key: 9, offset: end, size: 0), width: 17, to: &row)
        try scratch.edit("1.idx") { $0 += Array(row.readableBytesView) }

        store = try open(scratch)
        #expect(try store.volume(1)?.get(9) == [])
        try store.volume(1)?.put(10, [10])
        // the empty file of SeaweedFS was written down, ours was already
        #expect(try records(Bench(scratch)).count == before + 3)
        store.close()
        for name in scratch.names where !name.hasSuffix(".dat") {
            try PosixDisk().remove(scratch.file(name))
        }
        store = try open(scratch)
        #expect(try store.volume(1)?.get(9) == [] && store.volume(1)?.get(6) == [])
        store.close()
    }

    @Test func aCompactionUnderWayDoesNotOutdateIt() throws {
        let scratch = Scratch()
        let store = try open(scratch)
        let volume = try make(store)
        try fill(volume)
        try volume.compact()
        volume.finish()
        #expect(throws: NeedleError.closed(1)) { try volume.commitCompaction() }
        store.close()
        #expect(try files(scratch, width: .five).count == 5)
    }
}
