import TestSupport
import Testing

@testable import LMDB

@Suite struct RestingLookupTests {
    @Test func aLookupWithoutATransactionAgreesWithLMDB() throws {
        var seed = Seed("resting lookups")
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        var options = Environment.Options(tables: ["needles", "meta"])
        options.restsBetweenWrites = true
        options.mapSize = 256 << 10
        let environment = try Environment(path: directory.file("index.lmdb"), options: options)
        let table = try environment.table("needles")
        let other = try environment.table("meta")
        var keys: [UInt64] = [0, .max]
        // The rounds grow the tree to three levels, and overwrite every earlier value.
        for count in [0, 50, 2000, 30_000] {
            keys += (0..<count).map { _ in seed.next() >> (seed.next() % 48) }
            let round = seed.next()
            try environment.write { transaction throws(LMDBError) in
                for key in keys { try transaction.put16(round, ~key, for: key, in: table) }
            }
            #expect(environment.restingValue16(for: 0, in: table)?.0 == nil)
            environment.rest()
            #expect(environment.restingValue16(for: 0, in: other)?.0 == nil)
            for key in keys.prefix(3000).flatMap({ [$0 &- 1, $0, $0 &+ 1] }) {
                let expected = try environment.value16(for: key, in: table).map { [$0.0, $0.1] }
                let found = environment.restingValue16(for: key, in: table).map { [$0.0, $0.1] }
                try #require(found == expected, "key \(key)")
            }
        }
        #expect(try environment.statistics(of: table).depth == 3)
    }
}
