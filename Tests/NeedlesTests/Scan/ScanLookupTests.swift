import Bytes
import Model
import Platform
import TestSupport
import Testing

@testable import Needles

/// The shortcuts of passes over many files give what single lookups and reads give.
@Suite struct ScanLookupTests {
    private func fill(_ volume: Volume, _ keys: [NeedleKey]) throws {
        try volume.reconcile(
            keys.map {
                .write(
                    $0, cookie: 0xc0ffee, content: NeedleContent(seed: $0, size: 8), appendTime: 0)
            })
    }

    @Test func aScanSeesTheChangesThatAreMadeMeanwhile() throws {
        var random = Seed("scan lookup")
        let bench = Bench()
        bench.sync = .none
        let volume = try bench.create()
        defer { volume.close() }
        try fill(volume, Array(stride(from: 2, through: 1200, by: 2)))
        try volume.checkpoint()
        var lookup = ScanLookup()
        let ascending = Array(NeedleKey(1)...1250)
        let shuffled = Array(ascending.shuffled(using: &random).prefix(300))
        for key in ascending + shuffled + ascending {
            if random.next() % 20 == 0 { try fill(volume, [key + random.next() % 8]) }
            if random.next() % 60 == 0 { try volume.checkpoint() }
            let found = try lookup.locate(key, in: volume)
            let expected = try volume.locate(key)
            #expect(found?.1.offset == expected?.1.offset)
        }
    }

    @Test func runsGiveEachRecordItsOwnBytes() throws {
        var random = Seed("record runs")
        let bench = Bench()
        bench.sync = .none
        let volume = try bench.create()
        defer { volume.close() }
        try fill(volume, Array(NeedleKey(1)...100).shuffled(using: &random))
        try volume.put(50, NeedleContent(seed: 1, size: 100_000))
        try fill(volume, Array(101...120) + [7])
        let (generation, entries) = try volume.summarizedPage(0...NeedleKey.max, limit: 200)
        var keys = [NeedleKey]()
        var unread = [NeedleKey]()
        try RecordRuns.forEach(entries[...], in: generation.data) {
            file, bytes throws(NeedleError) in
            keys.append(file.key)
            guard let bytes else { return unread.append(file.key) }
            _ = try generation.data.decode(bytes, file.key, file.entry)
        }
        #expect(keys == Array(1...120))
        #expect(unread == [7, 50])
    }
}
