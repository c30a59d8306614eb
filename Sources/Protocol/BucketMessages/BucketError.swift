/// Why a request for a bucket has failed; only ``Kind/unknown`` may have changed a name.
package struct BucketError: Error, Sendable, Equatable, Codable, CustomStringConvertible {
    /// The raw values are sent between processes, so they must not change.
    package enum Kind: String, Sendable, Codable {
        /// Another server, or a later attempt, may succeed.
        case unavailable
        /// The request may have taken effect, or may still do so.
        case unknown
        /// Stored data is damaged or missing, or the processes do not fit together.
        case failed
        /// The disks take no more writes.
        case full
        case overQuota
        /// The cluster takes no changes from clients, because it is the standby of a mirror.
        case standby
        /// The cluster may lack the bucket's latest state, which no other server or quick retry changes.
        case notCurrent
        /// The record is not the one that the change expected.
        case conflict
        /// The bucket takes no changes, because its deletion has begun.
        case sealed
        case noBucket, bucketNotEmpty, nameTaken, tooManyBuckets, oldServer
        case noObject, tooSlow, tooLarge
        case noUpload, invalidPart, smallPart
    }

    package let kind: Kind
    package let description: String
    /// What the operator should learn, if the error has stopped a sweep.
    package let finding: SweepFinding?

    package init(_ kind: Kind, _ description: String, finding: SweepFinding? = nil) {
        self.finding = finding
        self.kind = kind
        self.description = description
    }

    /// Whether an outage or a race is the cause, so that the same request may succeed later.
    package var isTemporary: Bool {
        [.unavailable, .unknown, .conflict, .sealed, .notCurrent].contains(kind)
    }

    /// Returns whether a failed request may have changed a name, or may still do so.
    package static func mayHaveChangedName(_ error: any Error) -> Bool {
        (error as? BucketError)?.kind == .unknown
    }
}
