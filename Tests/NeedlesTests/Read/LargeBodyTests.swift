import Bytes
import Model
import Platform
import Testing

@testable import Needles

/// A large file that was verified once is not trusted for ever.
@Suite struct LargeBodyTests {
    private static let bytes = pattern(1, 300_000)

    /// A large file that was read, and a way to damage one byte of its data.
    private func make() throws -> (Bench, Volume, FileBody, damage: (Int) throws -> Void) {
        let bench = Bench()
        let volume = try bench.create()
        try volume.put(1, LargeBodyTests.bytes)
        guard case .file(let body)? = try volume.read(1, cookie: 0xc0ffee)?.body else {
            throw NeedleError.invalid("no body in the file")
        }
        let damage = { (place: Int) in
            let byte = [~LargeBodyTests.bytes[place]]
            let file = try PosixDisk().open(bench.paths.data, .readWrite)
            try unsafe file.write(byte.span.bytes, at: body.offset + UInt64(place))
        }
        return (bench, volume, body, damage)
    }

    @Test(arguments: [0, 32_767, 32_768, 299_999])
    func everyReadOfAPartIsVerified(_ place: Int) throws {
        let (bench, volume, body, damage) = try make()
        try damage(place)
        #expect(throws: NeedleError.self) { try body.read(at: UInt64(place), count: 1) }
        #expect(throws: NeedleError.self) { try body.verify(at: 0, count: 300_000) }
        var buffer = ByteBuffer()
        let isRead = try? body.readCached(into: &buffer, at: UInt64(place), count: 1)
        #expect(isRead != true)
        #expect(!body.isVerified(at: 0, count: 300_000))
        let other = try body.read(at: 100_001, count: 70_000)
        #expect(other.readableBytesView.elementsEqual(LargeBodyTests.bytes[100_001..<170_001]))
        // from here on it is an error before any byte is sent
        #expect(throws: NeedleError.self) { try volume.read(1, cookie: 0xc0ffee) }
        withExtendedLifetime(bench) { volume.close() }
    }

    @Test func aScrubEndsTheTrust() throws {
        let (bench, volume, body, damage) = try make()
        try damage(150_000)
        #expect(try volume.scrub(isReading: true).problemCount == 1)
        #expect(!body.isVerified(at: 0, count: 1))
        #expect(throws: NeedleError.self) { try volume.read(1, cookie: 0xc0ffee) }
        withExtendedLifetime(bench) { volume.close() }
    }

    @Test func aVerificationEndsWithItsLifetimeAndWithAForeignWrite() throws {
        let scratch = Scratch()
        try scratch.write("file", [1])
        let watch = WriteWatch(try PosixDisk().open(scratch.file("file"), .read))
        let time = watch.beginVerifying()
        #expect(!watch.isFresh(time - WriteWatch.lifetime))
        // file times may advance in steps of some milliseconds
        let later = ContinuousClock.now + .milliseconds(20)
        while ContinuousClock.now < later { try scratch.write("file", [2]) }
        try scratch.write("file", [3])
        #expect(!watch.isFresh(time))
    }
}
