import Glibc
import Locks
import TestSupport
import Testing

/// The catalog, the scheduler and replication over real volumes, under faults.
///
/// `tools/dev/simulate --cluster` chooses other seeds, or runs for a time.
@Suite(.serialized) struct ClusterSimulationTests {
    struct Outcome: Sendable {
        var failures: [(seed: UInt64, violation: Violation)] = []
        var coverage = Coverage()
        /// The sum of the runs' traces.
        var trace: UInt64 = 0
        var lastSeed: UInt64 = 0
    }

    enum Kind {
        case usual, uneven, withRules, mirrored, tiered, unattended, buckets, mirroredBuckets,
            outages

        /// Returns the world at the end of the run.
        func run(seed: UInt64, plant: Plant?) -> World {
            let isEncoding: Bool
            switch self {
            case .usual: isEncoding = plant == nil && hasErasure(seed)
            case .uneven, .tiered, .unattended: isEncoding = true
            case .withRules: isEncoding = seed % 3 == 0
            case .buckets: return BucketRun(seed: seed).run()
            case .outages: return OutageRun(seed: seed).run()
            case .mirrored: return MirrorWorld(seed: seed).play { try MirrorFaults($0).run() }
            case .mirroredBuckets:
                return MirrorWorld(seed: seed).play { try MirrorFaults($0, hasBuckets: true).run() }
            }
            let world = World(seed: seed, plant: plant, hasErasure: isEncoding)
            if self == .withRules || plant?.needsRules == true { world.rules = RuleOperator(world) }
            if self == .tiered {
                world.tier = TierOperator(world)
                world.rules = seed % 5 == 0 ? RuleOperator(world) : nil
            }
            switch self {
            case .uneven: UnevenCluster(world).run()
            case .unattended: UnattendedCluster(world).run()
            case .usual, .withRules, .mirrored, .tiered, .buckets, .mirroredBuckets, .outages:
                try? world.run()
            }
            return world
        }
    }

    static func number(_ name: String) -> UInt64? {
        unsafe getenv(name).flatMap { unsafe UInt64(String(cString: $0)) }
    }

    /// Every tenth seed has erasure coding, unless `CLUSTER_ERASURE` is 1 for all or 0 for none.
    static func hasErasure(_ seed: UInt64) -> Bool {
        number("CLUSTER_ERASURE").map { $0 != 0 } ?? (seed % 10 == 9)
    }

    /// Runs seeds in order, each on one of some threads, until `failureLimit` have failed.
    static func run(
        _ seeds: Range<UInt64>, _ kind: Kind = .usual, plant: Plant? = nil, failureLimit: Int = 1,
        until deadline: ContinuousClock.Instant? = nil
    ) -> Outcome {
        let state = Mutex((next: seeds.lowerBound, outcome: Outcome()))
        let work: @Sendable () -> Void = {
            while deadline.map({ .now < $0 }) ?? true {
                let seed = state.withLock { state -> UInt64? in
                    guard state.next < seeds.upperBound, state.outcome.failures.count < failureLimit
                    else { return nil }
                    state.outcome.lastSeed = state.next
                    state.next += 1
                    return state.next - 1
                }
                guard let seed else { return }
                let world = kind.run(seed: seed, plant: plant)
                if plant == nil, let violation = world.violation {
                    print("seed \(seed): \(violation)")
                    fflush(nil)
                }
                state.withLock { state in
                    // A planted bug counts only when the invariant notices it that is meant to.
                    if let violation = world.violation,
                        plant?.invariants.contains(violation.invariant) ?? true
                    {
                        state.outcome.failures.append((seed, violation))
                    }
                    state.outcome.coverage.add(world.coverage)
                    state.outcome.trace &+= world.timeline.trace
                }
            }
        }
        let threads = (0..<(number("CLUSTER_THREADS") ?? 2)).map { _ in BackgroundThread(work) }
        for thread in threads { thread.join() }
        return state.withLock { $0.outcome }
    }

    /// Runs the seeds that the environment names, or else the first `count`.
    static func runChosen(count: UInt64, _ kind: Kind) -> (first: UInt64, Outcome) {
        let first = number("CLUSTER_SEED") ?? 1
        let deadline = number("CLUSTER_SECONDS").map { ContinuousClock.now + .seconds($0) }
        let count = number("CLUSTER_COUNT") ?? (deadline == nil ? count : 1 << 32)
        let outcome = run(
            first..<first + count, kind,
            failureLimit: Int(number("CLUSTER_FAILURES") ?? 1), until: deadline)
        print("seeds \(first) to \(outcome.lastSeed): \(outcome.coverage)")
        print("trace \(String(outcome.trace, radix: 16))")
        #expect(outcome.coverage.overusedExcuses == [])
        return (first, outcome)
    }

    @Test func unevenClustersHold() {
        #expect(Self.runChosen(count: 20, .uneven).1.failures.map(\.seed) == [])
    }

    @Test(arguments: [Plant.storedGoal, .minFreeSpace, .ownDisks, .host])
    func unevenClustersCatchPlantedBugs(_ plant: Plant) throws {
        try Self.requireCatch(of: plant, .uneven)
    }

    @Test func unattendedClustersHold() {
        #expect(Self.runChosen(count: 20, .unattended).1.failures.map(\.seed) == [])
    }

    @Test(arguments: [
        Plant.lostResumption, .lostReplacement, .hiddenReadOnly, .unplannedWork, .earlyVacuum,
        .unopenableDamage,
    ])
    func unattendedClustersCatchPlantedBugs(_ plant: Plant) throws {
        try Self.requireCatch(of: plant, .unattended)
    }

    @Test func rulesHold() {
        let outcome = Self.runChosen(count: 20, .withRules).1
        #expect(outcome.failures.map(\.seed) == [])
        guard (outcome.coverage.counts["seeds"] ?? 0) >= 10 else { return }
        #expect((outcome.coverage.counts["rule changes during a step"] ?? 0) > 0)
    }

    @Test func seedsHold() {
        let (first, outcome) = Self.runChosen(count: 200, .usual)
        let unmet = outcome.coverage.unmet(inErasure: false)
        let unmetByErasure = outcome.coverage.unmet(inErasure: true)
        print(
            "never met: \(unmet.count) pairs of a fault and a step, and \(unmetByErasure.count) "
                + "in erasure coding")
        #expect(outcome.failures.map(\.seed) == [])
        let seeds = first..<max(first, outcome.lastSeed + 1)
        let erasureSeeds = seeds.count(where: Self.hasErasure)
        // The rarest pairs meet about twice in 200 seeds, so fewer seeds would miss some by chance.
        if seeds.count - erasureSeeds >= 900 { #expect(unmet == []) }
        if erasureSeeds >= 1000 { #expect(unmetByErasure == []) }
    }

    @Test func theSameSeedGivesTheSameRun() {
        for seed in [UInt64(1), 2, 4, 9] {
            #expect(
                Self.run(seed..<seed + 1).trace == Self.run(seed..<seed + 1).trace, "seed \(seed)")
        }
    }

    @Test(arguments: Plant.allCases.filter { !$0.disturbances.isEmpty })
    func plantedBugsAreCaught(_ plant: Plant) throws {
        try Self.requireCatch(of: plant, .usual)
    }

    private static func requireCatch(of plant: Plant, _ kind: Kind) throws {
        let failures = run(1..<201, kind, plant: plant).failures
        let (seed, violation) = try #require(
            failures.min { $0.seed < $1.seed }, "it was not caught")
        print("planted bug \(plant): seed \(seed): \(violation)")
    }
}
