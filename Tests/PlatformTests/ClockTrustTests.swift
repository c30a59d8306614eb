import Platform
import Testing

@Suite struct ClockTrustTests {
    private static let start: Int64 = 1_800_000_000
    private let jump: Int64 = 40 * 86400

    /// The reading `seconds` after the start, of a clock that is wrong by `error`.
    private func at(_ seconds: Int64, error: Int64 = 0) -> ClockTrust.Reading {
        .init(wall: Self.start + seconds + error, monotonic: 100 + seconds)
    }

    private func jumped() -> ClockTrust {
        var trust = ClockTrust(at(0))
        trust.observe(at(10, error: jump))
        return trust
    }

    @Test func aLoneJumpIsTrustedAfterTheWait() {
        var trust = jumped()
        trust.observe(at(9 + ClockTrust.wait, error: jump))
        #expect(trust.time == TrustedTime(seconds: UInt64(Self.start + 9 + ClockTrust.wait)))
        trust.observe(at(10 + ClockTrust.wait, error: jump))
        #expect(trust.lag == 0)
        // The jump may have corrected the clock, so earlier files keep their remaining time.
        #expect(trust.time.latest(UInt64(Self.start)) == UInt64(Self.start + jump))
    }

    @Test func aJumpThatIsTakenBackLeavesNoTrace() {
        var trust = jumped()
        trust.observe(at(18))
        #expect(trust.time == TrustedTime(seconds: UInt64(Self.start + 18)))
    }

    @Test func anOperatorEndsTheWait() {
        var trust = jumped()
        trust.confirm()
        #expect(trust.time == TrustedTime(seconds: UInt64(Self.start + 10 + jump)))
    }

    @Test func onlyAnIndependentReferenceEndsTheWait() {
        var trust = jumped()
        trust.hear([.init(lead: 0, isIndependent: true)])
        #expect(trust.lag == jump)
        trust.observe(at(10 + ClockTrust.settling, error: jump))
        trust.hear([.init(lead: 0, isIndependent: false)])
        #expect(trust.lag == jump)
        trust.hear([.init(lead: 0, isIndependent: true)])
        #expect(trust.lag == 0)
    }

    @Test func anEarlierReferenceOutlastsTheWaitAndItsOwnSilence() {
        var trust = ClockTrust(at(0, error: jump))
        trust.hear([.init(lead: -jump, isIndependent: false), .init(lead: 0, isIndependent: true)])
        trust.observe(at(2 * ClockTrust.wait, error: jump))
        trust.hear([])
        #expect(trust.lag == jump)
    }

    @Test func aWeekOfDowntimeCountsAfterTheWait() {
        let boot = ClockTrust.Reading(wall: Self.start + 7 * 86400, monotonic: 3)
        var trust = ClockTrust(boot, after: ClockTrust(at(0)).memory, isSameBoot: false)
        #expect(trust.time.seconds == UInt64(Self.start) && trust.jump == 0)
        trust.observe(.init(wall: boot.wall + ClockTrust.wait, monotonic: 3 + ClockTrust.wait))
        #expect(trust.time == TrustedTime(seconds: UInt64(boot.wall + ClockTrust.wait)))
    }

    /// Returns a machine that has stopped `seconds` after the start, and boots at `jump`.
    private func rebooted(after seconds: Int64 = 0) -> ClockTrust {
        var before = ClockTrust(at(0))
        before.observe(at(seconds))
        return ClockTrust(at(jump), after: before.memory, isSameBoot: false)
    }

    /// Lets a leader and its servers hear each other twice, and returns the servers.
    private func exchange(_ leader: inout ClockTrust, _ servers: [ClockTrust]) -> [ClockTrust] {
        func reference(_ trust: ClockTrust) -> ClockTrust.Reference {
            .init(
                lead: 0, isIndependent: true,
                witnessed: WitnessedTime(numbers: trust.witnessed.rounded(to: 86400).numbers))
        }
        var servers = servers
        for _ in 0..<2 {
            leader.hear(servers.map(reference))
            for index in servers.indices { servers[index].hear([reference(leader)]) }
        }
        return servers
    }

    /// Returns the age of a file that was stored at the start.
    private func age(_ trust: ClockTrust) -> Int64 {
        Int64(trust.time.seconds) - Int64(trust.time.latest(UInt64(Self.start)))
    }

    @Test func agesGoOnFromBeforeALongGap() {
        var trust = rebooted(after: 500)
        #expect(age(trust) <= 500)
        trust.observe(at(jump + 2 * ClockTrust.wait))
        #expect(trust.lag == 0 && age(trust) == 500 + 2 * ClockTrust.wait)
        #expect(trust.uncounted == jump - 500)
        for isSameBoot in [false, true] {
            let next = ClockTrust(trust.reading, after: trust.memory, isSameBoot: isSameBoot)
            #expect(next.time == trust.time)
        }
        trust.confirm()
        #expect(trust.uncounted == 0 && age(trust) == jump + 2 * ClockTrust.wait)
    }

    @Test func machinesThatAllRebootVouchForNoGapAndTeachItToANewOne() {
        var leader = ClockTrust(at(jump))
        var servers = exchange(&leader, [rebooted(), rebooted(after: 900), ClockTrust(at(jump))])
        #expect((servers + [leader]).allSatisfy { $0.uncounted == jump - 900 })
        servers[0].confirm()
        servers = exchange(&leader, servers)
        #expect((servers + [leader]).allSatisfy { $0.uncounted == 0 })
    }

    @Test func aMachineThatHasKeptRunningClosesTheGapThroughANewLeader() {
        var witness = ClockTrust(at(0))
        witness.observe(at(jump))
        var leader = ClockTrust(at(jump))
        #expect(exchange(&leader, [rebooted(), witness]).allSatisfy { $0.uncounted == 0 })
    }

    @Test func aMachineWithAnotherTimeOrTheSameJumpIsNoWitness() {
        var accepted = jumped()
        accepted.observe(at(10 + ClockTrust.wait, error: jump))
        #expect(accepted.uncounted == jump)
        for other in [ClockTrust(at(10)), jumped(), accepted] {
            var leader = ClockTrust(at(jump))
            #expect(exchange(&leader, [rebooted(), other])[0].uncounted == jump)
        }
    }

    @Test(arguments: [false, true]) func aClockThatIsSetRightClosesItsGap(byReboot: Bool) {
        var trust = rebooted()
        let lasted: Int64 = 20 * 86400
        trust.observe(at(jump + lasted))
        let right = at(jump + lasted, error: -jump)
        if byReboot {
            trust = ClockTrust(right, after: trust.memory, isSameBoot: false)
        } else {
            trust.observe(right)
        }
        #expect(trust.uncounted == 0 && age(trust) == lasted)
    }

    @Test func theStateIsSavedEveryHour() {
        var trust = ClockTrust(at(0))
        let saved = trust.memory
        trust.observe(at(600))
        #expect(!saved.differs(from: trust.memory))
        trust.observe(at(3600))
        #expect(saved.differs(from: trust.memory))
    }

    @Test(arguments: [[], [1], [2, 1], [.min, 0], [0, .max], Array(0..<18)] as [[Int64]])
    func malformedSpansAreRefused(numbers: [Int64]) {
        #expect(WitnessedTime(numbers: numbers) == nil)
    }

    @Test func theStoredFormIsStable() throws {
        let numbers: [Int64] = [1000, 10, 990, 990, 990, 990, 900, 50]
        let memory = try #require(ClockTrust.Memory(numbers: numbers))
        let trust = ClockTrust(.init(wall: 1005, monotonic: 15), after: memory, isSameBoot: true)
        #expect(
            trust.time == TrustedTime(seconds: 1005, corrections: [.init(end: 900, seconds: 50)]))
        #expect(memory.numbers == numbers)
        #expect(ClockTrust.Memory(numbers: numbers.dropLast()) == nil)
        #expect(ClockTrust.Memory(numbers: [.min] + numbers.dropFirst()) == nil)
    }
}
