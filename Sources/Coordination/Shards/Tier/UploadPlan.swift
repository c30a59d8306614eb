import Bytes
import Model
import Needles
import Platform
import ReplicaControl

/// The checksums by which each part of an upload is proven to belong to its encoding.
struct UploadPlan: Sendable {
    /// The replica no longer has the bytes that the plan was made from.
    struct Outdated: Error {}

    private(set) var encoding: Encoding
    let source: (openID: OpenID, revision: UInt16)
    /// The checksum of the base up to the start of each part, and up to its end.
    private var checksums: [UInt32] = [0]

    /// Reads the base of an encoding whose sizes are known, and computes its checksum.
    init(
        _ encoding: Encoding, reading snapshot: DataSnapshot, openedAs openID: OpenID,
        _ progress: ShardProgress
    ) throws {
        self.encoding = encoding
        source = (openID, snapshot.revision)
        for part in 0..<encoding.partCount {
            let (bytes, checksum) = try read(part, from: snapshot)
            checksums.append(checksum)
            try progress.advance(to: 0, cost: bytes.count)
        }
        self.encoding.checksums = checksums.suffix(1)
    }

    func bytes(of part: UInt64, in snapshot: DataSnapshot) throws -> [UInt8] {
        let (bytes, checksum) = try read(part, from: snapshot)
        guard checksum == checksums[Int(part) + 1] else { throw Outdated() }
        return bytes
    }

    private func read(_ part: UInt64, from snapshot: DataSnapshot) throws -> ([UInt8], UInt32) {
        let range = encoding.range(ofPart: part)
        let bytes = try unsafe [UInt8](unsafeUninitializedCapacity: range.count) { buffer, count in
            try unsafe snapshot.read(
                into: .init(start: buffer.baseAddress, count: range.count), at: range.lowerBound)
            count = range.count
        }
        return (bytes, unsafe CRC32C.checksum(bytes.span.bytes, continuing: checksums[Int(part)]))
    }
}
