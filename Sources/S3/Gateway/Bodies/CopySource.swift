import BucketMessages
import Buckets
import Bytes
import HTTPServer

/// The content of a copy, which ends early once nobody waits for the response.
final class CopySource: ObjectSource {
    private let reader: ObjectReader
    private let inputEnd: InputEnd
    private var hasBegun = false

    init(_ reader: ObjectReader, until inputEnd: InputEnd) {
        self.reader = reader
        self.inputEnd = inputEnd
    }

    var record: NameRecord { reader.record }
    var length: UInt64 { reader.length }

    func read(_ count: Int) async throws -> ByteBuffer {
        // The first chunk has been fetched anyway, so a small copy also serves a client that has
        // only closed its sending side.
        guard !exchange(&hasBegun, with: true) || !inputEnd.isReached else {
            throw S3Error.clientHasLeft
        }
        return try await reader.read(count)
    }

    func verify(md5: [UInt8]) throws -> StoredChecksum? { try reader.verify(md5: md5) }
}
