import Allocation
package import Model
import ReplicaControl

/// Decides which of a volume's objects `weed tier prune` may delete.
///
/// The objects of an encoding that is in neither list are left alone, because they may belong to
/// another cluster.
package struct TierUse: Sendable {
    /// The encodings whose objects no replica needs any more.
    package let retired: [EncodingID]
    /// The encodings that the catalog or a replica knows of, and whose objects must stay.
    package let used: [EncodingID]
    /// The one of ``used`` that only a later attempt needs, and that ``JobRequest/discardUpload`` retires.
    package let resumable: EncodingID?

    package init(_ volume: VolumeHealth, _ conditions: Conditions) {
        let set = volume.set
        let encodings = volume.set.row.encodings
        let open = set.replicas.compactMap(\.observed?.base?.id)
        // A leader with an incomplete or outdated view retires nothing.
        let isCertain =
            !conditions.isWarmingUp && !set.isProvisional && !ReplicaEvidence(set).isCatalogOutdated
        let obsolete =
            isCertain ? set.obsoleteEncodings(volume.state).filter { !open.contains($0) } : []
        let retired = obsolete.filter { $0 != encodings.resumable?.id }
        self.retired = retired
        resumable = obsolete.first { $0 == encodings.resumable?.id }
        used = Set(encodings.listed.map(\.encoding.id) + encodings.retired + open).subtracting(
            retired
        ).sorted()
    }
}

extension ReplicaSet {
    /// The remedy with which an operator restores a tiered volume whose replicas are all lost.
    package var rescueFromObjects: String {
        let folder = TierFolder(
            volume: id, encoding: bases.last { $0.shards == nil }?.encoding.id ?? 0)
        return
            "join the objects in \(folder.prefix) into \("\(name).dat".shellWord) "
            + "in a server's directory, send it SIGHUP, and "
            + "accept that replica if status asks for it; that undoes the changes since it was tiered"
    }
}
