import Model
import Platform
import Testing

@testable import Needles

@Suite struct HoldingTests {
    @Test func aSealedVolumeTakesNothingAlsoAfterARestart() throws {
        let bench = Bench()
        var volume = try bench.create()
        try volume.put(1, pattern(1, 100))
        try volume.put(2, pattern(2, 100))
        try volume.sealAtNextOpen()
        #expect(volume.hold == .none)
        volume.close()
        volume = try bench.open().volume
        #expect(throws: NeedleError.moving(1)) { try volume.put(3, [1]) }
        #expect(throws: NeedleError.moving(1)) { try volume.drop(1) }
        #expect(volume.hold == .sealed)
        volume.close()
        volume = try bench.open().volume
        #expect(volume.hold == .sealed)
        #expect(throws: NeedleError.moving(1)) { try volume.put(3, [1]) }
        #expect(try volume.get(2) == pattern(2, 100))
        try volume.resume()
        try volume.put(3, [1])
        volume.close()
        volume = try bench.open().volume
        #expect(volume.hold == .none)
        #expect(try volume.get(3) == [1])
        volume.close()
    }
}
