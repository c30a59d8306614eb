import BucketMessages
import HTTPServer

/// Decides which web pages may see a response, and so gives it the CORS headers.
///
/// A bucket's rules decide alone. Without rules, the signature is the permission, and unsigned
/// requests need one of the gateway's allowed origins.
struct CrossOrigin {
    private static let methods = ["GET", "HEAD", "PUT", "POST", "DELETE"]

    private let call: S3Call
    private let origin: String
    private let rules: CORSRules?
    private let allowed: OriginList

    /// Returns `nil` for a request that does not come from another web page.
    init?(_ context: CallContext, allowed: OriginList) async throws {
        call = context.call
        guard
            call.http.method != .options
                || (call["origin"] != nil && call["access-control-request-method"] != nil)
        else {
            throw S3Error(.badRequest, "a preflight needs Origin and Access-Control-Request-Method")
        }
        guard let origin = call["origin"] else { return nil }
        self.origin = origin
        self.allowed = allowed
        rules =
            if let bucket = call.bucket { try await context.settings(of: bucket).cors } else { nil }
    }

    /// Returns the answer to a preflight, or throws if the request must not follow.
    func preflight() throws -> [ObjectHeader] {
        if let rules {
            guard let headers = rules.headers(for: call) else {
                throw S3Error(
                    .accessForbidden,
                    "no CORS rule of the bucket allows this origin, method and headers")
            }
            return headers + [CORSRules.vary]
        }
        let method = call["access-control-request-method"] ?? ""
        let asked = call["access-control-request-headers"]?.lowercased().listItems ?? []
        // A browser sends a form from any page without asking, so allowing one opens nothing.
        let isForm = method == "POST" && call.name.isEmpty && !call.http.hasQuery
        let isOpen = allowed.contains(origin) || call.hasSignedQuery
        guard Self.methods.contains(method), isOpen || isForm || asked.contains("authorization")
        else {
            throw S3Error(
                .accessForbidden,
                "an unsigned request from a web page needs a CORS rule of the bucket, or -allowedOrigins"
            )
        }
        return permission([
            ("Allow-Methods", method), ("Allow-Headers", asked.joined(separator: ", ")),
            // A browser that kept this answer would also send the request without its signature.
            ("Max-Age", isOpen ? "600" : "0"),
        ])
    }

    /// Returns the headers for a response, also for an error.
    func headers(for response: S3Response, isAnonymous: Bool) -> [ObjectHeader] {
        if let rules { return rules.headers(for: call).map { $0 + [CORSRules.vary] } ?? [] }
        guard !isAnonymous || allowed.contains(origin) else { return [] }
        // Browsers take `*` literally in a request with credentials, so the names are listed.
        let exposed = response.headers.map(\.name) + ["Date", "X-Amz-Request-Id"]
        return permission([("Expose-Headers", exposed.joined(separator: ", "))])
    }

    private func permission(_ values: [(String, String)]) -> [ObjectHeader] {
        ([("Allow-Origin", origin), ("Allow-Credentials", "true")] + values)
            .filter { !$1.isEmpty }.map { ObjectHeader("Access-Control-\($0)", $1) }
            + [CORSRules.vary]
    }
}
