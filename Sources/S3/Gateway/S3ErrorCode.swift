/// The codes by which S3's clients tell errors apart; each case is its code with a small first letter.
enum S3ErrorCode: String {
    case authorizationHeaderMalformed, authorizationQueryParametersError, badDigest, badRequest,
        entityTooLarge, entityTooSmall, incompleteBody, invalidArgument, invalidBucketName,
        invalidDigest, invalidPart, invalidPartOrder, invalidPolicyDocument, invalidRequest,
        invalidURI, keyTooLongError, malformedPOSTRequest, malformedPolicy, malformedXML,
        maxPostPreDataLengthExceededError, metadataTooLarge, requestHeaderSectionTooLarge,
        requestTimeout, tooManyBuckets, xAmzContentSHA256Mismatch
    case accessDenied, accessForbidden, invalidAccessKeyId, quotaExceeded, requestTimeTooSkewed,
        signatureDoesNotMatch
    case noSuchBucket, noSuchBucketPolicy, noSuchCORSConfiguration, noSuchConfiguration, noSuchKey,
        noSuchLifecycleConfiguration, noSuchPublicAccessBlockConfiguration, noSuchTagSet,
        noSuchUpload, noSuchWebsiteConfiguration, objectLockConfigurationNotFoundError,
        ownershipControlsNotFoundError, replicationConfigurationNotFoundError,
        serverSideEncryptionConfigurationNotFoundError
    case bucketAlreadyExists, bucketNotEmpty
    case preconditionFailed
    case invalidPartNumber, invalidRange
    case internalError
    case notImplemented
    case serviceUnavailable, slowDown
    case insufficientStorage

    /// The code as a response has it.
    var name: String { rawValue.prefix(1).uppercased() + rawValue.dropFirst() }

    /// The HTTP status that goes with the code.
    var status: Int {
        switch self {
        case .authorizationHeaderMalformed, .authorizationQueryParametersError, .badDigest,
            .badRequest, .entityTooLarge, .entityTooSmall, .incompleteBody, .invalidArgument,
            .invalidBucketName, .invalidDigest, .invalidPart, .invalidPartOrder,
            .invalidPolicyDocument, .invalidRequest, .invalidURI, .keyTooLongError,
            .malformedPOSTRequest, .malformedPolicy, .malformedXML,
            .maxPostPreDataLengthExceededError, .metadataTooLarge, .requestHeaderSectionTooLarge,
            .requestTimeout, .tooManyBuckets, .xAmzContentSHA256Mismatch:
            400
        case .accessDenied, .accessForbidden, .invalidAccessKeyId, .quotaExceeded,
            .requestTimeTooSkewed, .signatureDoesNotMatch:
            403
        case .noSuchBucket, .noSuchBucketPolicy, .noSuchCORSConfiguration, .noSuchConfiguration,
            .noSuchKey, .noSuchLifecycleConfiguration, .noSuchPublicAccessBlockConfiguration,
            .noSuchTagSet, .noSuchUpload, .noSuchWebsiteConfiguration,
            .objectLockConfigurationNotFoundError, .ownershipControlsNotFoundError,
            .replicationConfigurationNotFoundError, .serverSideEncryptionConfigurationNotFoundError:
            404
        case .bucketAlreadyExists, .bucketNotEmpty: 409
        case .preconditionFailed: 412
        case .invalidPartNumber, .invalidRange: 416
        case .internalError: 500
        case .notImplemented: 501
        case .serviceUnavailable, .slowDown: 503
        case .insufficientStorage: 507
        }
    }
}
