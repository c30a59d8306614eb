import Testing

@testable import Mirror

@Suite struct RateMeterTests {
    @Test func theFirstBurstIsNoRate() {
        var meter = RateMeter()
        #expect(meter.rate(with: 0, at: .zero) == 0)
        #expect(meter.rate(with: 4000, at: .seconds(1)) == 0)
        #expect(meter.rate(with: 4000, at: .seconds(4)) == 1000)
    }

    @Test func aTransferIsForgottenWithinAMinute() {
        var meter = RateMeter()
        _ = meter.rate(with: 0, at: .zero)
        #expect(meter.rate(with: 3000, at: .seconds(30)) == 100)
        #expect(meter.rate(with: 3000, at: .seconds(50)) == 60)
        #expect(meter.rate(with: 3000, at: .seconds(60)) == 0)
    }
}
