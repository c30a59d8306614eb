package import BucketMessages
package import Bytes
import Digests

/// The bytes of a new object or part.
package protocol ObjectSource: AnyObject {
    /// The number of bytes, or their limit if the client has not announced it.
    var length: UInt64 { get }
    /// Returns the next `count` bytes, and fewer only at the end.
    ///
    /// The source accounts for the memory of these bytes until the next call.
    func read(_ count: Int) async throws -> ByteBuffer
    /// Throws unless the bytes were the intended ones, and returns their checksum if they have one.
    func verify(md5: [UInt8]) async throws -> StoredChecksum?
}

/// The end of a source that has been verified.
///
/// The last chunk is stored only after the verification, so a small body that is wrong stores nothing.
struct LastChunk {
    let bytes: ByteBuffer
    let md5: [UInt8]
    let checksum: StoredChecksum?

    /// Verifies a source whose earlier chunks are in `digest`.
    init(
        _ bytes: ByteBuffer, of source: any ObjectSource, after digest: RunningDigest,
        in environment: any BucketEnvironment
    ) async throws {
        self.bytes = bytes
        await environment.compute(over: bytes.readableBytes) {
            digest.update(bytes.readableBytesSpan)
        }
        md5 = digest.finish()
        checksum = try await source.verify(md5: md5)
    }

    /// Reads and verifies a source that is no longer than a chunk.
    init(whole source: any ObjectSource, in environment: any BucketEnvironment) async throws {
        let bytes = source.length > 0 ? try await source.read(Int(source.length)) : ByteBuffer()
        try await self.init(bytes, of: source, after: RunningDigest(.md5), in: environment)
    }
}
