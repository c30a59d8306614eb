import Bytes
import Model
import Platform
import Locks
import Testing

@testable import Needles

@Suite struct ScrubTests {
    @Test func aCookieThatAReadHasProvenDamagedStaysListedUntilItIsUploadedAgain() throws {
        let bench = Bench()
        let written = try bench.create()
        for key in NeedleKey(1)...8 { try written.put(key, pattern(key, 100 + Int(key))) }
        written.close()
        let record = try #require(
            try records(bench).first { Record.padding(size: $0.header.size, version: 3) >= 4 })
        try bench.scratch.edit("\(bench.name).dat") { bytes in
            for place in 0..<2 { bytes[Int(record.offset) + place] ^= 0x55 }
        }
        let volume = try bench.open().volume
        let key = record.header.id
        defer { volume.close() }
        #expect(throws: NeedleError.self) { try volume.get(key) }
        _ = try volume.scrub(isReading: true)
        #expect(volume.damagedKeys == [key])
        #expect(throws: NeedleError.self) { try volume.get(key, cookie: 0xc0ffee ^ 0x5555_0000) }
        let content = pattern(key, 100 + Int(key))
        try volume.put(key, content)
        #expect(try volume.get(key) == content && volume.damagedKeys.isEmpty)
    }

    @Test func aSoundVolumeHasItsFilesAndNoDamage() throws {
        let bench = Bench()
        let volume = try bench.create()
        for key in NeedleKey(1)...9 { try volume.put(key, pattern(key, 100 * Int(key))) }
        try volume.checkpoint()
        try volume.put(2, pattern(22, 5))
        try volume.put(10, [])
        try volume.drop(3)
        for isReading in [false, true] {
            #expect(try volume.scrub(isReading: isReading) == ScrubResult(files: 9))
        }
        volume.close()
        withExtendedLifetime(bench) {}
    }

    @Test func damageIsToldWithVolumeAndFile() throws {
        let bench = Bench()
        let volume = try bench.create()
        for key in NeedleKey(1)...5 { try volume.put(key, pattern(key, 100)) }
        try volume.drop(5)
        try volume.checkpoint()
        let places = try records(bench).map { Int($0.offset) }
        // a byte of the second file's data, the key of the fourth, and of a deleted one
        try bench.scratch.edit("1.dat") {
            $0[places[1] + 50] ^= 1
            $0[places[3] + 11] ^= 0x40
            $0[places[4] + 50] ^= 1
        }
        let index = try volume.scrub(isReading: false)
        #expect(index.files == 4 && index.problemCount == 1)
        #expect(index.problems.first?.contains("volume 1: needle 4 is damaged") == true)
        let full = try volume.scrub(isReading: true)
        #expect(full.files == 4 && full.problemCount == 2)
        #expect(
            full.problems.contains {
                $0.hasPrefix("volume 1: file 1,0200c0ffee is damaged: at offset \(places[1])")
            })
        try volume.state.withLock { $0.generation }.index.corruptEntry(of: 1)
        let entry = try volume.scrub(isReading: false)
        #expect(entry.problems.contains { $0.contains("entry of needle 1 in the index") })
        volume.close()
        #expect(throws: NeedleError.self) { try volume.scrub(isReading: false) }
    }

    @Test func everyFileIsReadOnceAndDamageIsToldAtTheEnd() throws {
        let bench = Bench()
        let volume = try bench.create()
        for key in NeedleKey(1)...600 { try volume.put(key, pattern(key, Int(key))) }
        try volume.put(7, pattern(77, 70))
        try volume.drop(9)
        try volume.put(1000, pattern(9, 2_000_000))
        func read() throws -> [NeedleKey] {
            var files = LiveNeedles(volume)
            var keys: [NeedleKey] = []
            while case let needles = try files.next(), !needles.isEmpty {
                for needle in needles { #expect(try volume.get(needle.id) == needle.allBytes()) }
                keys += needles.map(\.id)
            }
            return keys
        }
        #expect(try read() == (1...600).filter { $0 != 7 && $0 != 9 } + [7, 1000])
        let place = try records(bench)[99].offset
        try bench.scratch.edit("1.dat") { $0[Int(place) + 40] ^= 1 }
        var files = LiveNeedles(volume)
        var count = 0
        let error = #expect(throws: NeedleError.self) {
            while case let needles = try files.next(), !needles.isEmpty { count += needles.count }
        }
        #expect(count == 599 && error?.description.contains("at offset \(place)") == true)
        // Once the file has been replaced, nothing is missing.
        try volume.put(100, pattern(100, 100))
        #expect(try read().count == 600)
        volume.close()
    }
}
