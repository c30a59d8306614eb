import BucketMessages
import Bytes
import HTTPServer
import S3Client

/// Says which web pages a browser lets use a bucket; it grants no access by itself.
struct CORSRules: Sendable {
    private struct Rule {
        let origins, methods, headers, exposed: [String]
        let maxAge: String?

        init(_ element: XMLTree) throws {
            try element.allow(
                once: ["ID", "MaxAgeSeconds"],
                repeated: ["AllowedOrigin", "AllowedMethod", "AllowedHeader", "ExposeHeader"])
            origins = try element.texts("AllowedOrigin")
            methods = try element.texts("AllowedMethod")
            headers = try element.texts("AllowedHeader").map { $0.lowercased() }
            exposed = try element.texts("ExposeHeader")
            maxAge = try element.texts("MaxAgeSeconds").first
            // The id is only stored, but must be text too.
            _ = try element.texts("ID")
            guard !origins.isEmpty, !methods.isEmpty, UInt32(maxAge ?? "0") != nil else {
                throw S3Error(
                    .malformedXML,
                    "a rule needs an AllowedOrigin and an AllowedMethod, and MaxAgeSeconds must be a number"
                )
            }
            guard methods.allSatisfy(["GET", "HEAD", "PUT", "POST", "DELETE"].contains) else {
                throw S3Error(
                    .invalidRequest, "an AllowedMethod must be GET, HEAD, PUT, POST or DELETE")
            }
            guard (origins + headers).allSatisfy({ $0.utf8.count { $0 == UInt8(ascii: "*") } <= 1 })
            else {
                throw S3Error(.invalidRequest, "an AllowedOrigin or AllowedHeader can have one *")
            }
        }
    }

    static let vary = ObjectHeader(
        "Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method")
    private static let limit = 100

    private let rules: [Rule]
    /// The document as it is stored and returned.
    let text: String

    init(_ bytes: [UInt8]) throws {
        let document = try XMLTree(bytes, root: "CORSConfiguration")
        try document.allow(repeated: ["CORSRule"])
        rules = try document.children.map(Rule.init)
        guard (1...Self.limit).contains(rules.count) else {
            throw S3Error(.malformedXML, "the document must have 1 to \(Self.limit) rules")
        }
        text = String(
            buffer: XMLWriter.document("CORSConfiguration") { xml in
                for rule in document.children { xml.add(rule) }
            })
    }

    /// Throws for an origin that can never match; rules that are stored already may have one.
    func checkOrigins() throws {
        do {
            _ = try OriginList(rules.flatMap(\.origins))
        } catch {
            throw S3Error(.invalidRequest, error.description)
        }
    }

    /// Returns the headers of the first rule that allows a request, or its preflight.
    func headers(for call: S3Call) -> [ObjectHeader]? {
        // As at S3, the method that a request asks about counts before its own, also outside a preflight.
        let method =
            call.sentHeaders["access-control-request-method"] ?? call.http.method.description
        let asked = call.sentHeaders["access-control-request-headers"]?.lowercased().listItems ?? []
        // No request may have more headers than the limit, which also bounds the matching.
        guard let origin = call.sentHeaders["origin"], asked.count <= Fields.limit,
            let rule = rules.first(where: { rule in
                rule.methods.contains(method) && Wildcard.fits(origin, anyOf: rule.origins)
                    && asked.allSatisfy { Wildcard.fits($0, anyOf: rule.headers) }
            })
        else { return nil }
        // Browsers refuse credentials together with the origin `*`.
        let isForAll = rule.origins.contains("*")
        let values = [
            ("Allow-Origin", isForAll ? "*" : origin),
            ("Allow-Credentials", isForAll ? "" : "true"),
            ("Allow-Methods", rule.methods.joined(separator: ", ")),
            ("Allow-Headers", asked.joined(separator: ", ")),
            ("Expose-Headers", rule.exposed.joined(separator: ", ")),
            ("Max-Age", rule.maxAge ?? ""),
        ]
        return values.filter { !$1.isEmpty }.map { ObjectHeader("Access-Control-\($0)", $1) }
    }
}
