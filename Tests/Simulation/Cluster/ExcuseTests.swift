import Platform
import Testing

/// The list of the simulator's excuses, and their bounds.
@Suite struct ExcuseTests {
    @Test func theGuaranteesListTheSameLostChanges() throws {
        let root = String(
            #filePath.dropLast("Tests/Simulation/Cluster/ExcuseTests.swift".count))
        let text = String(
            decoding: try PosixDisk().readFile(root + "docs/guarantees.md"), as: UTF8.self)
        let names = text.split(separator: "\n").drop { $0 != "### Lost changes" }.dropFirst()
            .prefix { !$0.hasPrefix("#") }.filter { $0.hasPrefix("| ") }
            .map { String($0.dropFirst(2).prefix { $0 != "|" }.dropLast()) }
        #expect(names.filter { $0 != "Case" } == Excuse.documented.map(\.rawValue))
    }

    @Test(arguments: Excuse.allCases) func anExcuseForManyKeysOfOneSeedIsOverused(_ excuse: Excuse)
    {
        var coverage = Coverage()
        coverage.count("seeds")
        for _ in 0..<50 { coverage.note(excuse, in: 1) }
        #expect(coverage.overusedExcuses == [excuse])
    }

    @Test(arguments: Excuse.allCases) func anExcuseThatEverySeedNeedsIsOverused(_ excuse: Excuse) {
        var coverage = Coverage()
        coverage.count("seeds", 50)
        for seed in UInt64(0)..<50 { coverage.note(excuse, in: seed) }
        #expect(coverage.overusedExcuses == [excuse])
    }
}
