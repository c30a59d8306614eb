import Bytes
import Digests
import Model

/// Decodes a body in `aws-chunked`, and verifies the signatures of its chunks if it has any.
final class ChunkedBody: RawBody {
    private static let lineLimit = 256
    private static let trailerLimit = 8

    private let raw: any RawBody
    private var signature: Signature?
    private var pending = ByteBuffer()
    /// The chunk that is being read.
    private var chunk: (left: Int, signature: String, digest: RunningDigest?)?
    private var hasEnded = false
    /// The headers after the last chunk.
    private(set) var trailer: [String: String] = [:]

    init(_ raw: any RawBody, signedAfter signature: Signature?) {
        self.raw = raw
        self.signature = signature
    }

    private static let malformed = S3Error(.incompleteBody, "the body is not valid aws-chunked")

    func next() async throws -> ByteBuffer? {
        if chunk?.left == 0 {
            try endChunk()
            guard try await line() == "" else { throw Self.malformed }
        }
        if chunk == nil, !hasEnded { try await beginChunk() }
        guard let left = chunk?.left else { return nil }
        guard try await raw.refill(&pending),
            let piece = pending.readSlice(length: min(left, pending.readableBytes))
        else { throw Self.malformed }
        chunk?.left -= piece.readableBytes
        chunk?.digest?.update(piece.readableBytesSpan)
        return piece
    }

    private func beginChunk() async throws {
        guard let line = try await line(), case let digits = line.prefix(while: { $0 != ";" }),
            let size = Int(digits, radix: 16), size >= 0
        else { throw Self.malformed }
        let claimed = line.dropFirst(digits.count + ";chunk-signature=".count)
        chunk = (size, String(claimed), signature.map { _ in RunningDigest(.sha256) })
        guard size == 0 else { return }
        hasEnded = true
        try endChunk()
        try await readTrailer()
    }

    private func endChunk() throws {
        guard let ended = chunk.take(), let digest = ended.digest?.finish() else { return }
        try signature?.verify(ended.signature, ofDigest: digest)
    }

    private func readTrailer() async throws {
        var count = 0
        while let line = try await line() {
            count += 1
            guard count <= Self.trailerLimit else { throw Self.malformed }
            let parts = line.split(separator: ":", maxSplits: 1).map {
                String($0.trimming(while: \.isWhitespace))
            }
            if parts.count == 2 { trailer[parts[0].lowercased()] = parts[1] }
        }
        let claimed = trailer.removeValue(forKey: "x-amz-trailer-signature") ?? ""
        guard !trailer.isEmpty else { return }
        let text = trailer.sorted(by: <).map { "\($0):\($1)\n" }.joined()
        try signature?.verify(
            claimed, ofDigest: HashFunction.sha256.digest(Array(text.utf8)), isTrailer: true)
    }

    /// Returns the next line without its end, or `nil` at the end of the body.
    private func line() async throws -> String? {
        var bytes: [UInt8] = []
        while try await raw.refill(&pending) {
            while let byte = pending.readInteger(as: UInt8.self) {
                if byte == 0x0a {
                    return String(
                        decoding: bytes.last == 0x0d ? bytes.dropLast() : bytes, as: UTF8.self)
                }
                guard bytes.count < Self.lineLimit else { throw Self.malformed }
                bytes.append(byte)
            }
        }
        guard bytes.isEmpty else { throw Self.malformed }
        return nil
    }
}
