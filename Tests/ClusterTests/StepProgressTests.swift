import Testing

@testable import Cluster

@Suite struct StepProgressTests {
    @Test func theSlowestServerDecides() {
        var progress = StepProgress()
        #expect(progress.share == nil && progress.secondsLeft == nil)
        progress.record(0.25, on: 1, now: .seconds(10))
        progress.record(0.125, on: 2, now: .seconds(10))
        #expect(progress.share == 0.125 && progress.secondsLeft == nil)
        progress.record(0.75, on: 1, now: .seconds(14))
        progress.record(0.25, on: 2, now: .seconds(14))
        #expect(progress.share == 0.25 && progress.secondsLeft == 24)
        progress.end(on: 2)
        #expect(progress.share == 0.75 && progress.secondsLeft == 2)
    }

    @Test func aStalledStepHasNoEstimate() {
        var progress = StepProgress()
        for (share, second) in [(0.0, 0), (0.001, 1), (0.001, 60)] {
            progress.record(share, on: 1, now: .seconds(second))
        }
        #expect(progress.share == 0.001 && progress.secondsLeft == nil)
    }

    @Test func aPassThatBeginsAnewForgetsItsRate() {
        var progress = StepProgress()
        progress.record(0.25, on: 1, now: .seconds(0))
        progress.record(0.75, on: 1, now: .seconds(1))
        progress.record(0.5, on: 1, now: .seconds(100))
        #expect(progress.share == 0.5 && progress.secondsLeft == nil)
        progress.record(0.75, on: 1, now: .seconds(110))
        #expect(progress.secondsLeft == 10)
    }
}
