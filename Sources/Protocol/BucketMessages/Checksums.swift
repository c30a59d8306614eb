/// An algorithm whose checksum a client can send in a header `x-amz-checksum-*`.
package enum ChecksumAlgorithm: String, Sendable, CaseIterable {
    case crc32, crc32c, crc64nvme, sha1, sha256

    package static let headerPrefix = "x-amz-checksum-"

    /// The name of the checksum's header, as a literal, which needs no allocation.
    package var header: String {
        switch self {
        case .crc32: "x-amz-checksum-crc32"
        case .crc32c: "x-amz-checksum-crc32c"
        case .crc64nvme: "x-amz-checksum-crc64nvme"
        case .sha1: "x-amz-checksum-sha1"
        case .sha256: "x-amz-checksum-sha256"
        }
    }
}

/// The checksum of an object or part.
package struct StoredChecksum: Sendable, Equatable {
    package let algorithm: ChecksumAlgorithm
    /// The checksum in Base64; a composite one ends in a hyphen and the number of parts.
    package let value: String

    package init(_ algorithm: ChecksumAlgorithm, value: String) {
        self.algorithm = algorithm
        self.value = value
    }

    package var header: ObjectHeader { ObjectHeader(algorithm.header, value) }
}

/// How the checksum of an upload follows from those of its parts.
///
/// A *composite* checksum is that of the parts' checksums, followed by their number. A *full* one is
/// that of the object's bytes, which only CRCs can get from the parts' without reading them.
package struct UploadChecksum: Sendable, Equatable {
    package static let algorithmHeader = "x-amz-checksum-algorithm"
    package static let typeHeader = "x-amz-checksum-type"

    package let algorithm: ChecksumAlgorithm
    /// `COMPOSITE` or `FULL_OBJECT`.
    package let type: String

    package init(_ algorithm: ChecksumAlgorithm, type: String) {
        self.algorithm = algorithm
        self.type = type
    }

    package var headers: [ObjectHeader] {
        [
            ObjectHeader(Self.algorithmHeader, algorithm.rawValue.uppercased()),
            ObjectHeader(Self.typeHeader, type),
        ]
    }
}
