import Glibc
import Locks
import TestSupport
import Testing

@testable import DiskSupport
@testable import Needles

/// Power cuts over the real engine.
///
/// `SIMULATION_SEED` and `SIMULATION_COUNT` choose other seeds. Even seeds use direct writes.
@Suite struct SimulationTests {
    static func number(_ name: String) -> UInt64? {
        unsafe getenv(name).flatMap { unsafe UInt64(String(cString: $0)) }
    }

    /// Runs seeds on two threads; the first violation of each failing seed, and what was covered.
    static func run(
        _ seeds: Range<UInt64>, mutant: Mutant? = nil, stopsAtFirst: Bool = false,
        checksDigest: Bool = false, rebases: Bool = false, usesLibrary: Bool = false
    ) -> (failures: [(seed: UInt64, text: String)], coverage: Coverage) {
        let next = Mutex(seeds.lowerBound)
        let result = Mutex((failures: [(seed: UInt64, text: String)](), coverage: Coverage()))
        let work: @Sendable () -> Void = {
            while true {
                let seed = next.withLock { next -> UInt64? in
                    guard next < seeds.upperBound else { return nil }
                    defer { next += 1 }
                    return next
                }
                guard let seed else { return }
                if stopsAtFirst, result.withLock({ !$0.failures.isEmpty }) { return }
                let world = World(
                    seed: seed, mutant: mutant, checksDigest: checksDigest, isDirect: seed % 2 == 0)
                if rebases { world.bases = MemoryBases() }
                world.isLikeServer = !seed.isMultiple(of: 3)
                world.usesLibrary = usesLibrary || mutant?.libraryPhase != nil
                do {
                    try world.run()
                } catch {
                    result.withLock { $0.failures.append((seed, "\(error)")) }
                }
                world.open?.state.withLock { $0.generation }.index.close()
                result.withLock { $0.coverage.add(world.coverage) }
            }
        }
        let threads = (0..<2).map { _ in BackgroundThread(work) }
        for thread in threads { thread.join() }
        return result.withLock { ($0.failures.sorted { $0.seed < $1.seed }, $0.coverage) }
    }

    @Test func seedsHold() {
        let first = SimulationTests.number("SIMULATION_SEED") ?? 1
        let count = SimulationTests.number("SIMULATION_COUNT") ?? 2000
        let (failures, coverage) = SimulationTests.run(first..<first + count)
        for failure in failures.prefix(20) {
            print("seed \(failure.seed): \(failure.text)")
        }
        print("simulation: \(coverage)")
        #expect(failures.map(\.seed) == [])
        if count >= 1000 { #expect(coverage.missing == []) }
    }

    @Test(arguments: [false, true]) func digestsHold(rebases: Bool) {
        let first = SimulationTests.number("SIMULATION_SEED") ?? 1
        let count = SimulationTests.number("SIMULATION_COUNT") ?? (rebases ? 150 : 400)
        let (failures, coverage) = SimulationTests.run(
            first..<first + count, checksDigest: true, rebases: rebases)
        for failure in failures.prefix(20) {
            print("seed \(failure.seed): \(failure.text)")
        }
        #expect(failures.map(\.seed) == [])
        #expect(coverage.powerCuts > 0)
    }

    @Test func libraryCallsHold() {
        let first = SimulationTests.number("SIMULATION_SEED") ?? 1
        let count = SimulationTests.number("SIMULATION_COUNT") ?? 400
        let (failures, coverage) = SimulationTests.run(first..<first + count, usesLibrary: true)
        for failure in failures.prefix(20) {
            print("seed \(failure.seed): \(failure.text)")
        }
        print("library simulation: \(coverage.libraryEvents.sorted { $0.key < $1.key })")
        #expect(failures.map(\.seed) == [])
        guard count >= 400 else { return }
        let calls = ["batch", "conditional put", "short stream", "spooled stream"]
        let events =
            calls + calls.map { "cut \($0)" } + ["batch on a full disk", "false condition"]
        #expect(Set(coverage.libraryEvents.keys) == Set(events))
    }

    /// Seeds that found something once: torn headers taken for whole records, bytes of a failed
    /// batch that came back, a rename that a kill had left unsynced; and one that the simulation was
    /// too strict with, about damage that is remembered.
    ///
    /// Of the last three, one made the search for a metadata CRC endless, one left a write that
    /// looked like a delete, and one had torn pairs under a short metadata CRC that matched.
    @Test(arguments: [
        11, 13, 17, 106, 113, 334, 566, 603, 1041, 1139, 1585, 1661, 10728, 31671, 325_951_073,
        764_749_273, 852_022_412, 852_022_417,
    ])
    func seedsThatFailedOnceHold(_ seed: UInt64) throws {
        for isDirect in [false, true] { try World(seed: seed, isDirect: isDirect).run() }
    }

    @Test func theSameSeedGivesTheSameRun() throws {
        for seed in UInt64(1)...10 {
            let one = World(seed: seed, isDirect: seed % 2 == 0)
            let two = World(seed: seed, isDirect: seed % 2 == 0)
            try one.run()
            try two.run()
            #expect(one.trace == two.trace, "seed \(seed)")
        }
    }

    @Test(arguments: Mutant.allCases)
    func plantedBugsAreCaught(_ mutant: Mutant) {
        let (failures, coverage) = SimulationTests.run(1..<2001, mutant: mutant, stopsAtFirst: true)
        #expect(!failures.isEmpty, "\(mutant) was not caught")
        print(
            "planted bug \(mutant): caught after \(coverage.seeds) seeds: \(failures.first?.text ?? "")"
        )
    }
}
