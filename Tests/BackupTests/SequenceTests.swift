import Glibc
import TestSupport
import Testing

@Suite(.serialized) struct SequenceTests {
    /// `BACKUP_COUNT` sets the number of seeds.
    @Test func `every complete generation restores whole, whatever was stopped when`() async throws
    {
        let count =
            unsafe getenv("BACKUP_COUNT").flatMap { UInt64(unsafe String(cString: $0)) } ?? 5
        let first = Seed("backup sequences").value
        for seed in first..<first + count {
            do {
                try await BackupSequence(seed: seed).run()
            } catch {
                Issue.record("WEED_TEST_SEED=\(seed):\n  \(error)")
                return
            }
        }
    }

    @Test(arguments: PlantedBug.allCases)
    func plantedBugsAreCaught(_ bug: PlantedBug) async throws {
        for seed in 1...40 as ClosedRange<UInt64> {
            do {
                try await BackupSequence(seed: seed, bug: bug).run()
            } catch let violation as BackupSequence.Violation {
                let reason = violation.description.split(separator: "\n").last ?? ""
                return print("\(bug) is caught by seed \(seed):\(reason.prefix(200))")
            }
        }
        Issue.record("no seed catches \(bug)")
    }
}
