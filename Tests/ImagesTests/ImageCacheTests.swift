import Bytes
import Model
import Testing

@testable import Images

@Suite struct ImageCacheTests {
    private let now = ContinuousClock.now

    private func key(_ number: UInt32) throws -> ImageCache.Key {
        let version = ImageVersion(
            file: try FileID("3,01637037d6"), checksum: number, writtenAt: 0, isChunked: false)
        return ImageCache.Key(version: version, task: .fixOrientation)
    }

    private func image(_ count: Int) -> ImageOutcome {
        .changed(EncodedImage(bytes: ByteBuffer(repeating: 1, count: count), checksum: 0))
    }

    @Test("it stays within its capacity, and keeps what is asked for")
    func eviction() throws {
        var cache = ImageCache(capacity: 100_000)
        for number in UInt32(0)..<200 {
            cache.store(
                number % 2 == 0 ? image(4000) : .unchanged, for: try key(number), until: nil)
            #expect(cache.bytes <= 100_000)
            #expect(cache.outcome(for: try key(0), now: now) != nil)
        }
        #expect(cache.outcome(for: try key(1), now: now) == nil)
        #expect(cache.outcome(for: try key(198), now: now) != nil)
    }

    @Test("a large result is not kept, and an expired one is dropped")
    func refusals() throws {
        var cache = ImageCache(capacity: 100_000)
        cache.store(image(20_000), for: try key(1), until: nil)
        cache.store(image(10), for: try key(2), until: now + .seconds(5))
        #expect(cache.outcome(for: try key(1), now: now) == nil)
        #expect(cache.outcome(for: try key(2), now: now + .seconds(4)) != nil)
        #expect(cache.outcome(for: try key(2), now: now + .seconds(5)) == nil)
        #expect(cache.bytes == 0)
    }
}
