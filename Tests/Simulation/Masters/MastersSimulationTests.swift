import Glibc
import Locks
import Testing

/// Masters that crash, pause, are cut off and change membership, over the real core and state.
///
/// `MASTERS_SEED` and `MASTERS_COUNT` choose other seeds.
@Suite struct MastersSimulationTests {
    static func number(_ name: String) -> UInt64? {
        unsafe getenv(name).flatMap { unsafe UInt64(String(cString: $0)) }
    }

    /// Seeds that are handed out to two tasks, and what came of them.
    private final class Runs: Sendable {
        struct Shared {
            var seeds: Range<UInt64>
            var failures: [Failure] = []
            var coverage = MastersCoverage()
            /// Of all runs, whatever order they ended in.
            var digest: UInt64 = 0
        }

        let shared: Mutex<Shared>
        let stopsAtFirst: Bool

        init(_ seeds: Range<UInt64>, stopsAtFirst: Bool) {
            shared = Mutex(Shared(seeds: seeds))
            self.stopsAtFirst = stopsAtFirst
        }

        func next() -> UInt64? {
            shared.withLock { shared in
                if stopsAtFirst, !shared.failures.isEmpty { return nil }
                return shared.seeds.popFirst()
            }
        }

        func run(_ mutant: DriverMutant?) {
            while let seed = next() {
                let world = MastersWorld(seed: seed, mutant: mutant)
                var failure: Failure?
                do { try world.run() } catch { failure = Failure(seed: seed, text: "\(error)") }
                let coverage = world.coverage
                let trace = world.trace
                shared.withLock { shared in
                    shared.digest &+= trace &* (2 * seed + 1)
                    shared.coverage.add(coverage)
                    if let failure { shared.failures.append(failure) }
                }
            }
        }
    }

    struct Failure {
        var seed: UInt64
        var text: String
    }

    /// Runs seeds in two tasks.
    static func run(
        _ seeds: Range<UInt64>, mutant: DriverMutant? = nil, stopsAtFirst: Bool = false
    ) async -> (failures: [Failure], coverage: MastersCoverage, digest: UInt64) {
        let runs = Runs(seeds, stopsAtFirst: stopsAtFirst)
        async let one: Void = runs.run(mutant)
        async let two: Void = runs.run(mutant)
        _ = await (one, two)
        return runs.shared.withLock { shared in
            (shared.failures.sorted { $0.seed < $1.seed }, shared.coverage, shared.digest)
        }
    }

    @Test func mastersHold() async {
        let first = MastersSimulationTests.number("MASTERS_SEED") ?? 1
        let count = MastersSimulationTests.number("MASTERS_COUNT") ?? 1000
        let (failures, coverage, digest) = await MastersSimulationTests.run(
            first..<first + count, stopsAtFirst: MastersSimulationTests.number("MASTERS_STOP") == 1)
        for failure in failures.prefix(20) { print("seed \(failure.seed): \(failure.text)") }
        print("masters' simulation: \(coverage)")
        print("digest of the runs: \(digest)")
        #expect(failures.map(\.seed) == [])
        if count >= 1000 { #expect(coverage.missing == []) }
    }

    /// Seeds that found something once: a learner that nobody could do without, late denials of a
    /// member that has lost nothing, a living member removed for one that was at its address last,
    /// snapshots that came faster than a slow disk wrote them, a slow master with a long backlog.
    @Test(arguments: [217_499_611, 1687, 5_096_984, 4508, 1979, 2277])
    func seedsThatFailedOnceHold(_ seed: UInt64) throws {
        try MastersWorld(seed: seed).run()
    }

    /// Within one process; `tools/dev/simulate` compares two, which hash differently.
    @Test func theSameSeedGivesTheSameRun() throws {
        for seed in UInt64(1)...20 {
            let one = MastersWorld(seed: seed)
            let two = MastersWorld(seed: seed)
            try one.run()
            try two.run()
            #expect(one.trace == two.trace, "seed \(seed)")
        }
    }

    @Test(arguments: DriverMutant.allCases)
    func plantedBugsAreCaught(_ mutant: DriverMutant) async {
        let (failures, coverage, _) = await MastersSimulationTests.run(
            1..<2001, mutant: mutant, stopsAtFirst: true)
        #expect(!failures.isEmpty, "\(mutant) was not caught")
        print(
            "planted bug \(mutant): caught after \(coverage.runs) seeds: "
                + "\(failures.first?.text ?? "")")
    }
}
