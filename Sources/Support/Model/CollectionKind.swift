/// What a collection holds, as its name shows, and how the cluster treats its volumes because of that.
///
/// Each switch is exhaustive, so that a new kind or a new question has to get every answer.
package enum CollectionKind: Sendable, Equatable {
    case files
    /// The chunks of a bucket's objects.
    ///
    /// An ordinary collection can have such a name too. The masters tell them apart by the bucket's
    /// names volume (`BucketTable.owner`), and a volume server by a marker (`Volume.bucket`).
    case bucketData(BucketName)
    /// The records of a bucket, which are all in one volume.
    case bucketNames(BucketName)

    package init(_ collection: String) {
        if let bucket = BucketName(dataCollection: collection) {
            self = .bucketData(bucket)
        } else if let bucket = BucketName(namesCollection: collection) {
            self = .bucketNames(bucket)
        } else {
            self = .files
        }
    }

    // MARK: The bucket

    /// The bucket whose data or names the collection has.
    package var bucket: BucketName? { bucketOfData ?? bucketOfNames }

    package var bucketOfData: BucketName? {
        if case .bucketData(let bucket) = self { bucket } else { nil }
    }

    package var bucketOfNames: BucketName? {
        if case .bucketNames(let bucket) = self { bucket } else { nil }
    }

    package var holdsNames: Bool { bucketOfNames != nil }

    /// The collection that a vacuum, scrub or backup of this one includes.
    package var companion: String? {
        switch self {
        case .files, .bucketNames: nil
        case .bucketData(let bucket): bucket.namesCollection
        }
    }

    // MARK: Room

    /// Whether a replica counts against `-max`; otherwise each new bucket would need a free slot.
    package var takesSlot: Bool {
        switch self {
        case .files, .bucketData: true
        case .bucketNames: false
        }
    }

    /// Whether a volume grows to the size limit, and is then full; names have no second volume.
    package var hasSizeLimit: Bool {
        switch self {
        case .files, .bucketData: true
        case .bucketNames: false
        }
    }

    // MARK: Life cycle

    /// Whether a rule sets replication and disk type; names follow the protection of their data instead.
    package var followsRules: Bool {
        switch self {
        case .files, .bucketData: true
        case .bucketNames: false
        }
    }

    /// Whether a volume can become shards, or move to the tier; names change too often.
    package var canBeEncoded: Bool {
        switch self {
        case .files, .bucketData: true
        case .bucketNames: false
        }
    }

    /// Whether the TTL of a rule applies; a chunk must live exactly as long as its object.
    package var expiresByTTL: Bool {
        switch self {
        case .files: true
        case .bucketData, .bucketNames: false
        }
    }

    /// Whether an overwritten file can be brought back, so that it counts as deleted; see `HistoryMark`.
    package var keepsHistory: Bool {
        switch self {
        case .files, .bucketData: false
        case .bucketNames: true
        }
    }

    // MARK: Keys

    /// Whether keys are hashes, which anybody can compute, and which say nothing about a file's age.
    package var hasHashedKeys: Bool {
        switch self {
        case .files, .bucketData: false
        case .bucketNames: true
        }
    }

    /// Whether a server may keep an index by name beside each replica.
    package var hasOrderedIndex: Bool {
        switch self {
        case .files, .bucketData: false
        case .bucketNames: true
        }
    }
}
