package import Allocation
import Model
package import ReplicaControl

/// What a replica needs of its server besides space, for new volumes and for copies alike.
package enum ReplicaNeeds {
    /// Returns whether a replica takes a slot, which neither a thin one nor a bucket's names do.
    package static func takesSlot(in collection: String, isThin: Bool = false) -> Bool {
        !isThin && CollectionKind(collection).takesSlot
    }

    /// Returns why a server must not hold a volume of a collection.
    package static func objection(
        to server: some ProtocolPeer, at url: String, holding collection: String, _ catalog: Catalog
    ) -> String? {
        guard !server.isWeed, catalog.buckets.owner(of: collection) != nil else {
            return nil
        }
        return "\(url) runs SeaweedFS, which cannot hold the volumes of buckets"
    }
}

extension ReplicaSet {
    func takesSlot(isThin: Bool) -> Bool {
        ReplicaNeeds.takesSlot(in: row.collection, isThin: isThin)
    }
}
