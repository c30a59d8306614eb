import BucketMessages
import HTTPServer

/// What the verified signature of a URL covers; the URL's holder can choose everything else.
///
/// Both versions cover the method, the path, the choice of the operation and all `x-amz-` headers.
/// Only Version 4 covers the whole query, and neither covers the body by itself.
struct PresignedURL {
    /// Whether the signature covers every parameter.
    let coversQuery: Bool
    private let coversMD5: Bool

    /// A URL with Signature Version 2.
    static let legacy = PresignedURL(coversQuery: false, coversMD5: true)

    private static let advice = "sign the URL with Signature Version 4, also called s3v4"

    /// Throws if the holder could make the call do something else than its signer has meant.
    func requireCover(of operation: Operation, _ call: S3Call) throws {
        switch operation {
        case .listBuckets, .listObjects, .listVersions, .listUploads:
            guard coversQuery else {
                throw Self.refusal("Signature Version 2 does not cover a listing's prefix")
            }
        case .createBucket, .deleteBucket:
            // Clients leave newer subresources, such as `encryption`, out of such a signature.
            guard coversQuery else {
                throw Self.refusal("Signature Version 2 does not tell a bucket from its settings")
            }
            if operation == .createBucket { try requireDigest(of: call) }
        case .deleteObjects, .putSetting, .putDefault, .putTags, .putACL:
            try requireDigest(of: call)
        // The purpose of an upload's URL is that its holder chooses the content.
        case .putObject, .beginUpload:
            // The signature has a line for each of these two, wherever the request states them.
            let unsigned = S3Call.hoistedHeaders.filter {
                $0 != "content-type" && $0 != "content-md5"
            }
            if !coversQuery,
                let item = call.query.items.first(where: { unsigned.contains($0.name.lowercased()) }
                )
            {
                throw Self.refusal("Signature Version 2 does not cover the parameter \(item.name)")
            }
        case .putPart, .completeUpload, .abortUpload, .listParts, .postObject, .preflight,
            .headBucket, .getDefault, .deleteDefault, .getSetting, .deleteSetting, .getACL,
            .getObject, .getObjectDefault, .deleteObject, .getTags, .deleteTags:
            break
        }
    }

    /// Throws unless a signed digest fixes the document that says what the call does.
    ///
    /// A CRC does not count, because anybody can make another document with the same one.
    private func requireDigest(of call: S3Call) throws {
        let checksum = try ChecksumAlgorithm(call)
        let hasDigest =
            (coversMD5 && call["content-md5"] != nil)
            || call["x-amz-content-sha256"]?.utf8.count == 64
            || [ChecksumAlgorithm.sha1, .sha256].contains {
                $0 == checksum && call[$0.header] != nil
            }
        guard call.http.hasBody, !hasDigest else { return }
        throw S3Error(
            .accessDenied,
            "the URL's signature does not cover the request's document: sign its Content-MD5 too")
    }

    private static func refusal(_ reason: String) -> S3Error {
        S3Error(.accessDenied, "\(reason): \(advice)")
    }
}

extension PresignedURL {
    /// Describes a URL with Signature Version 4, whose query has been verified.
    init(verified call: S3Call) {
        let signed = (call.query["X-Amz-SignedHeaders"] ?? "").split(separator: ";")
        self.init(
            coversQuery: true,
            coversMD5: signed.contains("content-md5")
                || call.query.items.contains { $0.name.lowercased() == "content-md5" })
    }
}
