import Bytes
import Needles
import TestSupport
import Testing

@testable import Volume

@Suite struct DecompressingTests {
    private func measure(_ bytes: ByteBuffer, isCompressed: Bool) throws -> [UInt64] {
        let found = try ServerEnvironment.measure(
            isCompressed: isCompressed, StoredNeedle.Body.bytes(bytes).read)
        return [found.length, UInt64(found.checksum)]
    }

    @Test("gzip data measures as what it holds, unless it is cut short or followed by more")
    func gzip() throws {
        var seed = Seed("decompressed data")
        let plain = ByteBuffer(bytes: seed.bytes(400_000).map { 0x61 + $0 % 8 })
        var packed = try #require(Gzip.compress(plain))
        #expect(packed.readableBytes > Inflater.inputBytes)
        #expect(try measure(packed, isCompressed: true) == measure(plain, isCompressed: false))
        let cut = try #require(
            packed.getSlice(at: packed.readerIndex, length: packed.readableBytes - 3))
        #expect(throws: InflateError.self) { try measure(cut, isCompressed: true) }
        packed.writeString("more")
        #expect(throws: InflateError.self) { try measure(packed, isCompressed: true) }
    }
}
