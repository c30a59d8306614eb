import BucketMessages
import Buckets
import Bytes
import Digests
import HTTPServer
import Model

/// A request's content, which is checked against the length, digests and signatures that came with it.
final class CheckedBody: ObjectSource {
    /// The announced length, or else the limit.
    var length: UInt64 { lengths.upperBound }
    /// The lengths that the content may have.
    private var lengths: ClosedRange<UInt64>
    /// Whether the request states its length, so that any other means a broken transfer.
    private var isAnnounced = false
    private var received: UInt64 = 0
    private let call: S3Call
    private var raw: any RawBody
    /// The rest of the last piece from the connection, which the next read takes first.
    private var pending = ByteBuffer()
    private var sha256: RunningDigest?
    private var checksum: BodyChecksum?
    private let memory: TransferMemory.Share
    /// The memory of the bytes that ``read(_:)`` is collecting, or has last returned.
    private var held = 0

    /// Takes content that has no framing of its own, such as the file of a form.
    init(
        _ raw: any RawBody, of call: S3Call, lengths: ClosedRange<UInt64>,
        in memory: TransferMemory.Share
    ) throws {
        if let md5 = call["content-md5"], Base64.decode(md5)?.count != 16 {
            throw S3Error(.invalidDigest, "Content-MD5 must be 16 bytes in Base64")
        }
        self.call = call
        self.raw = raw
        self.lengths = lengths
        self.memory = memory
        // The only other POSTs with a body are forms, and batch deletes, which name no object.
        let isCompletion = call.http.method == .post && !call.name.isEmpty && !(raw is FormBody)
        // The checksum in a completion is that of the object, and not of this body.
        guard !isCompletion else { return }
        checksum = try ChecksumAlgorithm(call).map(BodyChecksum.init)
    }

    /// Takes the body of a request, whose `x-amz-content-sha256` says how it is framed and signed.
    convenience init(
        _ raw: any RawBody, of call: S3Call, _ signature: Signature?, limit: UInt64,
        in memory: TransferMemory.Share
    )
        throws
    {
        try self.init(raw, of: call, lengths: 0...limit, in: memory)
        // HTTP's own chunked encoding has no length, and is independent of `aws-chunked`.
        var announced = call.http.isChunked ? nil : call.http.contentLength ?? 0
        switch call["x-amz-content-sha256"] ?? Signature.unsignedPayload {
        case Signature.unsignedPayload: break
        case "STREAMING-UNSIGNED-PAYLOAD-TRAILER": self.raw = ChunkedBody(raw, signedAfter: nil)
        case "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER":
            self.raw = ChunkedBody(raw, signedAfter: signature)
        case let digest where digest.utf8.count == 64: sha256 = RunningDigest(.sha256)
        default:
            throw S3Error(
                .invalidArgument,
                "x-amz-content-sha256 is neither a digest nor a supported way of signing")
        }
        if self.raw is ChunkedBody {
            announced = call["x-amz-decoded-content-length"].flatMap { UInt64($0) }
        } else if let decoded = call["x-amz-decoded-content-length"], UInt64(decoded) != announced {
            // The framing of the chunks would be stored as content.
            throw S3Error(
                .invalidRequest,
                "a body in aws-chunked needs an x-amz-content-sha256 that begins with STREAMING")
        }
        guard let announced else { return }
        // The client learns of the limit here, so this check comes before the length is adopted.
        guard announced <= limit else { throw wrongLength(isLong: true) }
        lengths = announced...announced
        isAnnounced = true
    }

    private func wrongLength(isLong: Bool) -> S3Error {
        if isAnnounced {
            return S3Error(
                .incompleteBody,
                "the body does not have the \(length) bytes that it announced")
        }
        return S3Error(
            isLong ? .entityTooLarge : .entityTooSmall,
            "the content of this request must have \(lengths.lowerBound) to \(length) bytes")
    }

    /// Collects bytes in a buffer that grows as they arrive, so that a slow client holds little.
    ///
    /// The caller must have released the bytes of the previous call, or have a loan for them.
    func read(_ count: Int) async throws -> ByteBuffer {
        memory.giveBack(UInt64(exchange(&held, with: 0)))
        // A reader that asks for more than its first bytes has stored those.
        let isUnderWay = received > 0
        var bytes = ByteBuffer()
        while case let left = count - bytes.readableBytes, left > 0 {
            guard try await raw.refill(&pending),
                let piece = pending.readSlice(length: min(left, pending.readableBytes))
            else { break }
            received += UInt64(piece.readableBytes)
            sha256?.update(piece.readableBytesSpan)
            checksum?.update(piece)
            try await hold(bytes.readableBytes + piece.readableBytes, of: count, waits: isUnderWay)
            // A piece that is the whole result needs no copy, and is held only while it is stored.
            if piece.readableBytes == count { return piece }
            bytes.reserveCapacity(minimumWritableBytes: held - bytes.readableBytes)
            bytes.writeImmutableBuffer(piece)
        }
        return bytes
    }

    /// Takes the memory for `arrived` bytes, in doubling steps so that few of them are copied twice.
    private func hold(_ arrived: Int, of count: Int, waits: Bool) async throws {
        guard arrived > held else { return }
        let size = min(count, 1 << (Int.bitWidth - (arrived - 1).leadingZeroBitCount))
        if waits {
            try await memory.takePatiently(UInt64(size - held))
        } else {
            try memory.take(UInt64(size - held))
        }
        held = size
    }

    func verify(md5: [UInt8]) async throws -> StoredChecksum? {
        guard lengths.contains(received) else { throw wrongLength(isLong: false) }
        guard pending.readableBytes == 0, try await raw.next() == nil else {
            throw wrongLength(isLong: true)
        }
        if let sha256, sha256.finish().hex != call["x-amz-content-sha256"]?.lowercased() {
            throw S3Error(
                .xAmzContentSHA256Mismatch, "the body does not match x-amz-content-sha256")
        }
        if let claimed = call["content-md5"], claimed != Base64.encode(md5) {
            throw S3Error(.badDigest, "the body does not match Content-MD5")
        }
        guard let checksum else { return nil }
        let stored = StoredChecksum(checksum.algorithm, value: checksum.finish())
        let header = stored.header
        guard header.value == call[header.name] ?? (raw as? ChunkedBody)?.trailer[header.name]
        else {
            throw S3Error(.badDigest, "the body does not match \(header.name)")
        }
        return stored
    }
}
