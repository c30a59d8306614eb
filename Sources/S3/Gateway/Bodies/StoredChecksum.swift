import BucketMessages
import Buckets
import Bytes

extension StoredChecksum {
    /// Base64 has no hyphen, so one shows the number of parts.
    private var type: String {
        value.contains("-") ? UploadChecksum.composite : UploadChecksum.full
    }

    var headers: [ObjectHeader] { [header, ObjectHeader(UploadChecksum.typeHeader, type)] }

    func write(to xml: inout XMLWriter) {
        xml.add(algorithm.element, value)
        xml.add("ChecksumType", type)
    }
}

extension ObjectSource {
    /// Returns a source that computes a checksum for content that came without one.
    func adding(_ algorithm: ChecksumAlgorithm?) -> any ObjectSource {
        if let algorithm { SummingSource(self, BodyChecksum(algorithm)) } else { self }
    }
}

/// Passes a source's bytes on, and returns its own checksum in place of the source's verified one.
private final class SummingSource: ObjectSource {
    private let source: any ObjectSource
    private var checksum: BodyChecksum

    init(_ source: any ObjectSource, _ checksum: BodyChecksum) {
        self.source = source
        self.checksum = checksum
    }

    var length: UInt64 { source.length }

    func read(_ count: Int) async throws -> ByteBuffer {
        let bytes = try await source.read(count)
        await Calculation.run(over: bytes.readableBytes) { checksum.update(bytes) }
        return bytes
    }

    func verify(md5: [UInt8]) async throws -> StoredChecksum? {
        _ = try await source.verify(md5: md5)
        return StoredChecksum(checksum.algorithm, value: checksum.finish())
    }
}
