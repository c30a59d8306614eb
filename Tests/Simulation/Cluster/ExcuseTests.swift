import Platform
import Testing

/// The list of the simulator's excuses, and their bounds.
@Suite struct ExcuseTests {
    private func lines(of page: String) throws -> [Substring] {
        let root = String(#filePath.dropLast("Tests/Simulation/Cluster/ExcuseTests.swift".count))
        return String(decoding: try PosixDisk().readFile(root + page), as: UTF8.self).split(
            separator: "\n")
    }

    @Test func theDesignListsEveryExcuseWithItsBound() throws {
        let rows = try lines(of: "docs/internals/lost-changes.md")
            .filter { $0.hasPrefix("| ") && !$0.hasPrefix("| Case |") }
            .map { $0.dropFirst(2).dropLast(2).split(separator: " | ") }
        #expect(rows.map { String($0[0]) } == Excuse.allCases.map(\.rawValue))
        for (row, excuse) in zip(rows, Excuse.allCases) {
            let percent = try #require(row.last.flatMap { Double($0.dropLast(" %".count)) })
            #expect(abs(percent - 100 * excuse.share) < 0.001, "\(excuse)")
        }
    }

    @Test func theKnownLimitsHaveALineForEachLostChange() throws {
        let section = try lines(of: "docs/known-limits.md")
            .drop { $0 != "### A change can be lost" }
            .dropFirst().prefix { !$0.hasPrefix("#") }
        #expect(section.count { $0.hasPrefix("- ") } == Excuse.lostChanges.count)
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
