import Bytes
import LMDB
import Model
import Platform
import TestSupport
import Testing

@testable import Needles

/// What makes new needles cheap must not lose one, nor take an old one for new.
@Suite struct NewKeysTests {
    @Test func theRecentMapAgreesWithADictionary() {
        var seed = Seed("recent map")
        var map = RecentMap()
        var model = [NeedleKey: IndexEntry]()
        for size in UInt32(1)...20_000 {
            if size == 500 {
                map = map.successor
                model = [:]
            }
            let small = seed.next() % 3000
            let key = [small, small << 40, .max - small][Int(size % 3)]
            #expect(map[key] == model[key])
            model[key] = IndexEntry(offset: 8, size: size)
            map.set(key, IndexEntry(offset: 8, size: size))
        }
        #expect(map.ascending.elementsEqual(model.ascending, by: ==))
    }

    @Test func aKeyBetweenOthersIsKnownOnceItIsInTheIndex() throws {
        let bench = Bench()
        let volume = try bench.create()
        for key: NeedleKey in [10, 100, 50, 11, 49, 1, 99] {
            try volume.put(key, [1])
            try volume.checkpoint()
            #expect(throws: NeedleError.self) { try volume.put(key, [2], cookie: 7) }
        }
        try volume.put(30, [1])
        for key: NeedleKey in [11, 49] {
            #expect(throws: NeedleError.self) { try volume.put(key, [2], cookie: 7) }
        }
        volume.close()
    }

    @Test(arguments: [NeedleKey(20), 40])
    func aDamagedNeighbourVouchesForNoKeys(_ damaged: NeedleKey) throws {
        let scratch = Scratch()
        let index = try NeedleIndex(volume: 1, path: scratch.file("index"))
        defer { index.close() }
        // not by a commit, which would have the index forget what it knows
        func put(_ key: NeedleKey, checksumOf other: NeedleKey) throws {
            let words = IndexEntry(offset: 8, size: 1).words(for: other)
            try index.environment.write { transaction throws(LMDBError) in
                try transaction.put16(words.0, words.1, for: key, in: index.entries)
            }
        }
        try put(damaged, checksumOf: 7)
        #expect(try index.lookup(new: 30) == nil)
        try put(31, checksumOf: 31)
        #expect(try index.lookup(new: 31) != nil)
        #expect(throws: NeedleError.self) { try index.lookup(new: damaged) }
    }

    @Test func aDamagedLastKeyMisplacesNoOther() throws {
        let scratch = Scratch()
        let old = IndexEntry(offset: 8, size: 1)
        let new = IndexEntry(offset: 16, size: 2)
        var index = try NeedleIndex(volume: 1, path: scratch.file("index"))
        try index.commit((0x550001...0x5507d0).map { ($0, old) }, nil)
        index.close()
        let last: [UInt8] = [0, 0, 0, 0, 0, 0x55, 0x07, 0xd0]
        let place = try #require(try scratch.bytes("index").firstRange(of: last))
        try scratch.edit("index") { $0[place.upperBound - 2] ^= 4 }
        index = try NeedleIndex(volume: 1, path: scratch.file("index"))
        try index.commit([(0x5504b0, new)], nil)
        #expect(try index.lookup(0x5504b0) == new)
        index.close()
    }

    private func gather(
        _ key: NeedleKey, cookie: UInt32 = 0xc0ffee, in volume: Volume
    ) -> (isOwed: Bool, done: Completion<Bool>) {
        let done = Completion<Bool>()
        let content = NeedleContent(body: .bytes(ByteBuffer(bytes: pattern(key, 100))))
        let isOwed = volume.gather(key, cookie: cookie, content) {
            done.complete((try? $0.get()) != nil)
        }
        return (isOwed, done)
    }

    @Test func gatheredNeedlesShareOneWrite() throws {
        let disk = FaultyDisk()
        let bench = Bench(disk: disk)
        bench.sync = .none
        let volume = try bench.create()
        let before = disk.count(.write, "1.dat")
        let writes = [1, 3, 2].map { gather($0, in: volume) } + [gather(3, cookie: 7, in: volume)]
        #expect(writes.allSatisfy { $0.isOwed })
        #expect(try volume.get(1) == nil)
        volume.commitGathered()
        #expect(writes.map { $0.done.wait() } == [true, true, true, false])
        #expect(disk.count(.write, "1.dat") == before + 1)
        #expect(try volume.get(3) == pattern(3, 100))
        volume.close()
    }

    @Test func aLargeBatchKnowsEachOfItsKeys() throws {
        let bench = Bench()
        bench.sync = .none
        let volume = try bench.create()
        let keys = NeedleKey(1)...80
        let own = (Array(keys) + keys).map { gather($0, in: volume) }
        let foreign = keys.map { gather($0, cookie: 7, in: volume) }
        try volume.drop(1)
        #expect(own.allSatisfy { $0.done.wait() } && foreign.allSatisfy { !$0.done.wait() })
        for key in keys { #expect(try volume.get(key) == (key == 1 ? nil : pattern(key, 100))) }
        volume.close()
    }

    @Test(arguments: [SyncMode.always, .none])
    func nobodyWaitsForWhoGathers(_ sync: SyncMode) throws {
        let bench = Bench()
        bench.sync = sync
        let volume = try bench.create()
        #expect(gather(1, in: volume).isOwed == (sync == .none))
        try volume.drop(1)
        let last = gather(2, in: volume)
        volume.close()
        #expect(last.done.wait())
        volume.commitGathered()
        #expect(!gather(3, in: volume).done.wait())
        let (again, _) = try bench.open()
        #expect(try again.liveSet() == [2: pattern(2, 100)])
        again.close()
    }
}
