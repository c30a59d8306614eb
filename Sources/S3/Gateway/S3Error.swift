import HTTPServer
import BucketMessages

/// An error response, with one of S3's codes.
struct S3Error: Error, Equatable {
    let code: S3ErrorCode
    var status: Int
    var message: String
    var headers: [ObjectHeader] = []

    init(_ code: S3ErrorCode, _ message: String) {
        self.code = code
        status = code.status
        self.message = message
    }

    /// Whether the cluster is at fault, and not the request.
    var isOutage: Bool { status >= 500 && code != .notImplemented }

    static func notImplemented(_ feature: String) -> S3Error {
        S3Error(.notImplemented, "this gateway does not support \(feature)")
    }

    static let expired = S3Error(.accessDenied, "Request has expired")
    static let clientHasLeft = S3Error(
        .requestTimeout, "the client has closed its connection before the response")

    /// Says what the gateway saw, but no value that may be a secret.
    static func wrongSignature(of call: S3Call) -> S3Error {
        func quoted(_ text: String) -> String {
            String(decoding: text.utf8.prefix(512), as: UTF8.self).debugDescription
        }
        return S3Error(
            .signatureDoesNotMatch,
            "check the secret key, and that no proxy changes the request: the gateway saw "
                + "\(call.http.method) for the host "
                + "\(quoted(call["host"] ?? "")) and the path \(quoted(call.http.path)), with the headers "
                + quoted(call.sentHeaders.items.map(\.name).joined(separator: " ")))
    }

    static let preconditionFailed = S3Error(
        .preconditionFailed, "the object does not meet a condition of the request")

    /// Translates any failure of a call into the response that S3's clients know how to handle.
    init(_ error: any Error) {
        guard let error = error as? BucketError else {
            self = error as? S3Error ?? S3Error(.internalError, "\(error)")
            return
        }
        let code: S3ErrorCode =
            switch error.kind {
            case .unavailable, .unknown, .conflict, .sealed: .serviceUnavailable
            case .failed: .internalError
            case .full: .insufficientStorage
            case .overQuota: .quotaExceeded
            case .standby: .accessDenied
            case .oldServer: .notImplemented
            case .noBucket: .noSuchBucket
            case .bucketNotEmpty: .bucketNotEmpty
            case .nameTaken: .bucketAlreadyExists
            case .tooManyBuckets: .tooManyBuckets
            case .noObject: .noSuchKey
            case .tooSlow: .requestTimeout
            case .tooLarge: .entityTooLarge
            case .noUpload: .noSuchUpload
            case .invalidPart: .invalidPart
            case .smallPart: .entityTooSmall
            }
        self.init(
            code,
            error.description + (error.kind == .unknown ? "; it may have taken effect" : ""))
    }
}
