import BucketMessages
import Buckets
import Bytes
import HTTPServer
import Model

/// The calls for the settings and ACLs of a bucket or object.
struct SettingCalls {
    let context: CallContext
    let bucket: BucketHandle

    private var call: S3Call { context.call }
    private var setting: Setting { Setting(call) }

    /// Throws unless the call's bucket or object exists.
    private func requireSubject() async throws {
        if call.name.isEmpty {
            _ = try await BucketLife(bucket).creationTime()
        } else {
            _ = try await BucketObject(call.name, in: bucket).head()
        }
    }

    /// Answers for a setting that the gateway lacks, and that is therefore never set.
    func getDefault() async throws -> S3Response {
        try await requireSubject()
        return try DefaultSettings.response(to: call)
    }

    func get() async throws -> S3Response {
        guard let bytes = try await BucketConfiguration(of: bucket)[setting] else {
            throw setting.absence
        }
        // Only policies that open the bucket to everyone can be stored; see ``PublicPolicy``.
        if call.query["policyStatus"] != nil {
            return .document("PolicyStatus") { $0.add("IsPublic", true) }
        }
        return S3Response(
            headers: [
                ObjectHeader(
                    "Content-Type", setting == .policy ? "application/json" : "application/xml")
            ], body: .bytes(ByteBuffer(bytes: bytes)))
    }

    func put() async throws -> S3Response {
        let document = try await context.body(limit: UInt64(BucketConfiguration.documentLimit))
        try await store(setting.checked(document, for: bucket.name))
        return setting == .policy ? .noContent : S3Response()
    }

    func delete() async throws -> S3Response {
        try await store(nil)
        return .noContent
    }

    private func store(_ text: String?) async throws {
        defer { context.shared.settings.forget(bucket.name) }
        try await BucketConfiguration.set(setting.rawValue, to: text, in: bucket)
    }

    // MARK: ACLs, which only describe what the policy and the key file decide

    /// Returns whether everyone may read the object; for a bucket, whether that holds for all objects.
    private func isPublic() async throws -> Bool {
        let everyone = try await context.settings(of: bucket.name).everyone
        return [everyone, context.anonymous].contains { $0.may(.read, bucket.name, call.name) }
    }

    /// Throws unless a canned ACL asks for what is the case.
    ///
    /// Clients send `private` with every upload, where it does not override a policy at AWS either. So
    /// it is compared with the policy only if it `isExplicit`, in a call that sets nothing but the ACL.
    func require(acl: String, isExplicit: Bool = false) async throws {
        let isTrue =
            switch acl {
            case "private", "bucket-owner-full-control", "bucket-owner-read":
                isExplicit ? try await !isPublic() : true
            case "public-read": try await isPublic()
            case "public-read-write", "authenticated-read", "aws-exec-read", "log-delivery-write":
                false
            default: throw S3Error(.invalidArgument, "x-amz-acl must be private or public-read")
            }
        guard !isTrue else { return }
        throw S3Error.notImplemented(
            "an ACL that differs from the bucket's policy: put or delete a policy that allows s3:GetObject to *"
        )
    }

    func putACL() async throws -> S3Response {
        try await requireSubject()
        guard let acl = call["x-amz-acl"], !call.http.hasBody else {
            throw S3Error.notImplemented("lists of grants, but only x-amz-acl")
        }
        try await require(acl: acl, isExplicit: true)
        return S3Response()
    }

    func getACL() async throws -> S3Response {
        try await requireSubject()
        let isPublic = try await isPublic()
        let grantee: StaticString =
            "<Grant><Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type="
        return .document("AccessControlPolicy") { xml in
            xml.addOwner()
            xml.group("AccessControlList") { xml in
                xml.add(markup: grantee)
                xml.add(markup: "\"CanonicalUser\">")
                xml.addOwnerFields()
                xml.add(markup: "</Grantee><Permission>FULL_CONTROL</Permission></Grant>")
                guard isPublic else { return }
                xml.add(markup: grantee)
                xml.add(
                    markup: "\"Group\"><URI>http://acs.amazonaws.com/groups/global/AllUsers</URI>")
                xml.add(markup: "</Grantee><Permission>READ</Permission></Grant>")
            }
        }
    }
}
