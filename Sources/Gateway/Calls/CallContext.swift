import BucketMessages
import Buckets
import Bytes
import Digests
import HTTPServer
import Model
import S3

/// What the handler of an authorized call works with; it is confined to the request's event loop.
struct CallContext {
    /// The size limit of one put, part or copy.
    static let contentLimit: UInt64 = 5 << 30
    private static let documentLimit: UInt64 = 4 << 20

    let call: S3Call
    let identity: Identity
    let signature: Signature?
    let stream: BodyStream
    let memory: TransferMemory.Share
    let cluster: ClusterLink.OnLoop
    let cache: BucketCache

    func bucket(_ name: BucketName) -> Bucket { Bucket(name, cluster, cache) }

    /// Reserves the memory for passing on content of this length.
    func reserve(forContent length: UInt64) throws {
        try memory.take(min(length, 1 << UInt64(cache.settings.chunkBits)))
    }

    func content() throws -> CheckedBody {
        let body = try CheckedBody(stream, of: call, signature, limit: Self.contentLimit)
        try reserve(forContent: body.length)
        return body
    }

    /// Reads a body that is an XML document with this root.
    func document(_ root: String) async throws -> XMLTree {
        let body = try CheckedBody(stream, of: call, signature, limit: Self.documentLimit)
        try memory.take(4 * body.length)
        let bytes = Array(try await body.read(Int(body.length)).readableBytesView)
        _ = try await body.verify(md5: HashFunction.md5.digest(bytes))
        let document = try Result { try XMLTree(parsing: bytes) }.mapError {
            S3Error.malformedXML("\($0)")
        }.get()
        guard document.name == root else {
            throw S3Error.malformedXML("the document must be a \(root)")
        }
        return document
    }

    /// Opens the source of a copy, or returns `nil` if the call is none.
    func copySource(allowsRange: Bool = false) async throws -> ObjectReader? {
        guard let source = try call.copySource() else { return nil }
        return try await BucketObject(source.name, in: bucket(source.bucket)).get { record in
            try sourceConditions.require(record)
            var range = 0..<record.size
            if let text = call["x-amz-copy-source-range"] {
                guard allowsRange, let asked = RangeRequest(text), let first = asked.first,
                    let last = asked.last
                else {
                    throw S3Error.invalidArgument(
                        "x-amz-copy-source-range is for parts, and must be bytes=first-last")
                }
                guard last < record.size else {
                    throw S3Error(400, "InvalidRange", "the source has \(record.size) bytes")
                }
                range = first..<last + 1
            }
            guard range.count <= Self.contentLimit else {
                throw S3Error.invalidRequest("copy more than 5 GiB in parts")
            }
            // One chunk is read while another is filled.
            for _ in 0..<2 { try reserve(forContent: UInt64(range.count)) }
            return range
        }
    }

    var sourceConditions: Conditions { Conditions(call, prefix: "x-amz-copy-source-") }
}
