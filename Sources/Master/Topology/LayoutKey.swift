package import Model

/// The settings that make volumes interchangeable for an assign.
package struct LayoutKey: Sendable, Hashable {
    package internal(set) var collection: String
    package var replication: ReplicaPlacement
    package internal(set) var ttl: TimeToLive
    /// The canonical disk type; empty for `hdd`.
    package internal(set) var diskType: String

    package init(
        collection: String = "", replication: ReplicaPlacement = .single, ttl: TimeToLive = .none,
        diskType: String = ""
    ) {
        self.collection = collection
        self.replication = replication
        self.ttl = ttl
        self.diskType = LayoutKey.canonical(diskType)
    }

    package init(_ volume: VolumeInfo) {
        self.init(
            collection: volume.collection, replication: volume.replication, ttl: volume.ttl,
            diskType: volume.diskType)
    }

    package static func == (left: Self, right: Self) -> Bool {
        left.replication == right.replication && left.ttl == right.ttl
            && left.diskType == right.diskType
            && (left.collection.isEmpty
                ? right.collection.isEmpty : left.collection.isExactly(right.collection))
    }

    /// Normalizes a disk type for comparison: case is ignored, and `hdd` becomes the empty string.
    package static func canonical(_ diskType: String) -> String {
        diskType.isEmpty ? diskType : DiskTypeName.inner(diskType)
    }

    /// Returns whether `self` precedes `other` in listings.
    package func isBefore(_ other: LayoutKey) -> Bool {
        if !collection.isExactly(other.collection) {
            return ExactName(collection) < ExactName(other.collection)
        }
        if replication != other.replication { return replication.stored < other.replication.stored }
        if ttl != other.ttl {
            return (ttl.seconds, ttl.count) < (other.ttl.seconds, other.ttl.count)
        }
        return diskType < other.diskType
    }
}

extension LayoutKey: CustomStringConvertible {
    /// The form used in error messages.
    package var description: String {
        "{collection:\(collection) replication:\(replication) ttl:\(ttl) "
            + "disk:\(DiskTypeName.shown(diskType))}"
    }
}

/// Restricts where a new file or volume may go; an empty field matches any server.
package struct PlacementConstraint: Sendable, Hashable {
    var dataCenter = ""
    var rack = ""
    /// `host:port` or the id of a volume server.
    var node = ""

    var isAnywhere: Bool { dataCenter.isEmpty && rack.isEmpty && node.isEmpty }
}
