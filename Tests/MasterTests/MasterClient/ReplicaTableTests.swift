import Model
import PeerCalls
import ReplicaControl
import TestSupport
import Testing

@testable import MasterClient
@testable import RPC

/// The table of replicas in a report, and the lookups that are scheduled from it.
@Suite struct ReplicaTableTests {
    @Test func theChangesSinceAnyEarlierCopyAreExact() {
        var random = Seed("replica table")
        var table = ReplicaTable()
        var model = [VolumeID: ListedReplica]()
        var copies = [(table, model)]
        for _ in 0..<300 {
            // Ids that are 251 apart share a page.
            let id = VolumeID(random.next() % 3) + 251 * VolumeID(random.next() % 4)
            let info = VolumeInfo(id: id, maxKey: random.next())
            model[id] = random.next() % 3 == 0 ? nil : ListedReplica(info: info, status: nil)
            table[id] = model[id]
            let (old, before) = copies[Int.random(in: copies.indices, using: &random)]
            let (changed, removed) = table.changes(since: old)
            let all = model.values.sorted { $0.info.id < $1.info.id }
            let keys = all.map(\.info.maxKey).filter { $0 < ServerReport.masterKeyLimit }
            #expect(table.all == all && table.count == all.count)
            #expect(table.largestMasterKey == (keys.max() ?? 0))
            #expect(changed == all.filter { before[$0.info.id] != $0 })
            #expect(removed.map(\.info.id) == before.keys.filter { model[$0] == nil }.sorted())
            copies.append((table, model))
        }
    }

    @Test func lookupsAreRetriedSoonAndRefreshedAtALimitedRate() {
        var table = ReplicaTable()
        var schedule = LookupSchedule()
        for id in VolumeID(1)...301 {
            let info = VolumeInfo(id: id, replication: ReplicaPlacement(stored: id > 300 ? 0 : 1))
            table[id] = ListedReplica(info: info, status: nil)
        }
        let start = ContinuousClock.now
        func lookUp(at seconds: Double) -> [VolumeID] {
            let now = start + .seconds(seconds)
            schedule.update(table, now: now)
            let due = schedule.takeDue(now: now)
            for id in due { schedule.finish(id, found: id == 7 ? 1 : 2, now: now) }
            return due
        }
        let first = [0, 0, 0].map { lookUp(at: $0).count }
        let retries = [0.5, 1, 1.5].map { lookUp(at: $0) }
        table[7] = nil
        let refreshes = [599, 600, 609, 610].map { lookUp(at: $0).count }
        #expect(first == [256, 44, 0])
        #expect(retries == [[7], [], [7]])
        #expect(refreshes == [0, 256, 0, 43])
    }
}
