import BucketMessages
import Bytes
import Digests

extension UploadChecksum {
    static let composite = "COMPOSITE"
    static let full = "FULL_OBJECT"

    /// Checks what a request states, and returns `nil` if that names no algorithm.
    init?(algorithm name: String?, type: String?) throws {
        guard let name, !name.isEmpty else { return nil }
        let algorithm = try ChecksumAlgorithm(named: name)
        // The first type is S3's default.
        let types =
            switch algorithm {
            case .crc32, .crc32c: [Self.composite, Self.full]
            case .crc64nvme: [Self.full]
            case .sha1, .sha256: [Self.composite]
            }
        self.init(algorithm, type: type?.uppercased() ?? types[0])
        guard types.contains(self.type) else {
            throw S3Error(
                .invalidRequest,
                "with \(algorithm), \(Self.typeHeader) must be \(types.joined(separator: " or "))")
        }
    }

    /// Returns the object's checksum, or throws if the completion states another.
    func combine(_ parts: [NameRecord], for call: S3Call) throws -> StoredChecksum {
        var sum = BodyChecksum(algorithm)
        for part in parts {
            guard let own = part.metadata.checksum, own.algorithm == algorithm,
                let bytes = Base64.decode(own.value)
            else {
                throw S3Error(
                    .invalidRequest,
                    "a part has no \(algorithm): begin the upload with \(Self.algorithmHeader)")
            }
            if type == Self.full {
                sum.append(crc: bytes, count: part.contentSize)
            } else {
                sum.update(ByteBuffer(bytes: bytes))
            }
        }
        let bare = sum.finish()
        let value = type == Self.full ? bare : "\(bare)-\(parts.count)"
        // The completion may state the algorithm, the type and the value, or leave each out.
        guard try [nil, algorithm].contains(ChecksumAlgorithm(call)),
            [nil, type].contains(call[Self.typeHeader]?.uppercased()),
            [nil, bare, value].contains(call[algorithm.header])
        else {
            throw S3Error(
                .badDigest, "the parts have the \(algorithm) \(value), of the type \(type)")
        }
        return StoredChecksum(algorithm, value: value)
    }
}
