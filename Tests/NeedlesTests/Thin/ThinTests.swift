import Bytes
import Glibc
import Model
import Platform
import Locks
import TestSupport
import Testing

@testable import DiskSupport
@testable import Needles

/// Each test starts with a full replica of the files 1 to 5.
@Suite final class ThinTests {
    private let bases = MemoryBases()
    private let clock = ManualClock()
    private let disk = FaultyDisk()
    private let bench: Bench
    private var volume: Volume

    init() throws {
        bench = Bench(
            volume: VolumeName(collection: "", id: 7), disk: disk, clock: { [clock] in clock.now })
        bench.sync = .none
        bench.bases = bases.provider
        volume = try bench.createReplicated()
        for key in NeedleKey(1)...5 { try volume.put(key, pattern(key, 300)) }
    }

    deinit { volume.close() }

    private var data: DataFile { volume.state.withLock { $0.generation.data } }

    private func encode() throws { try volume.rebase(to: bases.encode(volume)) }

    private func reopenWithoutIndex() throws {
        volume.close()
        bench.removeIndexes()
        volume = try bench.open().volume
    }

    private func isInBase(_ key: NeedleKey) throws -> Bool {
        data.isInBase(try #require(try volume.locate(key)?.1))
    }

    private func flip(_ offset: UInt64, bits: UInt8 = 0x80) throws {
        try bench.scratch.edit(bench.dataFile) { $0[Int(offset)] ^= bits }
    }

    private func lose(_ key: NeedleKey) throws {
        let offset = try #require(try volume.locate(key)?.1.offset)
        bases.state.withLock { $0.lost = offset + 150..<offset + 151 }
    }

    private func failure(_ body: () throws -> Any?) -> NeedleError? {
        do {
            _ = try body()
            return nil
        } catch {
            return error as? NeedleError
        }
    }

    private func makeStore(_ scratch: Scratch) throws -> VolumeStore {
        var configuration = StoreConfiguration(directories: [
            .init(path: scratch.path, maxVolumes: 1)
        ])
        configuration.bases = bases.provider
        return try VolumeStore(configuration, logger: quiet)
    }

    @Test func closingWaitsUntilARebaseHasRemovedItsFiles() throws {
        try encode()
        let closer = Mutex(SystemThread.Handle?.none)
        let wasCopyLeft = Mutex(Bool?.none)
        var request = RebaseRequest(to: nil)
        request.isCancelled = { [volume] in
            let copy = volume.paths.compaction
            guard PosixDisk().exists(copy), closer.withLock({ $0 == nil }) else { return false }
            let thread = SystemThread.start(name: "close") {
                volume.close()
                wasCopyLeft.withLock { $0 = PosixDisk().exists(copy) }
            }
            closer.withLock { $0 = thread }
            while !volume.committer.isClosed { usleep(1000) }
            // A close that does not wait has the time to return.
            for _ in 0..<200 where wasCopyLeft.withLock({ $0 == nil }) { usleep(1000) }
            return false
        }
        #expect(failure { try volume.prepareRebase(request) } == .closed(7))
        try #require(closer.withLock { $0 }).join()
        #expect(wasCopyLeft.withLock { $0 } == false)
        volume = try bench.open().volume
        #expect(try volume.get(5) == pattern(5, 300))
    }

    @Test func changesDuringAnEncodeSurviveEveryLaterStep() throws {
        try volume.put(6, [])
        try volume.put(7, [UInt8](repeating: 7, count: 5 << 20))
        let encoding = try bases.encode(volume)
        try volume.put(1, [1])
        try volume.drop(2)
        var prepared: PreparedRebase? = try volume.prepareRebase(RebaseRequest(to: encoding))
        try volume.put(3, [3])
        try volume.drop(4)
        // A vacuum has not checked the epoch.
        #expect(failure { try volume.commitCompaction() } != nil)
        let files = try volume.liveSet().mapValues(crc)
        let sum = volume.digest?.sum
        try prepared.take()?.commit()
        #expect(volume.base == encoding && volume.localSize < 2000)
        #expect(try volume.localSize == bench.scratch.bytes(bench.dataFile).count)
        let steps: [() throws -> Void] = [
            {}, reopenWithoutIndex, { try self.volume.compactAndCommit() }, reopenWithoutIndex,
            { try self.volume.rebase(to: nil) }, reopenWithoutIndex,
        ]
        for step in steps {
            try step()
            try volume.prepareFingerprints()
            #expect(try volume.liveSet().mapValues(crc) == files)
            #expect(volume.digest?.sum == sum)
        }
        #expect(volume.base == nil && volume.localSize == 0)
        // The last record deletes an unused key, but not 0, where SeaweedFS's index rebuild stops.
        let last = try bench.scratch.bytes(bench.dataFile).suffix(32)
        #expect(Array(last.dropFirst(4).prefix(8)) == [0, 0, 0, 0, 0, 0, 0, 8])
    }

    @Test func upkeepAndChangesNeedNoBase() throws {
        try volume.put(6, [])
        try volume.put(7, [7]) { $0.isChunkManifest = true }
        try encode()
        #expect(volume.info.garbageRatio == 0)
        let reads = bases.reads
        let since = volume.lastAppend
        #expect(failure { try volume.drop(1, cookie: 9) } == .cookieMismatch(7, 1, 9))
        #expect(failure { try volume.put(1, [1], cookie: 9) } == .cookieMismatch(7, 1, 9))
        try volume.drop(1)
        try volume.put(2, pattern(2, 300))
        #expect(try volume.drop(6) == 0)
        #expect(try volume.isChunkManifest(7, cookie: 0xc0ffee))
        #expect(try volume.cookie(of: 3)?.cookie == 0xc0ffee)
        var tail = VolumeTail(volume, since: since)
        #expect(try tail.next().records.count == 3)
        #expect(try volume.missing(since: since).range.lowerBound == data.baseSize + 32)
        try reopenWithoutIndex()
        try volume.compactAndCommit()
        try volume.repairIndex("a test asks for it")
        for isReading in [true, false] {
            #expect(try volume.scrub(isReading: isReading).problems == [])
        }
        #expect(try volume.hasIntactFile(3) && volume.isUnexpired(3))
        #expect(volume.info.garbageRatio > 0.3)
        #expect(bases.reads == reads)
    }

    @Test func anUnreachableBaseIsNotDamage() throws {
        try encode()
        bases.isUnreachable = true
        let errors = [
            failure { try volume.get(1) }, failure { try volume.storedRecord(1) },
            failure { try volume.rebase(to: nil, acceptsLoss: true) },
            failure { try volume.rebase(to: nil) },
            failure { try volume.snapshot.read(at: 0, count: 99) },
        ]
        for error in errors {
            #expect(error?.isBaseUnreachable == true)
            #expect(
                error?.description
                    == "volume 7: its erasure-coded data is unavailable: no holder answers")
        }
        #expect(volume.damagedKeys == [] && !volume.isReadOnly)
        bases.isUnreachable = false
        try volume.rebase(to: nil)
        #expect(try volume.get(1) == pattern(1, 300))
    }

    @Test func onlyForceGivesUpAFileBeyondRepair() throws {
        try encode()
        try lose(3)
        #expect(volume.readsAsDamaged(3))
        try volume.compactAndCommit()
        #expect(volume.damagedKeys == [3])
        #expect(failure { try volume.rebase(to: nil) } != nil && volume.base != nil)
        let sum = volume.digest?.sum
        #expect(try volume.rebase(to: nil, acceptsLoss: true) == 1)
        try reopenWithoutIndex()
        try volume.prepareFingerprints()
        #expect(volume.readsAsDamaged(3) && volume.digest?.sum == sum)
        for key: NeedleKey in [2, 4] { #expect(try volume.get(key) == pattern(key, 300)) }
    }

    @Test func aLostPageOfADeletedFileDoesNotStopADecode() throws {
        try encode()
        try lose(3)
        try volume.drop(3)
        #expect(try volume.rebase(to: nil) == 0)
        #expect(try volume.liveSet().keys.sorted() == [1, 2, 4, 5])
    }

    @Test func aBadBaseNeverReplacesAGoodRecord() throws {
        var bytes = try bench.scratch.bytes(bench.dataFile)
        bytes[100] ^= 1
        let encoding = bases.add(bytes, startedAt: .max)
        bases.state.withLock { $0.hasWrongParity = true }
        #expect(failure { try volume.rebase(to: encoding) } != nil && volume.base == nil)
        bases.state.withLock { $0.hasWrongParity = false }
        try bench.overwriteRecord(of: 2, in: volume)
        try volume.rebase(to: encoding)
        #expect(try !isInBase(1) && isInBase(2))
        for key: NeedleKey in [1, 2] { #expect(try volume.get(key) == pattern(key, 300)) }
    }

    @Test func aRebaseThatWouldChangeAKeyFails() throws {
        let encoding = try bases.encode(volume)
        try volume.drop(2)
        volume.close()
        var environment = bench.environment
        environment.rebaseRules.keepsRow = { _, _, _ in true }
        volume = try Volume.open(
            paths: bench.paths, environment: environment, diskID: 0, diskType: ""
        ).0
        #expect(failure { try volume.rebase(to: encoding) } != nil && volume.base == nil)
    }

    @Test func undeleteNeverFindsAnOlderVersion() throws {
        let encoding = try bases.encode(volume)
        for key: NeedleKey in [1, 2] {
            try volume.put(key, pattern(9, 300))
            try volume.drop(key)
            if key == 1 { try volume.compactAndCommit() }
        }
        clock.advance(seconds: 9)
        try volume.drop(3)
        try volume.rebase(to: encoding)
        try volume.put(4, [4])
        try volume.drop(4)
        try volume.compactAndCommit()
        try reopenWithoutIndex()
        try volume.prepareFingerprints()
        #expect(try volume.keyState(3)?.appendTime == clock.now)
        #expect(try volume.deletedFiles(from: 0, limit: 99).files.map(\.id.key) == [3])
        for key in NeedleKey(1)...4 {
            let found = try volume.lastVersion(key, cookie: 0xc0ffee)?.needle.allBytes()
            #expect(found == (key == 3 ? pattern(3, 300) : nil))
        }
    }

    @Test func filesExpireAsTheyWouldInAFullReplica() throws {
        func put(_ key: NeedleKey) throws {
            try volume.put(key, [1]) {
                $0.ttl = TimeToLive(minutes: 1)
                $0.lastModified = 5
            }
        }
        for key: NeedleKey in [6, 7] { try put(key) }
        let encoding = try bases.encode(volume)
        for key: NeedleKey in [1, 8] { try put(key) }
        clock.advance(seconds: 50)
        try put(7)
        clock.advance(seconds: 50)
        var prepared: PreparedRebase? = try volume.prepareRebase(RebaseRequest(to: encoding))
        try put(8)
        try prepared.take()?.commit()
        try reopenWithoutIndex()
        #expect(try [1, 6, 7, 8].map { try volume.get($0) } == [nil, nil, [1], [1]])
        #expect(failure { try volume.drop(6) } == .notFound(7, 6))
        try volume.rebase(to: nil)
        #expect(try !volume.isKnown(6))
    }

    @Test func conditionsSeeTheRecordInTheBase() throws {
        try encode()
        func change(_ key: NeedleKey, ifSeed seed: UInt64) -> NeedleError? {
            let done = Completion<Result<Void, NeedleError>>()
            let condition: NeedleCondition = { $0?.checksum == crc(pattern(seed, 300)) }
            if key == 1 {
                volume.delete(key, cookie: 0xc0ffee, condition: condition) {
                    done.complete($0.map { _ in })
                }
            } else {
                volume.write(key, cookie: 0xc0ffee, NeedleContent(seed: 9), condition: condition) {
                    done.complete($0.map { _ in })
                }
            }
            return failure { try done.wait().get() }
        }
        for key: NeedleKey in [1, 2] {
            bases.isUnreachable = true
            #expect(change(key, ifSeed: key)?.isBaseUnreachable == true)
            bases.isUnreachable = false
            #expect(change(key, ifSeed: 0) == .conditionFailed(7, key))
            #expect(change(key, ifSeed: key) == nil)
        }
        #expect(try volume.get(1) == nil && volume.get(2) == pattern(9, 100))
    }

    @Test func aPostponedChangeNeverUndoesALaterOne() throws {
        try encode()
        let gate = Completion<Bool>()
        let done = Completion<Result<WriteReceipt, NeedleError>>()
        volume.baseReaders.submit { _ = gate.wait() }
        volume.write(
            1, cookie: 0xc0ffee, NeedleContent(seed: 9), condition: { _ in true },
            completion: { done.complete($0) })
        try volume.drop(1)
        #expect(done.result == nil)
        gate.complete(true)
        #expect(failure { try done.wait().get() } == .overloaded(7))
        #expect(try volume.get(1) == nil)
    }

    @Test func aDamagedHeaderOrTableIsRestoredOrRefused() throws {
        try encode()
        let pages = try #require(data.thin?.table.header.pages)
        try flip(pages.lowerBound)
        #expect(failure { try volume.drop(1, cookie: 9) } == .cookieMismatch(7, 1, 9))
        try volume.drop(1)
        try flip(0)
        try volume.verifyRecords()
        volume.close()
        let file = try PosixDisk().open(bench.paths.data, .read)
        #expect(try ThinFormat.check(file, volume: 7) == 5)
        #expect(failure { try ThinFormat.check(file, volume: 8) } != nil)
        bench.removeIndexes()
        bases.isUnreachable = true
        for offset in [0, 2, 8, 30, 70, pages.lowerBound - 1, pages.upperBound - 1] {
            try flip(offset)
            #expect(failure { try bench.open() } != nil, "offset \(offset)")
            try flip(offset)
        }
        bases.isUnreachable = false
        try flip(pages.upperBound - 9)
        volume = try bench.open().volume
        #expect(try volume.liveSet().keys.sorted() == [2, 3, 4, 5])
    }

    @Test func aLostAppendixMakesTheReplicaIncomplete() throws {
        try encode()
        try volume.drop(1)
        volume.close()
        try data.file.truncate(to: data.baseSize)
        try reopenWithoutIndex()
        #expect(volume.isIncomplete && volume.mayBeOutdated(1))
        #expect(failure { try volume.rebase(to: nil) } != nil)
    }

    @Test func aFailedRebaseLeavesNothingBehind() throws {
        let encoding = try bases.encode(volume)
        let names = bench.scratch.names
        for call in [DiskCall.create, .reserve, .write, .sync, .truncate, .rename] {
            disk.fail { $0 == call && ($1.hasSuffix(".cpd") || call == .rename) ? ENOSPC : nil }
            #expect(failure { try volume.rebase(to: encoding) } != nil, "\(call)")
            #expect(volume.base == nil && bench.scratch.names == names)
        }
        disk.heal()
        try volume.rebase(to: encoding)
    }

    @Test func filesInAnyOrderAreFetchedInLargePieces() throws {
        let keys = (NeedleKey(1)...300).map { $0 &* 0x9e37_79b9_7f4a_7c15 } + [0, .max]
        for key in keys { try volume.put(key, pattern(key, 20)) }
        try encode()
        for key in keys { #expect(try volume.cookie(of: key)?.cookie == 0xc0ffee) }
        try volume.rebase(to: nil)
        #expect(bases.reads == 2)
        for key in keys { #expect(try volume.get(key) == pattern(key, 20)) }
    }

    @Test func aThinCopyNeedsNoSlotAndNoBase() throws {
        try encode()
        try volume.drop(1)
        let scratch = Scratch()
        let store = try makeStore(scratch)
        defer { store.close() }
        store.setShards(slots: 1, largestSet: 0, inDirectory: 0)
        #expect(failure { try IncomingTests.copy(volume, to: store) } != nil)
        let local = volume.snapshot.local
        let reads = bases.reads
        let incoming = try store.receive(
            7, collection: "", diskType: "", length: local.length, isThin: true)
        try incoming.write(local.read(at: 0, count: Int(local.length)), at: 0)
        let copy = try incoming.finish(info: nil)
        #expect(bases.reads == reads && copy.base == volume.base)
        #expect(try copy.liveSet() == volume.liveSet())
        try scratch.write("7.0000000000000001.s00", [1])
        try store.delete(7)
        #expect(scratch.names.filter { $0.hasPrefix("7.") } == ["7.0000000000000001.s00"])
    }

    @Test func aReplicaIsBuiltFromABaseAlone() throws {
        try volume.drop(1)
        try volume.put(6, pattern(6, 300))
        let encoding = try bases.encode(volume)
        let scratch = Scratch()
        let store = try makeStore(scratch)
        defer { store.close() }
        func build(acceptsLoss: Bool) throws -> Volume {
            try store.build(bench.name, diskType: "", bytes: 0) {
                try $0.extract(
                    bases.provider(bench.name, encoding), encoding, acceptsLoss: acceptsLoss)
                #expect($0.lostFiles == 1)
            }
        }
        try lose(6)
        #expect(failure { try build(acceptsLoss: false) }?.isBaseUnreachable == true)
        #expect(!scratch.names.contains { $0.hasPrefix("7.") })
        let built = try build(acceptsLoss: true)
        #expect(built.hold == .sealed && built.replication == volume.replication)
        #expect(built.readsAsDamaged(6) && !built.isIncomplete)
        #expect(try built.get(1) == nil && built.get(5) == pattern(5, 300))
    }

    @Test(arguments: [false, true])
    func anExtractionRecordsAGapWhereItCannotNameTheFiles(reachesEnd: Bool) throws {
        let all = try records(bench)
        let encoding = try bases.encode(volume)
        let target = Bench()
        let lost = all[1].offset + 150..<(reachesEnd ? all[4].end : all[3].offset + 150)
        bases.state.withLock { $0.lost = lost }
        var built = try Volume.build(
            paths: target.paths, environment: target.environment, diskID: 0, diskType: ""
        ) {
            try $0.extract(bases.provider(bench.name, encoding), encoding, acceptsLoss: true)
            #expect($0.lostFiles == 0)
        }
        built.close()
        target.removeIndexes()
        built = try target.open().volume
        defer { withExtendedLifetime(target) { built.close() } }
        #expect(built.lostBytes == all[reachesEnd ? 4 : 3].end - all[2].offset)
        #expect(built.readsAsDamaged(2) && built.mayBeOutdated(3) && built.mayBeOutdated(4))
        #expect(built.mayBeOutdated(5) == reachesEnd)
        #expect(try built.get(1) == pattern(1, 300))
    }

    @Test func aTerminatorDeletesNeitherKeyZeroNorAFile() throws {
        func lastKey(in scratch: Scratch) throws -> NeedleKey {
            try scratch.bytes("7.dat").suffix(28).prefix(8).reduce(0) { $0 << 8 | NeedleKey($1) }
        }
        try volume.reconcile([.lost(.max, fingerprint: 9)])
        #expect(try lastKey(in: bench.scratch) == 6)
        try volume.compactAndCommit()
        #expect(try lastKey(in: bench.scratch) == 6)
        let scratch = Scratch()
        let store = try makeStore(scratch)
        defer { store.close() }
        let keys: [NeedleKey] = [2, 1, 0, .max]
        _ = try store.build(bench.name, diskType: "", bytes: 0) {
            for key in keys { try $0.appendLost(key) }
        }
        #expect(try !keys.contains(lastKey(in: scratch)))
    }

    @Test func offlineToolsInspectOnlyTheIndex() throws {
        try encode()
        try volume.drop(1)
        volume.close()
        let path = bench.scratch.path
        let name = bench.name
        let names = bench.scratch.names
        let inspector = try IndexInspector(directory: path, name: name)
        #expect(try inspector.statistics().files == 4)
        #expect(try inspector.location(of: 2)?.cookie == 0xc0ffee)
        #expect(try inspector.verify().problems == [])
        bench.bases = nil
        let errors = [
            failure { try bench.open() },
            failure { try inspector.export(to: path + "/7.idx", .four) },
            failure { try VolumeContents(directory: path, name: name) },
            failure { try ReadOnlyVolume(directory: path, indexDirectory: nil, name: name) },
        ]
        for error in errors {
            #expect(error?.description.hasSuffix("weed volume decode 7") == true)
        }
        #expect(bench.scratch.names == names)
    }

    @Test func theStoredFormatIsThatOfTheFixture() throws {
        try volume.put(6, [])
        try volume.put(7, [7]) {
            $0.isChunkManifest = true
            $0.ttl = .longest
        }
        let encoding = try bases.encode(volume)
        try volume.put(1, [1])
        try volume.drop(1)
        try volume.drop(2)
        try volume.put(3, [3])
        try volume.rebase(to: encoding)
        let path = Repository.fixtures + "/thin/7.dat"
        let bytes = try bench.scratch.bytes("7.dat")
        #expect(Files.read(path) == bytes)
        try reopenWithoutIndex()
        #expect(try volume.liveSet().keys.sorted() == [3, 4, 5, 6, 7])
    }
}
