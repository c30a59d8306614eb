import HTTPServer
import BucketMessages
import Buckets

/// An error response, with one of S3's codes.
struct S3Error: Error, Equatable {
    let code: S3ErrorCode
    var status: Int
    /// The reason in the gateway's own words.
    let message: String
    /// What only the log gets, because it can name the cluster's servers and paths.
    var detail: String?
    /// The text of the response's `Message`, where programs expect another than ``message``.
    var standardMessage: String?
    /// The object's size, by which AWS's C library recognizes an empty object.
    var objectSize: UInt64?
    var headers: [ObjectHeader] = []

    init(_ code: S3ErrorCode, _ message: String) {
        self.code = code
        status = code.status
        self.message = message
        standardMessage = code.standardMessage(for: message)
    }

    /// Creates an error with a message of AWS's that programs compare.
    init(_ code: S3ErrorCode, verbatim message: String) {
        self.init(code, message)
        standardMessage = nil
    }

    /// Writes the code and the message, and the gateway's own words as a hint where they differ.
    func write(to xml: inout XMLWriter) {
        xml.add("Code", code.name)
        xml.add("Message", standardMessage ?? message)
        if standardMessage != nil { xml.add("Hint", message) }
        xml.add("ActualObjectSize", objectSize)
    }

    static func notImplemented(_ feature: String) -> S3Error {
        S3Error(.notImplemented, "this gateway does not support \(feature)")
    }

    static let expired = S3Error(.accessDenied, verbatim: "Request has expired")
    static let clientHasLeft = S3Error(
        .requestTimeout, "the client has closed its connection before the response")

    /// Gives the likely `cause`, and says what the gateway saw, but no value that may be a secret.
    static func wrongSignature(of call: S3Call, _ cause: String? = nil) -> S3Error {
        func quoted(_ text: String) -> String {
            String(decoding: text.utf8.prefix(512), as: UTF8.self).debugDescription
        }
        return S3Error(
            .signatureDoesNotMatch,
            (cause.map { "\($0); also " } ?? "")
                + "check the secret key, and that no proxy changes the request: the gateway saw "
                + "\(call.http.method) for the host "
                + "\(quoted(call["host"] ?? "")) and the path \(quoted(call.http.path)), with the headers "
                + quoted(call.sentHeaders.items.map(\.name).joined(separator: " ")))
    }

    static let preconditionFailed = S3Error(
        .preconditionFailed, "the object does not meet a condition of the request")

    /// Translates any failure of a call into the response that S3's clients know how to handle.
    init(_ error: any Error) {
        if error is BucketObject.Occupied {
            self.init(
                .accessDenied,
                "the object exists with other content, and the action Create replaces nothing")
            return
        }
        guard let error = error as? BucketError else {
            if let error = error as? S3Error {
                self = error
            } else {
                self.init(.internalError, "the request has failed: \(Self.referral)")
                detail = "\(error)"
            }
            return
        }
        let code: S3ErrorCode =
            switch error.kind {
            case .unavailable, .unknown, .conflict, .sealed, .notCurrent: .serviceUnavailable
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
        assert(error.isTemporary == (code == .serviceUnavailable), "clients retry what may succeed")
        let summary = Self.summary(of: error.kind)
        self.init(code, summary.map { "\($0): \(Self.referral)" } ?? error.description)
        if summary != nil { detail = error.description }
    }

    private static let referral = "the gateway's log has the reason; see also `weed status`"

    /// Returns what a client learns of a failure whose own text can name servers or paths.
    private static func summary(of kind: BucketError.Kind) -> String? {
        switch kind {
        case .unavailable, .conflict, .sealed: "the bucket is unavailable at the moment"
        case .unknown: "the request was interrupted, and may have taken effect"
        case .failed: "the storage has failed to serve the request"
        case .full: "the disks have no room for this change"
        case .standby: "this site takes no changes, because it is a mirror's standby or is fenced"
        case .notCurrent: "this cluster may not have the bucket's latest state"
        case .oldServer: "the cluster's upgrade is unfinished"
        case .overQuota, .noBucket, .bucketNotEmpty, .nameTaken, .tooManyBuckets, .noObject,
            .tooSlow, .tooLarge, .noUpload, .invalidPart, .smallPart:
            nil
        }
    }
}
