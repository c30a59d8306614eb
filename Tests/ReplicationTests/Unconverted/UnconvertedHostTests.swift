import Bytes
import Erasure
import Model
import Needles
import Platform
import ReplicaControl
import Shards
import Locks
import TestSupport
import Testing

@testable import DiskSupport

@Suite struct UnconvertedHostTests {
    /// The offsets in shard 0 of a byte of file 1's cookie, key, size, data and name.
    private static let cookie = 8
    private static let key = 19
    private static let size = 23
    private static let data = 28
    private static let name = 36

    private func failure(_ body: () throws -> Any?) -> StepError? {
        #expect(throws: StepError.self) { _ = try body() }
    }

    @Test(arguments: ["as written", "narrow rows", "no settings", "short shard", "four missing"])
    func everyHolderServesEveryFile(form: String) throws {
        let cluster = try HolderCluster { _, files in
            switch form {
            case "narrow rows":
                files["cold_1.ecx"] = files["cold_1.ecx"]?.enumerated().filter {
                    $0.offset % 17 != 12
                }.map(\.element)
            case "no settings": files["cold_1.vif"] = nil
            case "short shard": files["cold_1.ec00"]?.removeLast(1000)
            case "four missing":
                for end in ["00", "01", "10", "11"] { files["cold_1.ec" + end] = nil }
            default: break
            }
        }
        for holder in 0..<4 {
            let found = try [1, 3, 4, 5, 6, 9, 10].map { try cluster.read($0, on: holder) }
            #expect(found == ["file 1", "file 3", nil, nil, "", nil, nil])
        }
    }

    @Test(arguments: [cookie, key, size, data], [0, 3])
    func damageIsReadAround(offset: Int, missing: Int) throws {
        let cluster = try HolderCluster { _, files in
            files["cold_1.ec00"]?[offset] ^= 4
            if missing == 0 { files["cold_1.ec10"]?[offset] ^= 1 }
            for number in 0..<missing { files["cold_1.ec1\(number)"] = nil }
        }
        #expect(try cluster.read(1, on: 1) == "file 1")
    }

    @Test func tooFewShardsAreAnErrorAndNoMiss() throws {
        let cluster = try HolderCluster { _, files in files["cold_1.ec01"] = nil }
        cluster.stop(0)
        #expect(failure { try cluster.read(1, on: 1) }?.kind == .unreachable)
        cluster.start(0)
        #expect(try cluster.read(1, on: 1) == "file 1")
    }

    @Test func aHolderLearnsOfTheDeletesThatItMissed() throws {
        let cluster = try HolderCluster { _, files in files["cold_1.ecj"]? += [0, 0, 0] }
        cluster.stop(0)
        try cluster.delete(1, on: 1)
        cluster.start(0)
        #expect(try cluster.read(1, on: 0) == nil)
        _ = try cluster.host(2).answer(
            UnconvertedRequest(HolderCluster.name, .delete(2, version: 3)))
        cluster.state.withLock { $0.now += .seconds(30) }
        #expect(try cluster.read(2, on: 0) == nil)
        #expect(
            UnconvertedJournal.keys(in: try cluster.disk(0).readFile("/d/cold_1.ecj")) == [5, 1, 2])
    }

    @Test func aHolderThatIsBackIsAskedForItsDeletesAtOnce() throws {
        let cluster = try HolderCluster()
        #expect(try cluster.read(1, on: 1) == "file 1")
        _ = try cluster.host(0).answer(
            UnconvertedRequest(HolderCluster.name, .delete(1, version: 3)))
        cluster.stop(0)
        #expect(try cluster.read(2, on: 1) == "file 2")
        cluster.start(0)
        #expect(try cluster.read(1, on: 1) == nil)
    }

    @Test func aDeleteNeedsEveryHolderAndItsRetryReachesAll() throws {
        let cluster = try HolderCluster()
        cluster.disk(2).state.withLock { $0.isFull = true }
        #expect(failure { try cluster.delete(1, on: 1) }?.description.contains("No space") == true)
        cluster.disk(2).state.withLock { $0.isFull = false }
        try cluster.delete(1, on: 1)
        #expect(try cluster.host(2).volume(1)?.lists(1) == false)
    }

    @Test func deletesAreMarkedInTheIndexOfAnOldRelease() throws {
        let cluster = try HolderCluster { _, files in files["cold_1.vif"] = nil }
        cluster.stop(3)
        // File 5 is only in a journal, as after a crash during its delete.
        for key: NeedleKey in [1, 5] { try cluster.delete(key, on: 1) }
        cluster.start(3)
        #expect(try cluster.read(2, on: 3) == "file 2")
        for holder in 0..<4 {
            let bytes = try cluster.disk(holder).readFile("/d/cold_1.ecx")
            let marked = UnconvertedIndex.rows(in: bytes, rowBytes: 17).filter { $0.size == -1 }
            #expect(marked.map(\.key) == [1, 5])
        }
    }

    @Test func aTornMarkDoesNotStopAConversion() throws {
        let cluster = try HolderCluster { holder, files in
            if holder == 0 { files["cold_1.ecx"]?[16] = 0xFF }
            files["cold_1.ecj"] = UnconvertedJournal.bytes(of: [1])
        }
        _ = try cluster.host(1).perform(cluster.freeze())
        #expect(try cluster.converted(1) == nil)
        #expect(try cluster.converted(2).map(HolderCluster.text) == "file 2")
    }

    @Test func shardsOfAnotherEncodingSupplyNeitherBytesNorDeletes() throws {
        let cluster = try HolderCluster { holder, files in
            guard holder == 0 else { return }
            files["cold_1.vif"] = Array(#"{"ecShardConfig":{"encodeTsNs":"5"}}"#.utf8)
        }
        #expect(try cluster.read(5, on: 1) == "file 5")
        let refusal = failure { try cluster.host(1).perform(cluster.freeze()) }
        #expect(refusal?.description.contains("holder:0 are of another encoding") == true)
    }

    @Test func frozenShardsServeOnlyWhileTheLeaderNamesThem() throws {
        let cluster = try HolderCluster()
        _ = try cluster.host(3).perform(.freeze(HolderCluster.name, as: 7))
        cluster.start(3)
        #expect(try cluster.read(1, on: 3) == "file 1")
        for holder in [0, 3] {
            #expect(failure { try cluster.delete(2, on: holder) }?.kind == .refused)
        }
        cluster.state.withLock { $0.named = [1] }
        #expect(failure { try cluster.read(1, on: 3) }?.kind == .stale)
        #expect(failure { try cluster.delete(1, on: 0) }?.kind == .stale)
    }

    @Test(arguments: [false, true])
    func shardsDoNotServeWhileTheLeaderNamesNoServer(hasServed: Bool) throws {
        let cluster = try HolderCluster()
        if hasServed { #expect(try cluster.read(1, on: 0) == "file 1") }
        cluster.state.withLock {
            $0.named = []
            $0.now = .seconds(30)
        }
        for hasLeader in [true, false] {
            cluster.state.withLock { $0.hasLeader = hasLeader }
            // File 5 is deleted in the local journal, which is as outdated as the shards.
            for key: NeedleKey in [1, 5] {
                #expect(failure { try cluster.read(key, on: 0) }?.kind == .unreachable)
            }
        }
        cluster.state.withLock {
            $0.named = [1]
            $0.hasLeader = true
        }
        #expect(failure { try cluster.read(1, on: 0) }?.kind == .stale)
    }

    @Test(arguments: [false, true])
    func aHolderServesAsSoonAsTheLeaderNamesItAgain(isRefusedByDelete: Bool) throws {
        let cluster = try HolderCluster()
        #expect(try cluster.read(1, on: 0) == "file 1")
        cluster.state.withLock { $0.named = [] }
        if isRefusedByDelete {
            #expect(failure { try cluster.delete(1, on: 0) }?.kind == .unreachable)
        } else {
            cluster.state.withLock { $0.now += .seconds(30) }
        }
        #expect(failure { try cluster.read(1, on: 0) }?.kind == .unreachable)
        cluster.state.withLock { $0.named = nil }
        #expect(try cluster.read(1, on: 0) == "file 1")
    }

    @Test func shardsServeWithoutALeader() throws {
        let cluster = try HolderCluster()
        #expect(try cluster.read(1, on: 0) == "file 1")
        cluster.state.withLock {
            $0.hasLeader = false
            $0.now = .seconds(30)
        }
        #expect(try cluster.read(1, on: 0) == "file 1")
    }

    @Test(arguments: [1, cookie, data, name])
    func aConversionKeepsEveryDeleteAndNoDamage(offset: Int) throws {
        let cluster = try HolderCluster { holder, files in
            files["cold_1.ec00"]?[offset] ^= 4
            if holder == 2 { files["cold_1.ecj"] = UnconvertedJournal.bytes(of: [2]) }
            if holder == 3 { files["cold_1.ecx"]?[47..<51] = [255, 255, 255, 255] }
        }
        #expect(try cluster.host(1).perform(cluster.freeze()).lostFiles == 0)
        let found = try (1...6).map { try cluster.converted($0).map(HolderCluster.text) }
        #expect(found == ["file 1", nil, nil, nil, nil, ""])
        #expect(try cluster.converted(1)?.name == ByteBuffer(string: "1.txt"))
        #expect(cluster.state.withLock { $0.store }?.volume(1)?.replication == .single)
    }

    @Test(arguments: ["key", "sign", "length", "absent"])
    func aDamagedIndexNeedsForceAndIsOutvoted(fault: String) throws {
        let cluster = try HolderCluster { holder, files in
            guard holder == 0 else { return }
            switch fault {
            case "key": files["cold_1.ecx"]?[7] = 0
            case "sign": files["cold_1.ecx"]?[13] = 0x80
            default: files["cold_1.ecx"] = fault == "absent" ? nil : []
            }
        }
        let refusal = failure { try cluster.host(0).perform(cluster.freeze()) }
        #expect(refusal?.description.contains("-force converts what can be read") == true)
        _ = try cluster.host(0).perform(cluster.freeze(force: true))
        #expect(try cluster.converted(1) != nil && cluster.converted(5) == nil)
    }

    @Test func onlyForceGivesUpAFileAndNeverForAHolderThatIsDown() throws {
        let cluster = try HolderCluster { _, files in
            files["cold_1.ec00"]?[Self.data] ^= 4
            for number in 10..<14 { files["cold_1.ec\(number)"] = nil }
        }
        #expect(failure { try cluster.read(1, on: 1) }?.kind == .failed)
        #expect(failure { try cluster.host(1).perform(cluster.freeze()) }?.kind == .refused)
        let forced = try cluster.freeze(force: true)
        let interruption = failure { try cluster.host(1).perform(forced) { _ in cluster.stop(0) } }
        #expect(interruption?.kind == .unreachable)
        cluster.start(0)
        #expect(try cluster.host(1).perform(forced).lostFiles == 1)
        #expect(throws: NeedleError.self) { try cluster.converted(1) }
        #expect(try cluster.converted(2) != nil)
    }

    @Test func aPowerCutAtAnyPointUndoesNoDeleteOrFreeze() throws {
        var generator = SeededGenerator(seed: Seed("seal").value)
        var losses = SimulatedDisk.Losses()
        for count in 1... {
            let cluster = try HolderCluster()
            var isDeleted = false
            var isFrozen = false
            func convert() throws {
                let host = try cluster.host(1)
                guard host.hasShards(of: 1) else { return }
                if !isDeleted { try cluster.delete(1, on: 1) }
                isDeleted = true
                let shards = try host.perform(.freeze(HolderCluster.name, as: 7)).shards
                isFrozen = true
                #expect(
                    failure { try host.perform(.remove(shards[0].id, nonce: 0)) }?.kind == .stale)
                for shard in shards { _ = try host.perform(.remove(shard.id, nonce: shard.nonce)) }
            }
            cluster.disk(1).cut(after: count)
            guard (try? convert()) == nil else { return #expect(count > 20) }
            let disk = cluster.disk(1).afterPowerCut(&generator, counting: &losses)
            cluster.state.withLock { $0.disks[1] = disk }
            cluster.start(1)
            let host = try cluster.host(1)
            if isDeleted { #expect(try host.volume(1)?.lists(1) != true) }
            if isFrozen {
                #expect(host.frozenShards.isEmpty == host.entries.isEmpty)
            } else {
                #expect(try cluster.read(2, on: 1) == "file 2" && host.entries[0].encodedAt != 0)
            }
            try convert()
            #expect(try disk.list("/d").isEmpty, "cut at operation \(count)")
        }
    }

    @Test func expiredShardsAreRemoved() throws {
        let cluster = try HolderCluster { holder, files in
            files["cold_1.vif"] = Array(#"{"expireAtSec":"\#(3_999_999_999 + holder)"}"#.utf8)
        }
        for holder in 0..<2 { try cluster.host(holder).tick(trusting: 4_000_000_000) }
        #expect(try cluster.disk(0).list("/d").isEmpty && cluster.host(0).entries.isEmpty)
        #expect(try cluster.host(1).entries.map(\.expiresAt) == [4_000_000_000])
    }

    @Test func theRecordedSizeDecidesTheNumberOfLargeRows() {
        func shards(_ size: UInt64) -> [Int] {
            UnconvertedSettings(Array(#"{"datFileSize":"\#(size)"}"#.utf8)).layouts(
                shardSize: 1 << 30
            )
            .map { $0.extents(at: 12 << 20, length: 1)[0].shard }
        }
        #expect(shards(10 << 30 - 8) == [2] && shards(10 << 30 + 8) == [0])
        #expect(shards(10 << 30) == [0, 2] && Set(shards(0)) == [0, 2])
    }
}
