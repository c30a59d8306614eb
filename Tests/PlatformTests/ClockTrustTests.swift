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

    @Test func downtimeCountsOnlyAfterTheWait() {
        let boot = ClockTrust.Reading(wall: Self.start + jump, monotonic: 3)
        var trust = ClockTrust(boot, after: ClockTrust(at(0)).memory, isSameBoot: false)
        #expect(trust.time.seconds == UInt64(Self.start) && trust.jump == 0)
        trust.observe(.init(wall: boot.wall + ClockTrust.wait, monotonic: 3 + ClockTrust.wait))
        #expect(trust.time == TrustedTime(seconds: UInt64(boot.wall + ClockTrust.wait)))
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
