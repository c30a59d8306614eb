import Model
import ReplicaControl
import Testing

/// The simulated sites have too few volumes to fill a page.
struct ChangeLogTests {
    @Test func aReaderMissesNothingThatChangesBetweenPages() {
        var log = ChangeLog(id: 7)
        for id in VolumeID(1)...5000 { log.note(id) }
        let first = log.page(after: ChangeCursor(log: 6, sequence: 99)) { $0 }
        #expect(first.entries == Array(1...4096) && first.hasMore)
        for _ in 0..<12_000 { log.note(1) }
        log.note(2)
        let second = log.page(after: first.cursor) { $0 == 2 ? nil : $0 }
        #expect(
            second.entries == Array(4097...5000) + [1] && second.removed == [2] && !second.hasMore)
        #expect(log.page(after: second.cursor) { $0 }.entries == [])
    }
}
