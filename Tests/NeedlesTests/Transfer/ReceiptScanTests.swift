import Locks
import Model
import Platform
import Testing

@testable import Needles

@Suite(.timeLimit(.minutes(3))) struct ReceiptScanTests {
    enum Course: CaseIterable { case intact, damaged, abandoned }

    @Test(arguments: Course.allCases) func aCopyIsReadBackOnlyIfItIsDamaged(_ course: Course) throws
    {
        let bench = Bench()
        let source = try bench.create()
        let large = pattern(1, 1_500_000)
        for key in NeedleKey(1)...5 {
            try source.put(key, large)
            try source.put(10 + key % 3, pattern(key, 100))
        }
        let announced = source.snapshot.length
        _ = try source.drop(2)
        let data = source.snapshot
        var bytes = try data.read(at: 0, count: Int(data.length))
        if course == .damaged { bytes[4_000_000] ^= 1 }

        let scratch = Scratch()
        let disk = FaultyDisk()
        var configuration = StoreConfiguration(directories: [
            .init(path: scratch.path, maxVolumes: 1)
        ])
        configuration.disk = disk
        let store = try VolumeStore(configuration, logger: quiet)
        defer {
            source.close()
            withExtendedLifetime((bench, scratch)) { store.close() }
        }
        let incoming = try store.receive(
            source.id, collection: "", diskType: "", length: announced, isThin: false,
            isForLeader: true)
        try incoming.grow(to: data.length)
        for start in stride(from: 0, to: bytes.count, by: 700_001) {
            try incoming.write(Array(bytes[start...].prefix(700_001)), at: UInt64(start))
            guard course == .abandoned, start > 2_000_000 else { continue }
            incoming.abandon()
            #expect(scratch.names.filter { $0.hasPrefix("\(source.id).") } == [])
            return
        }
        var rows = try source.legacyIndex(width: nil)
        var index: [UInt8] = []
        while let piece = try rows.next() { index += piece }
        try incoming.writeIndex(index, at: 0)
        var origin = CopyOrigin()
        origin.indexedLength = data.length
        #expect(try incoming.check(origin) == (course == .damaged ? [3] : []))
        let bytesRead = disk.bytesRead.withLock { $0 }
        #expect(course == .damaged ? bytesRead > bytes.count : bytesRead < 100_000)
        let copy = try incoming.finish(info: nil)
        for key: NeedleKey in [1, 2, 4, 5, 10, 11, 12] {
            let isSame = try copy.get(key) == source.get(key)
            #expect(isSame, "key \(key)")
        }
        #expect(copy.currentIndex.blockRow(5) != nil)
    }
}
