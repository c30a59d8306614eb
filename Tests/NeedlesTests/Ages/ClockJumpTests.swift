import Bytes
import Model
import Platform
import Locks
import TestSupport
import Testing

@testable import Needles

/// A machine whose wall clock can be wrong.
private final class Machine: Sendable {
    struct Time {
        var real: Int64 = 1_700_000_000
        var bootedAt: Int64 = 1_699_999_000
        var error: Int64 = 0
    }

    let time = Mutex(Time())

    var real: Int64 { time.withLock { $0.real } }
    var reading: ClockTrust.Reading {
        time.withLock { .init(wall: $0.real + $0.error, monotonic: $0.real - $0.bootedAt) }
    }

    func advance(_ seconds: Int64) { time.withLock { $0.real += seconds } }
    func setError(_ seconds: Int64) { time.withLock { $0.error = seconds } }
}

/// Runs a real volume under a clock that jumps, with restarts and an unreliable witness.
private struct ClockSimulation {
    enum Bug: CaseIterable {
        case vacuumTrustsTheClock, restartForgets, correctionsAreIgnored, gapIsBelieved
    }

    private static let lifetimes: [UInt64] = [1, 60, 1440, 30 * 1440]
    private static let errors: [Int64] = [
        0, 0, 0, 600, -600, 40 * 86400, -40 * 86400, -400 * 86400,
    ]
    private static let pauses: [Int64] = [1, 8, 45, 700, 4000, 5 * 86400]

    private let machine = Machine()
    private let clock: TrustedClock
    private let bench: Bench
    private let bug: Bug?
    private var random: Seed
    /// The real second until which each file must exist.
    private var promises: [NeedleKey: Int64] = [:]

    init(seed: UInt64, bug: Bug?) {
        let clock = TrustedClock { [machine] in machine.reading }
        bench = Bench(clock: { [machine] in
            clock.noting(UInt64(machine.reading.wall) * 1_000_000_000)
        })
        bench.trustedClock = bug == .vacuumTrustsTheClock ? nil : clock
        self.clock = clock
        self.bug = bug
        random = Seed(value: seed)
    }

    /// Returns the first violation, if any.
    mutating func run() throws -> String? {
        let volume = try bench.create()
        defer { volume.close() }
        let hasWitness = Bool.random(using: &random)
        for step in 1...NeedleKey(60) {
            switch random.next() % 12 {
            case 0...2:
                let ttl = TimeToLive(minutes: pick(Self.lifetimes))
                try volume.put(step, [1]) { $0.ttl = ttl }
                promises[step] = machine.real + Int64(ttl.seconds)
            case 3, 4: machine.setError(pick(Self.errors))
            case 5, 6:
                machine.advance(pick(Self.pauses))
                let state = clock.state
                if bug == .correctionsAreIgnored, state.lag == 0 { clock.update { $0.confirm() } }
            case 7 where hasWitness:
                let lead = machine.real + pick(Self.errors) - machine.reading.wall
                clock.update { $0.hear([.init(lead: lead, isIndependent: true)]) }
            case 7, 8: try restart(isSameBoot: true, error: pick(Self.errors))
            case 9:
                // The clock that a reboot has moved ahead is trusted after the wait, or set right before.
                let error = machine.time.withLock { $0.error }
                try restart(isSameBoot: false, error: error + 40 * 86400)
                machine.advance(step.isMultiple(of: 2) ? 2 * ClockTrust.wait : ClockTrust.wait / 2)
                if bug == .gapIsBelieved {
                    clock.update { $0.learn(WitnessedTime(from: 0, to: $0.reading.wall)) }
                }
                if let loss = try vacuum(volume) { return "step \(step): \(loss)" }
                machine.setError(error)
                // A server must see the correction. Otherwise a later jump continues the wrong
                // time of the reboot, which no rule can tell from a long downtime.
                clock.update { _ in }
            default: if let loss = try vacuum(volume) { return "step \(step): \(loss)" }
            }
        }
        machine.setError(0)
        for pause: Int64 in [0, ClockTrust.wait, 8_640_000] {
            machine.advance(pause)
            clock.update { $0.hear([.init(lead: 0, isIndependent: false)]) }
        }
        _ = try vacuum(volume)
        return try volume.liveSet().keys.min().map { "file \($0) never expires" }
    }

    private mutating func pick<Value>(_ values: [Value]) -> Value {
        values[Int(random.next() % UInt64(values.count))]
    }

    private func restart(isSameBoot: Bool, error: Int64) throws {
        let memory = try #require(ClockTrust.Memory(numbers: clock.state.memory.numbers))
        machine.advance(20)
        if !isSameBoot { machine.time.withLock { $0.bootedAt = $0.real - 5 } }
        machine.setError(error)
        clock.resume {
            bug == .restartForgets
                ? ClockTrust($0) : ClockTrust($0, after: memory, isSameBoot: isSameBoot)
        }
    }

    private func vacuum(_ volume: Volume) throws -> String? {
        try volume.compact()
        try volume.commitCompaction()
        let kept = try volume.liveSet()
        let now = machine.real + ClockTrust.tolerance
        return promises.filter { $0.value > now && kept[$0.key] == nil }.keys.min()
            .map { "file \($0) was dropped before its time" }
    }
}

@Suite struct ClockJumpTests {
    @Test func noJumpDropsAFileEarlyOrKeepsItForever() throws {
        var seeds = Seed("clock jumps")
        for _ in 0..<25 {
            var simulation = ClockSimulation(seed: seeds.next(), bug: nil)
            let violation = try simulation.run()
            try #require(violation == nil)
        }
    }

    @Test func aJumpToTheWrongTimeOfAnEarlierRebootDropsNothing() throws {
        var simulation = ClockSimulation(seed: 11_455_684_660_279_394_373, bug: nil)
        #expect(try simulation.run() == nil)
    }

    @Test func plantedBugsAreCaught() throws {
        for bug in ClockSimulation.Bug.allCases {
            let isCaught = try (1...UInt64(60)).contains { seed in
                var simulation = ClockSimulation(seed: seed, bug: bug)
                return try simulation.run()?.hasSuffix("before its time") == true
            }
            #expect(isCaught, "\(bug)")
        }
    }

    /// Returns a closed volume with one file of each size, which expired a day ago.
    private func benchWithExpiredFiles(_ sizes: Int...) throws -> Bench {
        let bench = Bench(clock: { WallClock.nanoseconds - 86_400_000_000_000 })
        let volume = try bench.create()
        for size in sizes {
            try volume.put(NeedleKey(size), pattern(1, size)) { $0.ttl = TimeToLive(minutes: 1) }
        }
        volume.close()
        return bench
    }

    @Test func anOfflineCompactionNeedsEvidenceOfTheTime() throws {
        let bench = try benchWithExpiredFiles(10)
        func compact() throws -> OfflineCompaction.Report {
            try OfflineCompaction.run(
                in: OfflineDirectory(bench.scratch.path), name: bench.name, logger: quiet)
        }
        try bench.scratch.write("clock.state", Array("1 damaged\n".utf8))
        let doubtful = try compact()
        #expect(doubtful.needlesAfter == 1 && doubtful.notes.last?.hasSuffix("-trustClock") == true)
        try ClockFile.write(TrustedClock().state.memory, in: bench.scratch.path, on: PosixDisk())
        #expect(try compact().needlesAfter == 0)
    }

    @Test func anOfflineReadSkipsTheGapsOfItsDirectory() throws {
        let bench = try benchWithExpiredFiles(10)
        func isServed() throws -> Bool {
            try ReadOnlyVolume(directory: bench.scratch.path, indexDirectory: nil, name: bench.name)
                .read(10) != nil
        }
        #expect(try !isServed())
        let then = Int64(WallClock.seconds) - 30 * 86_400
        let stopped = "2 77 \(then) 0 \(then) \(then) \(then) \(then)\n0 \(then)\n"
        try bench.scratch.write("clock.state", Array(stopped.utf8))
        #expect(try isServed())
    }

    @Test func theFirstFormatOfTheClockFileStaysReadable() throws {
        let bench = Bench()
        let machine = Machine()
        let clock = TrustedClock { machine.reading }
        let line = "1 77 1699990000 500 1699989500 1699989500 1699989500 1699989500 1699980000 90\n"
        try bench.scratch.write("clock.state", Array(line.utf8))
        ClockFile.resume(clock, from: [bench.scratch.path], on: PosixDisk(), newest: nil)
        #expect(clock.state.doubt == 10_000)
        #expect(clock.state.memory.numbers.suffix(2) == [1_699_980_000, 90])
    }

    @Test func theFirstFormatHasWitnessedItsNewestRecord() throws {
        let bench = Bench()
        let machine = Machine()
        let clock = TrustedClock { machine.reading }
        let line = "1 77 1600000000 500 1599999500 1599999500 1599999500 1599999500\n"
        try bench.scratch.write("clock.state", Array(line.utf8))
        for (newest, gap) in [(1_699_990_000, 0), (1_690_000_000, 10_000_000)] as [(UInt64, Int64)]
        {
            ClockFile.resume(
                clock, from: [bench.scratch.path], on: PosixDisk(), newest: newest * 1_000_000_000)
            #expect(clock.state.uncounted == gap)
        }
    }

    @Test func theSecondFormatKeepsGapsUnlessAnotherDirectoryHasWitnessedThem() throws {
        let benches = [Bench(), Bench()]
        let machine = Machine()
        let clock = TrustedClock { machine.reading }
        let line = "2 77 1699990000 500 1699989500 1699989500 1699989500 1699989500\n"
        let spans = ["1600000000 1650000000 1690000000 1699990000\n", "1640000000 1699990000\n"]
        for (bench, spans) in zip(benches, spans) {
            try bench.scratch.write("clock.state", Array((line + spans).utf8))
        }
        let paths = benches.map(\.scratch.path)
        ClockFile.resume(clock, from: [paths[0]], on: PosixDisk(), newest: nil)
        try ClockFile.write(clock.state.memory, in: paths[0], on: PosixDisk())
        ClockFile.resume(clock, from: [paths[0]], on: PosixDisk(), newest: nil)
        #expect(clock.time.corrections == [.init(end: 1_690_000_000, seconds: 40_000_000)])
        ClockFile.resume(clock, from: paths, on: PosixDisk(), newest: nil)
        withExtendedLifetime(benches) { #expect(clock.time.corrections.isEmpty) }
    }

    @Test(arguments: [false, true]) func clientsAndTheUndoWindowSkipACorrection(isReboot: Bool)
        throws
    {
        let machine = Machine()
        let clock = TrustedClock { machine.reading }
        let bench = Bench(clock: { UInt64(machine.reading.wall) * 1_000_000_000 })
        bench.trustedClock = clock
        let volume = try bench.create()
        defer { volume.close() }
        for key in NeedleKey(1)...2 {
            try volume.put(key, [1]) { $0.ttl = TimeToLive(minutes: 180) }
        }
        let memory = clock.state.memory
        try volume.put(3, [1])
        try volume.drop(3)
        machine.setError(730 * 86400)
        if isReboot { clock.resume { ClockTrust($0, after: memory, isSameBoot: false) } }
        #expect(
            volume.recentDeletes(by: clock.state).within(86400, of: UInt64(machine.reading.wall))
                .bytes > 0)
        // A jump hides the file until it is trusted, and the delete must count all the same.
        try volume.drop(2)
        machine.advance(2 * ClockTrust.wait)
        #expect(try volume.get(1) == [1] && volume.get(2) == nil)
        #expect(try volume.liveFiles(from: 0, limit: 9).files.map(\.id.key) == [1])
        machine.advance(ClockTrust.wait + 1)
        #expect(try volume.get(1) == nil)
    }

    @Test func aCopyIncludesAFileThatOnlyAWrongClockHasExpired() throws {
        let machine = Machine()
        let bench = Bench(clock: { UInt64(machine.reading.wall) * 1_000_000_000 })
        bench.trustedClock = TrustedClock { machine.reading }
        let volume = try bench.create()
        defer { volume.close() }
        try volume.put(1, [1]) { $0.ttl = TimeToLive(minutes: 1) }
        machine.setError(86400)
        #expect(try volume.get(1) == nil && volume.storedRecord(1).intact != nil)
        #expect(try volume.hasIntactFile(1) && volume.isUnexpired(1))
        machine.advance(61)
        #expect(try volume.storedRecord(1).intact == nil)
    }

    @Test(arguments: [10, 300_000]) func aConditionDoesNotSeeAnExpiredFile(size: Int) throws {
        let bench = try Bench(benchWithExpiredFiles(size).scratch)
        let volume = try bench.open().volume
        defer { withExtendedLifetime(bench) { volume.close() } }
        let done = Completion<Result<WriteReceipt, NeedleError>>()
        let content = NeedleContent(body: .bytes(ByteBuffer(bytes: [UInt8(2)])))
        volume.write(
            NeedleKey(size), cookie: 0xc0ffee, content, condition: { $0 == nil },
            completion: { done.complete($0) })
        _ = try done.wait().get()
        #expect(try volume.get(NeedleKey(size)) == [2])
    }
}
