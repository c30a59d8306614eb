import HTTPServer
import BucketMessages

/// An error response, with one of S3's codes.
struct S3Error: Error, Equatable {
    let status: Int
    let code: String
    var message: String
    var headers: [ObjectHeader] = []

    init(_ status: Int, _ code: String, _ message: String) {
        self.status = status
        self.code = code
        self.message = message
    }

    var isOutage: Bool { status >= 500 && status != 501 }

    static func invalidArgument(_ message: String) -> S3Error {
        S3Error(400, "InvalidArgument", message)
    }
    static func invalidRequest(_ message: String) -> S3Error {
        S3Error(400, "InvalidRequest", message)
    }
    static func malformedXML(_ message: String) -> S3Error { S3Error(400, "MalformedXML", message) }
    static func denied(_ message: String) -> S3Error { S3Error(403, "AccessDenied", message) }
    static func invalidKey(_ message: String) -> S3Error {
        S3Error(403, "InvalidAccessKeyId", message)
    }

    static func notImplemented(_ feature: String) -> S3Error {
        S3Error(501, "NotImplemented", "this gateway does not support \(feature)")
    }

    static let expired = denied("Request has expired")
    static let clientHasLeft = S3Error(
        400, "RequestTimeout", "the client has closed its connection before the response")
    static let wrongSignatureCode = "SignatureDoesNotMatch"

    /// Says what the gateway saw, but no value that may be a secret.
    static func wrongSignature(of call: S3Call) -> S3Error {
        func quoted(_ text: String) -> String {
            String(decoding: text.utf8.prefix(512), as: UTF8.self).debugDescription
        }
        return S3Error(
            403, wrongSignatureCode,
            "check the secret key, and that no proxy changes the request: the gateway saw "
                + "\(call.http.method) for the host "
                + "\(quoted(call["host"] ?? "")) and the path \(quoted(call.http.path)), with the headers "
                + quoted(call.sentHeaders.items.map(\.name).joined(separator: " ")))
    }

    static let preconditionFailed = S3Error(
        412, "PreconditionFailed", "the object does not meet a condition of the request")

    init(_ error: any Error) {
        guard let error = error as? BucketError else {
            self = error as? S3Error ?? S3Error(500, "InternalError", "\(error)")
            return
        }
        let (status, code) =
            switch error.kind {
            case .unavailable, .unknown, .conflict, .sealed: (503, "ServiceUnavailable")
            case .failed: (500, "InternalError")
            case .full: (507, "InsufficientStorage")
            case .overQuota: (403, "QuotaExceeded")
            case .standby: (403, "AccessDenied")
            case .oldServer: (501, "NotImplemented")
            case .noBucket: (404, "NoSuchBucket")
            case .bucketNotEmpty: (409, "BucketNotEmpty")
            case .nameTaken: (409, "BucketAlreadyExists")
            case .tooManyBuckets: (400, "TooManyBuckets")
            case .noObject: (404, "NoSuchKey")
            case .tooSlow: (400, "RequestTimeout")
            case .tooLarge: (400, "EntityTooLarge")
            case .noUpload: (404, "NoSuchUpload")
            case .invalidPart: (400, "InvalidPart")
            case .smallPart: (400, "EntityTooSmall")
            }
        self.init(
            status, code,
            error.description + (error.kind == .unknown ? "; it may have taken effect" : ""))
    }
}
