import BucketMessages
import Buckets

/// The calls for the tags of an object; those of a bucket are a ``Setting``.
struct TagCalls {
    private static let documentLimit: UInt64 = 64 << 10

    let context: CallContext
    let object: BucketObject

    func get() async throws -> S3Response {
        .xml(try TagSet(encoded: await object.head().metadata.tags ?? "").document)
    }

    func put() async throws -> S3Response {
        let document = try await context.body(limit: Self.documentLimit)
        try await object.setTags(TagSet(document: document, limit: TagSet.objectLimit).stored)
        return S3Response()
    }

    func delete() async throws -> S3Response {
        try await object.setTags(nil)
        return .noContent
    }
}
