import BucketMessages
import Buckets
import HTTPServer
import Locks
import Log
import Model
import S3Client

/// The calls for ACLs, which grant nothing: they only describe what the policy and the key file decide.
struct ACLCalls {
    private static let everyone = "http://acs.amazonaws.com/groups/global/AllUsers"
    /// The canned ACLs, each with whether it lets everyone read.
    private static let canned = [
        "private": false, "bucket-owner-full-control": false, "bucket-owner-read": false,
        "authenticated-read": false, "aws-exec-read": false, "log-delivery-write": false,
        "public-read": true, "public-read-write": true,
    ]

    let context: CallContext
    let bucket: BucketHandle

    private var call: S3Call { context.call }

    /// Returns whether a call's headers ask that everyone may read, or throws for an unknown ACL.
    static func asksForPublic(_ call: S3Call) throws -> Bool {
        guard let acl = call["x-amz-acl"], !acl.isEmpty else {
            return ["x-amz-grant-read", "x-amz-grant-full-control"].contains {
                call[$0]?.contains(everyone) == true
            }
        }
        guard let isPublic = canned[acl] else {
            throw S3Error(.invalidArgument, "x-amz-acl must be a canned ACL, such as private")
        }
        return isPublic
    }

    /// Returns whether everyone may read the object; for a bucket, whether that holds for all objects.
    private func isPublic() async throws -> Bool {
        let everyone = try await context.settings(of: bucket.name).everyone
        return [everyone, context.anonymous].contains { $0.may(.read, bucket.name, call.name) }
    }

    /// Tells the operator, once for each bucket, that a public ACL has had no effect.
    func noteRequestForPublic() async {
        let log = context.shared.ignoredACLs
        guard !log.has(bucket.name), (try? await isPublic()) == false else { return }
        log.add(bucket.name)
    }

    /// Accepts any ACL but one that would take public reading away, which only the policy can do.
    ///
    /// Uploads are not held to that: clients send `private` with each, where it does not override a
    /// policy at AWS either.
    func put() async throws -> S3Response {
        try await context.requireSubject(in: bucket)
        var wantsPublic = try Self.asksForPublic(call)
        let bytes = try await context.body(limit: UInt64(BucketConfiguration.documentLimit))
        if !bytes.isEmpty {
            let lists = try XMLTree(bytes, root: "AccessControlPolicy").all("AccessControlList")
            wantsPublic =
                wantsPublic
                || lists.flatMap(\.children).contains {
                    $0.all("Grantee").first?["URI"] == Self.everyone
                        && ["READ", "FULL_CONTROL"].contains($0["Permission"])
                }
        }
        if wantsPublic {
            await noteRequestForPublic()
        } else if try await isPublic() {
            throw S3Error.notImplemented(
                "an ACL that hides what is public: narrow the bucket's policy, or the identity anonymous"
            )
        }
        return S3Response()
    }

    func get() async throws -> S3Response {
        try await context.requireSubject(in: bucket)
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
                xml.add(markup: "\"Group\">")
                xml.add("URI", Self.everyone)
                xml.add(markup: "</Grantee><Permission>READ</Permission></Grant>")
            }
        }
    }
}

/// Logs each bucket once in which a public ACL has had no effect.
final class IgnoredACLs: Sendable {
    /// The most buckets that a cluster can have, which bounds the log and the memory.
    private static let limit = 10_000

    private let logger: Logger
    private let buckets = Mutex(Set<BucketName>())

    init(_ logger: Logger) { self.logger = logger }

    func has(_ bucket: BucketName) -> Bool { buckets.withLock { $0.contains(bucket) } }

    func add(_ bucket: BucketName) {
        guard buckets.withLock({ $0.count < Self.limit && $0.insert(bucket).inserted }) else {
            return
        }
        logger.warning(
            "a client has asked for the ACL public-read, but objects stay private "
                + "unless the bucket's policy publishes them",
            metadata: ["bucket": "\(bucket)"])
    }
}
