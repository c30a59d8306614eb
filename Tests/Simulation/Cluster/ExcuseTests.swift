import Platform
import Testing

/// The list of the simulator's excuses, and their bounds.
@Suite struct ExcuseTests {
    private func lines(of page: String) throws -> [Substring] {
        let root = String(#filePath.dropLast("Tests/Simulation/Cluster/ExcuseTests.swift".count))
        return String(decoding: try PosixDisk().readFile(root + page), as: UTF8.self).split(
            separator: "\n")
    }

    @Test func theDesignListsTheSameLostChanges() throws {
        let names = try lines(of: "docs/design/lost-changes.md").filter { $0.hasPrefix("| ") }
            .map { String($0.dropFirst(2).prefix { $0 != "|" }.dropLast()) }
        #expect(names.filter { $0 != "Case" } == Excuse.documented.map(\.rawValue))
    }

    @Test func theGuaranteesHaveALineForEachLostChange() throws {
        let section = try lines(of: "docs/guarantees.md").drop { $0 != "### A change can be lost" }
            .dropFirst().prefix { !$0.hasPrefix("#") }
        #expect(section.count { $0.hasPrefix("- ") } == Excuse.documented.count)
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
