import Allocation
import Cluster
import Model

/// The settings that a request names for its volume, and the one place where defaults are applied.
package struct RequestedLayout: Sendable {
    /// The settings that the request names; `key(under:default:)` fills in the others.
    private let key: LayoutKey
    /// Which settings the request has left open.
    private var lacks = (replication: false, ttl: false, diskType: false)

    /// Whether an S3 gateway asks, which alone gets ids in a bucket's collection.
    private(set) var isForBucket = false
    /// Whether the collection has a name that a bucket's would have.
    private(set) var hasBucketName = false

    var collection: String { key.collection }

    /// Whether the request names a replication, and does not leave it to a rule or the default.
    package var namesReplication: Bool { !lacks.replication }

    /// Whether the request leaves both the replication and the disk type to the cluster.
    var usesDefaultPlacement: Bool { lacks.replication && lacks.diskType }

    /// Creates a request that names every setting.
    init(_ key: LayoutKey) { self.key = key }

    /// Creates a request that names nothing.
    init() {
        key = LayoutKey()
        lacks = (true, true, true)
    }

    /// Creates a request for a bucket's data, to which the TTL of a rule does not apply.
    init(bucket: BucketName) {
        key = LayoutKey(collection: bucket.dataCollection)
        lacks = (true, CollectionKind.bucketData(bucket).expiresByTTL, true)
        isForBucket = true
        hasBucketName = true
    }

    /// Parses request parameters, of which the empty ones are left open.
    init(
        collection: String, replication: String, ttl: String, diskType: String
    ) throws(ParameterError) {
        guard VolumeName.isCreatable(collection: collection) else {
            throw ParameterError(
                description: "collection \"\(collection.prefix(255))\" cannot be part of a file "
                    + "name: use at most 200 bytes without / \\ and control characters, not "
                    + "starting with a dot")
        }
        do {
            key = LayoutKey(
                collection: collection,
                replication: try ReplicaPlacement(parsing: replication),
                ttl: try TimeToLive(parsing: ttl), diskType: diskType)
        } catch {
            throw ParameterError(description: "\(error)")
        }
        lacks = (replication.isEmpty, ttl.isEmpty, diskType.isEmpty)
        hasBucketName = CollectionKind(collection) != .files
    }

    /// Returns the settings under the collection's rule, and the cluster's default replication.
    @inline(__always)
    func key(under rule: CollectionRule?, default replication: ReplicaPlacement) -> LayoutKey {
        var key = key
        if lacks.replication { key.replication = rule?.replication ?? replication }
        guard let rule else { return key }
        if lacks.ttl, let ttl = rule.ttl { key.ttl = ttl }
        if lacks.diskType, let diskType = rule.diskType { key.diskType = diskType }
        return key
    }
}

extension Topology {
    /// Returns the settings that a request gets under its collection's rule.
    func layout(for request: RequestedLayout) -> LayoutKey {
        request.key(under: catalog.rules.rule(for: request.collection), default: defaultReplication)
    }

    /// Returns the settings that an assign gets now, which differ while its uploads are diverted.
    func uploadLayout(for request: RequestedLayout) -> LayoutKey {
        let rule = collections.uploadRule(for: request.collection, catalog.rules)
        return request.key(under: rule, default: defaultReplication)
    }
}
