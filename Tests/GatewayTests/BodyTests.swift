import BucketMessages
import Bytes
import Digests
import Testing

@testable import Gateway

/// What becomes of a request's body, in `aws-chunked` and otherwise, however it is cut into pieces.
@Suite struct BodyTests {
    private final class Pieces: RawBody {
        private var rest: ByteBuffer
        private let step: Int

        init(_ text: String, step: Int) {
            rest = ByteBuffer(string: text)
            self.step = step
        }

        func next() -> ByteBuffer? {
            rest.readableBytes == 0 ? nil : rest.readSlice(length: min(step, rest.readableBytes))
        }
    }

    /// Reads a body as a put does, and returns its content or the refusal.
    private func outcome(_ text: String, _ call: S3Call, step: Int) async -> Result<String, S3Error>
    {
        do {
            let signature = try Signature(call, AWSExample.keys, now: AWSExample.second)
            let share = TransferMemory.Share(
                of: TransferMemory(limit: 1 << 30), for: Claimant(address: nil))
            let body = try CheckedBody(
                Pieces(text, step: step), of: call, signature, limit: 1 << 20, in: share)
            let bytes = try await body.read(Int(body.length))
            _ = try await body.verify(md5: HashFunction.md5.digest(Array(bytes.readableBytesView)))
            return .success(String(buffer: bytes))
        } catch {
            return .failure(S3Error(error))
        }
    }

    private func expect(
        _ text: String, _ call: S3Call, gives content: String, or code: S3ErrorCode?
    ) async {
        for step in [1, 7, .max] {
            switch await outcome(text, call, step: text.utf8.count > 1000 && step == 1 ? 999 : step)
            {
            case .success(let found): #expect(found == content && code == nil)
            case .failure(let error): #expect(error.code == code)
            }
        }
    }

    /// The chunks of AWS's example, by their sizes and signatures.
    private static let chunks = [
        (65_536, "ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648"),
        (1024, "0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497"),
        (0, "b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9"),
    ]

    @Test(
        arguments: [
            ([0, 1, 2], "a", nil), ([0, 1, 2], "b", .signatureDoesNotMatch),
            ([1, 0, 2], "a", .signatureDoesNotMatch), ([0, 2], "a", .signatureDoesNotMatch),
            ([0, 1], "a", .incompleteBody),
        ] as [([Int], String, S3ErrorCode?)])
    func signedChunks(order: [Int], letter: String, expected: S3ErrorCode?) async throws {
        let call = try S3Call.parsing(
            "PUT /examplebucket/chunkObject.txt",
            [
                "Host: s3.amazonaws.com", AWSExample.date,
                "x-amz-storage-class: REDUCED_REDUNDANCY",
                "x-amz-content-sha256: STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
                "Content-Encoding: aws-chunked",
                "x-amz-decoded-content-length: 66560", "Content-Length: 66824",
                AWSExample.authorization(
                    "content-encoding;content-length;host;x-amz-content-sha256;x-amz-date;"
                        + "x-amz-decoded-content-length;x-amz-storage-class",
                    "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9"),
            ])
        let text = order.map { Self.chunks[$0] }.map { size, signature in
            "\(String(size, radix: 16));chunk-signature=\(signature)\r\n\(String(repeating: letter, count: size))\r\n"
        }
        await expect(
            text.joined(), call, gives: String(repeating: "a", count: 66_560), or: expected)
    }

    /// The CRC-32 of `123456789` is its check value, 0xcbf43926; `|` stands for the end of a line.
    @Test(
        arguments: [
            ("9|123456789|0|x-amz-checksum-crc32:y/Q5Jg==||", nil),
            ("4|1234|5|56789|0|X-Amz-Checksum-CRC32: y/Q5Jg==||", nil),
            ("9|123456780|0|x-amz-checksum-crc32:y/Q5Jg==||", .badDigest),
            ("9|123456789|0||", .badDigest), ("9|123456789|", .incompleteBody),
            ("9|1234", .incompleteBody),
            ("8|12345678|0||", .incompleteBody), ("a|1234567890|0||", .incompleteBody),
            ("4|123456789|0||", .incompleteBody), ("-9|123456789|0||", .incompleteBody),
            ("123456789", .incompleteBody), ("ffffffffffffffffff|1", .incompleteBody),
        ] as [(String, S3ErrorCode?)])
    func unsignedChunksWithATrailer(text: String, expected: S3ErrorCode?) async throws {
        let call = try S3Call.parsing(
            "PUT /pics/a",
            [
                "x-amz-content-sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER",
                "x-amz-trailer: x-amz-checksum-crc32",
                "x-amz-decoded-content-length: 9", "Transfer-Encoding: chunked",
            ])
        let sent = text.split(separator: "|", omittingEmptySubsequences: false).joined(
            separator: "\r\n")
        await expect(sent, call, gives: "123456789", or: expected)
    }

    @Test(
        arguments: [
            ("Content-MD5: JfnnlDI7RTiF9RgfG2JNCw==", nil),
            ("Content-MD5: AAAAAAAAAAAAAAAAAAAAAA==", .badDigest),
            ("Content-MD5: short", .invalidDigest), ("x-amz-checksum-crc32c: 4waSgw==", nil),
            ("x-amz-checksum-crc64nvme: rosUhgp5mIg=", nil),
            ("x-amz-checksum-crc32: AAAAAQ==", .badDigest),
            ("x-amz-checksum-sha1: 98O8HYCOBHMq32eZZczDTKeuNEE=", nil),
            (
                "x-amz-content-sha256: 15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225",
                nil
            ),
            (
                "x-amz-content-sha256: " + String(repeating: "0", count: 64),
                .xAmzContentSHA256Mismatch
            ),
            ("x-amz-content-sha256: other", .invalidArgument),
            ("x-amz-decoded-content-length: 4", .invalidRequest),
        ] as [(String, S3ErrorCode?)])
    func aPlainBodyWithADigest(header: String, expected: S3ErrorCode?) async throws {
        let call = try S3Call.parsing("PUT /pics/a", ["Content-Length: 9", header])
        await expect("123456789", call, gives: "123456789", or: expected)
    }
}
