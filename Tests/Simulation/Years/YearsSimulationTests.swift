import FoundationEssentials
import Glibc
import Locks
import TestSupport
import Testing

/// Years of uploads against the leader's own assigns, growth, placement and scheduler.
///
/// `tools/dev/simulate --years` chooses other seeds.
@Suite(.serialized) struct YearsSimulationTests {
    private struct Outcome: Sendable {
        var failures: [UInt64: Violation] = [:]
        var seeds = 0
        var seedsLackingSlots = 0
        var seedsLackingBalance = 0
        var events: [String: Int] = [:]
        var figures = Figures()
    }

    private static func number(_ name: String) -> UInt64? {
        ProcessInfo.processInfo.environment[name].flatMap { UInt64($0) }
    }

    /// Runs seeds in order on two threads, until `failureLimit` have failed.
    private static func run(_ seeds: Range<UInt64>, failureLimit: Int) -> Outcome {
        let state = Mutex((seeds: seeds, outcome: Outcome()))
        let plant = number("YEARS_PLANT").map { Plant.allCases[Int($0)] }
        let work: @Sendable () -> Void = {
            while let seed = state.withLock({
                $0.outcome.failures.count < failureLimit ? $0.seeds.popFirst() : nil
            }) {
                // YEARS_DAYS runs that many days, one at a time.
                let days = number("YEARS_DAYS")
                let years = Years(
                    seed: seed, plant: plant, duration: days.map { $0 * day },
                    steps: Int(days ?? 200))
                years.cluster.tells = number("SIMULATION_TELL") == 1
                let violation = years.violation()
                if let violation { print("seed \(seed): \(violation)") }
                fflush(nil)
                let events = years.cluster.events
                let figures = years.figures
                let lackedSlots = years.lackedSlots
                let lackedBalance = years.lackedBalance
                state.withLock {
                    $0.outcome.failures[seed] = violation
                    $0.outcome.seeds += 1
                    $0.outcome.seedsLackingSlots += lackedSlots ? 1 : 0
                    $0.outcome.seedsLackingBalance += lackedBalance ? 1 : 0
                    $0.outcome.events.merge(events, uniquingKeysWith: +)
                    $0.outcome.figures.add(figures)
                }
            }
        }
        for thread in [BackgroundThread(work), BackgroundThread(work)] { thread.join() }
        return state.withLock { $0.outcome }
    }

    @Test func yearsHold() {
        let first = Self.number("YEARS_SEED") ?? 1
        let outcome = Self.run(
            first..<first + (Self.number("YEARS_COUNT") ?? 3),
            failureLimit: Int(Self.number("YEARS_FAILURES") ?? 1))
        let events = outcome.events.sorted { $0.key < $1.key }.map { "\($0.value) \($0.key)" }
        print("\(outcome.seeds) seeds from \(first): \(events.joined(separator: ", "))")
        print(
            "seeds with a refusal for lack of slots: \(outcome.seedsLackingSlots), "
                + "of a balance: \(outcome.seedsLackingBalance)\n\(outcome.figures)"
        )
        #expect(outcome.failures.keys.sorted() == [])
        guard outcome.seeds >= 100 else { return }
        #expect((outcome.seedsLackingSlots + outcome.seedsLackingBalance) * 10 <= outcome.seeds)
        for event in [
            "migrate", "encode", "tier", "vacuum", "balance", "fallbacks", "steps with early moves",
            "recoveries", "replication", "checks of replicated names",
        ] {
            #expect(outcome.events[event] != nil, "no seed had \(event)")
        }
    }

    /// Each seed is one that catches the bug soon; a change of the scenarios needs others.
    @Test(arguments: [
        (Plant.firstFileForgotten, 2), (.expiredFilesCount, 4), (.noFallbacks, 38),
        (.reserveForReplicasOnly, 13), (.deletesUndated, 1), (.oneDateForAllDeletes, 2),
        (.diskSizeUnknown, 10), (.namesKeepSetting, 3), (.namesTakeSlots, 3),
    ])
    func plantedBugsAreCaught(_ plant: Plant, seed: Int) throws {
        let violation = try #require(Years(seed: UInt64(seed), plant: plant).violation())
        #expect(plant.invariants.contains(violation.invariant), "\(violation)")
    }
}

extension Years {
    fileprivate func violation() -> Violation? {
        do {
            try run()
            return nil
        } catch {
            return error
        }
    }
}
