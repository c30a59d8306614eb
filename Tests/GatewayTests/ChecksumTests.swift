import BucketMessages
import Bytes
import Digests
import Testing

@testable import Gateway

@Suite struct ChecksumTests {
    @Test(arguments: [ChecksumAlgorithm.crc32, .crc32c, .crc64nvme])
    func theCRCsOfPartsCombineToThatOfTheWhole(_ algorithm: ChecksumAlgorithm) throws {
        var whole = BodyChecksum(algorithm)
        var combined = BodyChecksum(algorithm)
        for count in [9, 70_001, 0, 1, 4096] {
            let bytes = ByteBuffer(
                bytes: (0..<count).map { UInt8(truncatingIfNeeded: $0 * $0 / 7 + count) })
            var part = BodyChecksum(algorithm)
            part.update(bytes)
            whole.update(bytes)
            combined.append(crc: try #require(Base64.decode(part.finish())), count: UInt64(count))
            #expect(combined.finish() == whole.finish())
        }
    }
}
