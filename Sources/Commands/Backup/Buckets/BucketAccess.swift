package import Buckets
package import Model

/// Reaches the buckets of a running cluster as a gateway does.
package protocol BucketAccess: Sendable {
    /// Runs `body` on an event loop, which it should not block.
    func perform<Value: Sendable>(
        in name: BucketName, _ body: @escaping @Sendable (BucketHandle) async throws -> Value
    ) async throws -> Value

    /// Returns a warning if a lifecycle rule is about to delete some of these objects.
    func expiryWarning(for objects: ObjectSelection) async -> String?
}
