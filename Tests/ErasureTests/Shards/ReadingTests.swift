import Erasure
import Model
import Needles
import Platform
import ReplicaControl
import TestSupport
import Testing

@testable import DiskSupport
@testable import Shards

@Suite struct ShardReadingTests {
    private let all: Holders

    init() throws { all = try Holders() }

    @Test func damageInEveryShardIsReadAroundAndRepaired() throws {
        for number in 0..<6 { all[number].flip(number, page: number) }
        all[1].flip(1, at: 20)
        all[1].restart()
        #expect(all[1].status(1)?.isDamaged == true && all[1].status(1)?.ratio == nil)
        #expect(try all.base(on: 2).bytes() == all.sample.base)
        #expect(
            all[2].host.counters.reconstructedBytes == 128 && all[0].status(0)?.isDamaged == true)
        for number in 0..<6 {
            _ = try all[0].host.perform(all.rebuild([number], to: number))
            #expect(all[number].files.map(all[number].disk.content) == [all.sample.file(number)])
            #expect(all[number].status(number)?.isDamaged == false)
        }
    }

    @Test func aPageIsDamagedOnlyIfNothingElseCouldHaveIt() throws {
        try all.sample.store(2, on: all[6].host)
        for number in 0..<3 { all[number].flip(number, page: 0) }
        let base = all.base(on: 5)
        #expect(base.outcome == "right")
        all[6].condition = .hung
        #expect(base.outcome == "unreachable")
        all[6].condition = .up
        all[6].flip(2, page: 0)
        all.seconds += 5
        #expect(base.outcome == "damaged")
        #expect(try base.bytes(32..<128) == Array(32..<128))
        all.hasLeader = false
        #expect(base.outcome == "unreachable")
        all.hasLeader = true
        all[1].isDiskStalled = true
        #expect(base.outcome == "unreachable")
        all[1].condition = .down
        #expect(all.base().outcome == "unreachable")
    }

    @Test func aShardOfARepeatedRequestIsNeverRead() throws {
        all[0].put(try Sample(length: 1000, modulus: 9).file(0), at: all[0].path(0))
        all[0].restart()
        #expect(all.base().outcome == "right" && all.base(on: 0).outcome == "right")
        #expect(all[0].status(0)?.checksum != all.sample.encoding.checksums[0])
        _ = try all[0].host.perform(all.rebuild([0], to: 0))
        #expect(all[0].disk.content(all[0].path(0)) == all.sample.file(0))
    }

    @Test func onlyAnOccasionalReadWaitsForASilentServer() {
        let base = all.base()
        all[0].condition = .hung
        for probes in 1...2 {
            for _ in 0..<3 { #expect(base.outcome == "right") }
            #expect(all[0].fetchesReceived == probes)
            all.seconds += 5
        }
        all[0].condition = .up
        for _ in 0..<3 { #expect(base.outcome == "right") }
        #expect(all[0].fetchesReceived == 5)
    }

    @Test func anUnreadableBaseFailsQuicklyAndRecovers() {
        let base = all.base()
        all[0].condition = .hung
        all[1].condition = .down
        all[2].condition = .down
        let start = all.seconds
        for _ in 0..<3 { #expect(base.outcome == "unreachable") }
        #expect(all.seconds == start + 10)
        all[1].condition = .up
        #expect(base.outcome == "right")
    }

    @Test func theHoldersAreRememberedWithoutMasters() {
        let base = all.base()
        all[6].host.refreshLocations()
        // A new leader does not know the servers yet, and then fails too.
        for server in all.servers { server.condition = .down }
        all.seconds += 1000
        all[6].host.refreshLocations()
        for server in all.servers { server.condition = .up }
        all.hasLeader = false
        #expect(base.outcome == "right" && all.base(on: 5).outcome == "unreachable")
    }

    @Test func theHoldersAreRememberedAcrossRestartsUntilTheBaseIsGone() {
        func tick() {
            all[6].host.refreshLocations()
            for directory in 0..<2 { all[6].host.tick(directory: directory) }
        }
        withExtendedLifetime(all.base(), tick)
        all.hasLeader = false
        for _ in 0..<2 {
            all[6].restart()
            // The volume is still being opened.
            tick()
            #expect(all.base().outcome == "right")
        }
        all.hasLeader = true
        withExtendedLifetime(all.base(), tick)
        tick()
        #expect(all[6].files == [])
    }

    @Test func wrongSavedLocationsCauseNoWrongRead() {
        let line = "7 1 0=holder:2 1=holder:3 2=holder:4 3=holder:5 200=holder:1\n"
        all[6].put(Array(line.utf8), at: "/0/\(SavedLocations.fileName)")
        all[6].restart()
        let base = all.base()
        all.hasLeader = false
        #expect(base.outcome == "unreachable")
        all.hasLeader = true
        #expect(base.outcome == "right")
    }

    @Test func theSavedLocationsOfTheFixtureAreRead() throws {
        let bytes = try #require(Files.read("\(Repository.fixtures)/shards/shards.locations"))
        let saved = SavedLocations(parsing: Array("7\n\n-1 1 0=a:1\n".utf8) + bytes)
        let id = ShardID(volume: 7, encoding: 0x0123_4567_89ab_cdef, number: 0)
        #expect(saved.entries[id]?.map(\.server.grpc) == ["a:18080", "b:9", "[::1]:18081"])
        #expect(saved.bytes == bytes)
    }

    @Test func aMovedShardIsFound() throws {
        let base = all.base()
        all[6].host.refreshLocations()
        let old = try all[0].verify(0)
        _ = try all[5].host.perform(all.rebuild([0], to: 5))
        #expect(all[5].host.counters.reconstructedBytes == 0)
        _ = try all[0].host.perform(.remove(old.id, nonce: old.nonce))
        for _ in 0..<2 {
            #expect(base.outcome == "right" && all[6].host.counters.reconstructedBytes == 32)
            all.seconds += 1
            all[6].host.refreshLocations()
        }
    }

    @Test func impossibleReadsAreRefusedAndMarkNothing() throws {
        let host = all[0].host
        var read = ShardRead(
            volume: 7, encoding: all.sample.encoding, number: 0, firstPage: 4, pageCount: 4)
        #expect(host.readCached(read) == nil)
        #expect(
            try [host.read(read), host.readCached(read)].allSatisfy {
                $0 == all.sample.pieces[0][1]
            })
        read.encoding.baseSize += 8
        expectError(.notFound, "another attempt") { try host.read(read) }
        for (first, count) in [(-1, 1), (0, 0), (8, 1), (0, 65), (Int.max, 1), (1, Int.min)] {
            read.firstPage = first
            read.pageCount = count
            expectError(.refused, "it has 8, and a read takes 1 to 64") { try host.read(read) }
        }
        read.number = 6
        expectError(.refused, "is 4+2, and has no shard 6") { try host.read(read) }
        read.encoding.checksums = []
        expectError(.refused, "does not describe shards") { try host.read(read) }
        #expect(host.base(read.encoding, of: 7).outcome == "unreachable")
        #expect(all[0].status(0)?.isDamaged == false)
    }

    @Test func aCancelledExtractionLosesNothing() throws {
        let extraction = ShardExtraction(
            volume: Holders.name, diskType: "", encoding: all.sample.encoding,
            sources: all.locations().suffix(4), acceptsLoss: true)
        #expect(try all[6].host.perform(.extract(extraction)).lostFiles == 0)
        all[6].host.interrupt()
        expectError(.failed, "is stopping") { try all[6].host.perform(.extract(extraction)) }
    }
}
