import Model
import TestSupport
import Testing

@testable import Replication

@Suite("The versions of recently changed keys")
struct VersionTableTests {
    @Test("no eviction lets a late change through, and a refused one passes when it is sent again")
    func eviction() {
        var seed = Seed("version eviction")
        var table = VersionTable(limit: 3)
        var newest: [NeedleKey: UInt64] = [:]
        var refusals = 0
        for step in 1...UInt64(5000) {
            let ref = KeyRef(volume: 1, key: seed.next() % 12)
            var version = step + seed.next() % 40
            if let bar = table.accept(version, of: ref) {
                refusals += 1
                guard seed.next() % 2 == 0 else { continue }
                version = bar + 1
                let again = table.accept(version, of: ref)
                #expect(again == nil)
            }
            #expect(version > (newest[ref.key] ?? 0))
            newest[ref.key] = version
        }
        #expect(refusals > 0 && refusals < 5000)
    }

    @Test("versions rise when the clock falls, and absurd ones are not believed")
    func rising() {
        var table = VersionTable(limit: 3)
        let first = table.next(wallClock: 1000)
        table.learn(.max)
        let refusal = table.accept(.max, of: KeyRef(volume: 1, key: 1))
        let second = table.next(wallClock: 5)
        table.learn(7000)
        let third = table.next(wallClock: 5)
        let fourth = table.next(wallClock: .max)
        #expect([first, refusal, second, third] == [1000, 1000, 1001, 7001])
        #expect(fourth < VersionTable.versionLimit)
    }
}
