import BucketMessages
import Bytes
import Digests

/// How the checksum of an upload follows from those of its parts.
///
/// A *composite* checksum is that of the parts' checksums, followed by their number. A *full* one is
/// that of the object's bytes, which only CRCs can get from the parts' without reading them.
struct UploadChecksum {
    static let algorithmHeader = "x-amz-checksum-algorithm"
    static let typeHeader = "x-amz-checksum-type"
    static let composite = "COMPOSITE"
    static let full = "FULL_OBJECT"

    let algorithm: BodyChecksum.Algorithm
    let type: String

    init?(algorithm name: String?, type: String?) throws {
        guard let name, !name.isEmpty else { return nil }
        algorithm = try BodyChecksum.Algorithm(named: name)
        // The first type is S3's default.
        let types =
            switch algorithm {
            case .crc32, .crc32c: [Self.composite, Self.full]
            case .crc64nvme: [Self.full]
            case .sha1, .sha256: [Self.composite]
            }
        self.type = type?.uppercased() ?? types[0]
        guard types.contains(self.type) else {
            throw S3Error(
                .invalidRequest,
                "with \(algorithm), \(Self.typeHeader) must be \(types.joined(separator: " or "))")
        }
    }

    /// Reads the ``headers`` that were stored with an upload.
    init?(stored: [ObjectHeader]) throws {
        try self.init(
            algorithm: stored.first { $0.name == Self.algorithmHeader }?.value,
            type: stored.first { $0.name == Self.typeHeader }?.value)
    }

    var headers: [ObjectHeader] {
        [
            ObjectHeader(Self.algorithmHeader, algorithm.rawValue.uppercased()),
            ObjectHeader(Self.typeHeader, type),
        ]
    }

    /// Returns the object's checksum, or throws if the completion states another.
    func combine(_ parts: [NameRecord], for call: S3Call) throws -> ObjectHeader {
        var sum = BodyChecksum(algorithm)
        for part in parts {
            guard let own = part.checksum, own.algorithm == algorithm,
                let bytes = Base64.decode(own.value)
            else {
                throw S3Error(
                    .invalidRequest,
                    "a part has no \(algorithm): begin the upload with \(Self.algorithmHeader)")
            }
            if type == Self.full {
                sum.append(crc: bytes, count: part.size)
            } else {
                sum.update(ByteBuffer(bytes: bytes))
            }
        }
        let bare = sum.finish()
        let value = type == Self.full ? bare : "\(bare)-\(parts.count)"
        // The completion may state the algorithm, the type and the value, or leave each out.
        guard try [nil, algorithm].contains(BodyChecksum.Algorithm(call)),
            [nil, type].contains(call[Self.typeHeader]?.uppercased()),
            [nil, bare, value].contains(call[algorithm.header])
        else {
            throw S3Error(
                .badDigest, "the parts have the \(algorithm) \(value), of the type \(type)")
        }
        return ObjectHeader(algorithm.header, value)
    }
}
