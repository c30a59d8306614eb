/// The bucket that holds the bases of tiered volumes, as a volume server uses it.
///
/// The protocol has no delete, because a cluster that was started from copied disks shares the
/// original's objects. Calls block, retry by themselves, and may come from several threads.
package protocol TierStore: Sendable {
    /// The bucket that the settings name, or `nil` without settings.
    var location: String? { get }
    /// A number that changes with the settings.
    var settingsVersion: Int { get }
    var traffic: TierTraffic { get }

    /// Returns a view for one job, whose calls outlast throttling and broken connections.
    func waiting(_ patience: JobPatience) -> any TierStore

    func put(_ key: String, _ bytes: [UInt8]) throws(TierError) -> TierFacts
    /// Fills `buffer`, which must not be empty, with unverified bytes.
    func read(_ key: String, at offset: UInt64, into buffer: UnsafeMutableRawBufferPointer)
        throws(TierError) -> TierFacts
    /// Passes the objects whose keys begin with `prefix` to `body`.
    func list(prefix: String, _ body: (ListedObject) -> Void) throws(TierError)
    /// Makes all present and future calls fail, for a shutdown.
    func close()
}

extension TierStore {
    package var isConfigured: Bool { location != nil }

    /// Returns a range of an object, which must not be empty.
    package func read(_ key: String, _ range: Range<Int>) throws(TierError) -> (
        bytes: [UInt8], facts: TierFacts
    ) {
        var bytes = [UInt8](repeating: 0, count: range.count)
        let facts = try unsafe bytes.withUnsafeMutableBufferPointer { all throws(TierError) in
            try unsafe read(key, at: UInt64(range.lowerBound), into: .init(all))
        }
        return (bytes, facts)
    }
}

/// How long a job waits for an object store that is busy or failing.
package struct JobPatience: Sendable {
    package static let usualLimit = Duration.seconds(900)

    /// The time for which one request is repeated.
    package let limit: Duration
    package let isCancelled: @Sendable () -> Bool

    package init(_ limit: Duration = usualLimit, unless isCancelled: @escaping @Sendable () -> Bool)
    {
        self.limit = limit
        self.isCancelled = isCancelled
    }
}

/// What a store says about an object when that is written or read.
package struct TierFacts: Sendable {
    package var size: UInt64?
    /// A sentence about the lifecycle rule that is going to delete the object.
    package var expiry: String?

    package init(size: UInt64? = nil, expiry: String? = nil) {
        self.size = size
        self.expiry = expiry
    }
}

/// An object in the listing of a bucket.
package struct ListedObject: Sendable, Equatable {
    package let key: String
    package let size: UInt64
    /// Whether the object has a storage class that can be read only after a restore.
    package let isArchived: Bool

    package init(key: String, size: UInt64, isArchived: Bool = false) {
        self.key = key
        self.size = size
        self.isArchived = isArchived
    }
}

/// The totals of a ``TierStore`` since its process started.
package struct TierTraffic: Sendable {
    package var requests: UInt64 = 0
    package var failures: UInt64 = 0
    package var uploadedBytes: UInt64 = 0
    package var downloadedBytes: UInt64 = 0

    package init() {}
}

/// Why a call of a ``TierStore`` has failed; the text never contains a credential.
package struct TierError: Error, Sendable, Equatable, CustomStringConvertible {
    package enum Kind: Sendable {
        /// The store says that the object does not exist, or is shorter.
        case missing
        /// Another attempt would get the same answer.
        case refused
        /// The store has not answered properly, and a later attempt may succeed.
        case unavailable
    }

    package static let unconfigured = TierError(
        .refused, "no object store is set: add [tier] to security.toml")

    package let kind: Kind
    package let description: String

    package init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }
}
