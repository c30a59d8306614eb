import AdminClient
import AdminDocuments
import ClusterClient
import Model
import ReplicaControl

/// What `weed volume delete -node` finds before it asks the leader; its dry run prints the same.
enum ReplicaRemoval {
    /// The leader lists no replica on the server, which may still have one that it cannot open.
    ///
    /// `absence` is the message that says so.
    case unlisted(absence: String)
    /// No other server has the volume open, so the replica is never deleted.
    case lastReplica
    /// The replica can be deleted; if there is an objection, the command requires `-yes`.
    case possible(objection: String?)

    /// Decides by the volume's entry in the catalog.
    init(of volume: CatalogVolume?, on node: PeerAddress) {
        guard let volume else {
            self = .unlisted(absence: "not on any connected server")
            return
        }
        guard let own = volume.replica(on: node) else {
            let places = volume.replicas.map(\.node).joined(separator: ", ")
            let others = places.isEmpty ? "" : ", but on \(places)"
            self = .unlisted(absence: "volume \(volume.volume) is not on \(node.http)\(others)")
            return
        }
        let hasOthers = volume.replicas.contains { $0.isOpen && $0.node != own.node }
        // `volume.absence` is the message that the volume already lacks replicas. It becomes the
        // objection if the delete would remove another open, current replica.
        let isNeeded = own.role == .member && own.isOpen && !volume.isDeleted
        self =
            hasOthers || volume.isDeleted
            ? .possible(objection: isNeeded ? volume.absence : nil) : .lastReplica
    }

    /// Decides by the listing of a master that has no catalog.
    init(listed volume: ListedVolume, on node: PeerAddress) {
        do throws(ClientFailure) {
            // This call throws if the server has no replica.
            _ = try volume.replicas(on: node)
            let hasOthers = volume.replicas.contains { $0.node != node }
            self = hasOthers ? .possible(objection: volume.absence) : .lastReplica
        } catch {
            self = .unlisted(absence: error.description)
        }
    }
}
