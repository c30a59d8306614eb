/// The codes by which S3's clients tell errors apart; each case is its code with a small first letter.
enum S3ErrorCode: String {
    case authorizationHeaderMalformed, authorizationQueryParametersError, badDigest, badRequest,
        entityTooLarge, entityTooSmall, incompleteBody, invalidArgument, invalidBucketName,
        invalidDigest, invalidPart, invalidPartOrder, invalidPolicyDocument, invalidRequest,
        invalidTag, invalidURI, keyTooLongError, malformedPOSTRequest, malformedPolicy,
        malformedXML,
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

    /// Returns AWS's sentence for the errors that programs recognize by it.
    ///
    /// Clients show people nothing but the message, so the `reason` follows the sentence where
    /// someone has to correct a key or a proxy.
    func standardMessage(for reason: String) -> String? {
        switch self {
        case .accessDenied: "Access Denied. \(reason)"
        case .invalidAccessKeyId:
            "The AWS Access Key Id you provided does not exist in our records. \(reason)"
        case .signatureDoesNotMatch:
            "The request signature we calculated does not match the signature you provided. \(reason)"
        case .noSuchKey: "The specified key does not exist."
        case .noSuchBucket: "The specified bucket does not exist"
        case .noSuchUpload:
            "The specified upload does not exist. The upload ID may be invalid, "
                + "or the upload may have been aborted or completed."
        case .noSuchBucketPolicy: "The bucket policy does not exist"
        case .noSuchCORSConfiguration: "The CORS configuration does not exist"
        case .noSuchLifecycleConfiguration: "The lifecycle configuration does not exist"
        case .noSuchTagSet: "The TagSet does not exist"
        case .noSuchPublicAccessBlockConfiguration:
            "The public access block configuration was not found"
        case .noSuchWebsiteConfiguration:
            "The specified bucket does not have a website configuration"
        case .objectLockConfigurationNotFoundError:
            "Object Lock configuration does not exist for this bucket"
        case .ownershipControlsNotFoundError: "The bucket ownership controls were not found"
        case .replicationConfigurationNotFoundError: "The replication configuration was not found"
        case .serverSideEncryptionConfigurationNotFoundError:
            "The server side encryption configuration was not found"
        case .bucketNotEmpty: "The bucket you tried to delete is not empty"
        case .preconditionFailed: "At least one of the pre-conditions you specified did not hold"
        case .invalidRange: "The requested range is not satisfiable"
        default: nil
        }
    }

    /// The HTTP status that goes with the code.
    var status: Int {
        switch self {
        case .authorizationHeaderMalformed, .authorizationQueryParametersError, .badDigest,
            .badRequest, .entityTooLarge, .entityTooSmall, .incompleteBody, .invalidArgument,
            .invalidBucketName, .invalidDigest, .invalidPart, .invalidPartOrder,
            .invalidPolicyDocument, .invalidRequest, .invalidTag, .invalidURI, .keyTooLongError,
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
