import BucketMessages
import Buckets

/// The calls for the tags of an object; those of a bucket are a ``Setting``.
struct TagCalls {
    private static let documentLimit: UInt64 = 64 << 10

    let context: CallContext
    let object: BucketObject

    func get() async throws -> S3Response {
        let stored = try await object.head().headers.first(where: \.isTagSet)
        return .xml(try TagSet(encoded: stored?.value ?? "").document)
    }

    func put() async throws -> S3Response {
        let document = try await context.body(limit: Self.documentLimit)
        try await store(TagSet(document: document, limit: TagSet.objectLimit).headers)
        return S3Response()
    }

    func delete() async throws -> S3Response {
        try await store([])
        return .noContent
    }

    private func store(_ tags: [ObjectHeader]) async throws {
        try await object.annotate { $0.filter { !$0.isTagSet } + tags }
    }
}
