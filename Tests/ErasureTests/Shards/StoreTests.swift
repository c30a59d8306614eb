import Erasure
import Model
import Needles
import Platform
import ReplicaControl
import Locks
import Testing

@testable import DiskSupport
@testable import Shards

@Suite struct ShardStoreTests {
    private let all: Holders
    /// The holder of a parity shard, which no ordinary read touches.
    private var server: Holder { all[5] }

    init() throws { all = try Holders() }

    private func remove(_ status: ShardStatus) throws {
        _ = try server.host.perform(.remove(status.id, nonce: status.nonce))
    }

    private func scrub(after seconds: UInt64) {
        all.seconds += seconds
        _ = server.host.scrub(directory: 0)
        server.host.tick(directory: 0)
    }

    @Test func aRemovalIsVoidOnceAnyoneMayRelyOnTheShard() throws {
        let events: [() throws -> Void] = [
            { try server.verify(5) }, server.restart, { try all.sample.store(5, on: server.host) },
        ]
        for event in events {
            let old = try #require(server.status(5))
            try event()
            expectError(.stale, "meanwhile") { try remove(old) }
        }
        let status = try server.verify(5)
        for _ in 0..<2 {
            server.host.tick(directory: 0)
            try remove(status)
        }
        #expect(server.files.isEmpty)
        expectError(.notFound, "is not on this server") { try server.verify(5) }
    }

    @Test func aShardThatIsRemovedDuringItsCheckIsNotConfirmed() throws {
        let host = server.host
        let old = try server.verify(5)
        expectError(.failed, "during its check") {
            try host.perform(.verify(old.id)) { _ in
                _ = try? host.perform(.remove(old.id, nonce: old.nonce))
            }
        }
    }

    @Test func aCheckKeepsDamageThatAReadFindsBehindIt() throws {
        let read = ShardRead(
            volume: 7, encoding: all.sample.encoding, number: 5, firstPage: 0, pageCount: 1)
        let reply = try server.host.perform(.verify(all.sample.format.id(of: 5))) { [server] _ in
            if server.status(5)?.isDamaged == false { server.flip(5, page: 0) }
            _ = try? server.host.read(read)
        }
        #expect(reply.shards.map(\.isDamaged) == [true])
    }

    @Test func theScrubFindsDamageAndARestartKeepsIt() throws {
        server.flip(5, page: 7)
        scrub(after: Holders.scrubPeriod / 2 - 1)
        #expect(server.host.counters.scrubbedBytes == 0)
        server.restart()
        scrub(after: 1)
        #expect(server.host.counters.scrubbedBytes == 288)
        server.restart()
        #expect(server.status(5)?.isDamaged == true)
        server.flip(5, page: 7)
        #expect(try !server.verify(5).isDamaged)
    }

    @Test func aShardWithoutAMarkIsScrubbedSoon() {
        server.flip(5, page: 0)
        server.restart()
        scrub(after: 600)
        #expect(server.status(5)?.isDamaged == true)
    }

    @Test func aFailingScrubBecomesOverdueAndIsRetried() {
        server.disk.state.withLock { $0.isCut = true }
        scrub(after: Holders.scrubPeriod + 1)
        #expect(server.status(5)?.isScrubOverdue == true && server.status(5)?.isDamaged == false)
        server.disk.revive()
        scrub(after: Holders.scrubPeriod / 20)
        #expect(server.status(5)?.isScrubOverdue == false)
    }

    @Test func aTruncatedOrDeletedFileIsNoticedWithoutARead() throws {
        try server.disk.open(server.path(5), .readWrite).truncate(to: 300)
        server.host.tick(directory: 0)
        #expect(server.status(5)?.isDamaged == true)
        all[0].condition = .down
        all[1].condition = .down
        #expect(all.base().outcome == "right")
        try server.disk.remove(server.path(5))
        server.host.tick(directory: 0)
        #expect(server.status(5) == nil)
    }

    @Test func aSecondCopyTakesOverFromADamagedOne() throws {
        server.put(all.sample.file(5), at: server.path(5, in: 1))
        server.restart()
        let first = try server.verify(5)
        server.flip(5, page: 0)
        all[0].condition = .down
        all[1].condition = .down
        #expect(all.base().outcome == "right")
        expectError(.stale, "meanwhile") { try remove(first) }
        #expect(first.diskID == 0 && server.status(5)?.diskID == 1)
    }

    @Test func emptyAndRenamedFilesAreReportedAsDamaged() throws {
        server.put([], at: server.path(0, in: 1))
        server.put(all.sample.file(2), at: server.path(1, in: 1))
        server.restart()
        #expect(server.host.shards.all.map(\.isDamaged) == [true, true, false])
        #expect(try server.verify(0).isDamaged)
        #expect(try all.base(on: 5).bytes() == all.sample.base)
    }

    @Test func onlyRecentlyUsedFilesStayOpen() throws {
        let reads = try (0...ShardStore.openLimit).map { number in
            let sample = try Sample(length: 8, ratio: "1+1", id: EncodingID(number + 2))
            try sample.store(0, on: server.host)
            return ShardRead(
                volume: 7, encoding: sample.encoding, number: 0, firstPage: 0, pageCount: 1)
        }
        for read in reads { _ = try server.host.read(read) }
        #expect(reads.indices.filter { server.host.readCached(reads[$0]) == nil } == [0])
    }
}
