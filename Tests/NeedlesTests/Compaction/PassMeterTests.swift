import Model
import Synchronization
import TestSupport
import Testing

@testable import Needles

@Suite struct PassMeterTests {
    @Test func eachPhaseTakesItsPartOfWhatIsLeft() {
        let meter = PassMeter()
        #expect(meter.share == 0)
        meter.begin(total: 10, weight: 0.5)
        meter.advance(by: 5)
        #expect(meter.share == 0.25)
        meter.advance(by: 100)
        #expect(meter.share == 0.5)
        meter.begin(total: 4)
        meter.advance(by: 2)
        #expect(meter.share == 0.75)
        meter.reset()
        #expect(meter.share == 0)
    }
}
