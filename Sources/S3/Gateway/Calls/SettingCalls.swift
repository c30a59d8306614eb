import BucketMessages
import Buckets
import Bytes
import HTTPServer
import Model

/// The calls for the settings of a bucket, also for those of features that the gateway lacks.
struct SettingCalls {
    let context: CallContext
    let bucket: BucketHandle

    private var call: S3Call { context.call }
    private var setting: Setting { Setting(call) }

    func get() async throws -> S3Response {
        guard let bytes = try await BucketConfiguration(of: bucket)[setting] else {
            throw setting.absence
        }
        if call.query["policyStatus"] != nil {
            let grants = try PublicPolicy.grantee(of: bytes, for: bucket.name).grants
            return .document("PolicyStatus") { $0.add("IsPublic", !grants.isEmpty) }
        }
        guard setting != .policy else {
            return S3Response(
                headers: [ObjectHeader("Content-Type", "application/json")],
                body: .bytes(ByteBuffer(bytes: bytes)))
        }
        var response = S3Response.xml(ByteBuffer(bytes: bytes))
        if setting == .lifecycle { response.headers.append(TransitionSize(stored: bytes).header) }
        return response
    }

    func put() async throws -> S3Response {
        let text = try await setting.checked(document(), for: bucket.name)
        guard setting == .lifecycle else {
            try await store(text, as: setting.rawValue)
            return setting == .cors ? S3Response() : .noContent
        }
        let size = try TransitionSize(call)
        try await store(text.map { $0 + size.mark }, as: setting.rawValue)
        return S3Response(headers: [size.header])
    }

    func delete() async throws -> S3Response {
        try await store(nil, as: setting.rawValue)
        return .noContent
    }

    // MARK: Features that the gateway lacks

    func getDefault() async throws -> S3Response {
        try await context.requireSubject(in: bucket)
        guard call.name.isEmpty else {
            throw S3Error(.invalidRequest, "Bucket is missing Object Lock Configuration")
        }
        let feature = AbsentFeature(call)
        if feature.isStored, let text = try await BucketConfiguration(of: bucket)[feature.name] {
            return .xml(ByteBuffer(string: text))
        }
        // With an `id`, the call asks for one entry of a list, which is empty.
        return try feature.unsetResponse(isForEntry: call.query["id"] != nil)
    }

    func putDefault() async throws -> S3Response {
        let feature = AbsentFeature(call)
        try await store(feature.checked(document()), as: feature.name)
        return S3Response()
    }

    func deleteDefault() async throws -> S3Response {
        try await store(nil, as: AbsentFeature(call).name)
        return .noContent
    }

    private func document() async throws -> [UInt8] {
        try await context.body(limit: UInt64(BucketConfiguration.documentLimit))
    }

    func store(_ text: String?, as name: String) async throws {
        defer { context.shared.settings.forget(bucket.name) }
        try await BucketConfiguration.set(name, to: text, in: bucket)
    }
}
