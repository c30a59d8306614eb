package import Allocation
package import Model

/// Puts a row into any state, whether or not a transition leads there.
extension VolumeRow {
    package mutating func force(_ role: CatalogReplica.Role?, for directory: DirectoryID) {
        let others = replicas.filter { $0.directory != directory }
        force(stage, replicas: others + (role.map { [CatalogReplica(directory, $0)] } ?? []))
    }

    package mutating func force(_ stage: Stage, replicas: [CatalogReplica]? = nil) {
        var row = VolumeRow(
            id: id, collection: collection, replication: replication, ttl: ttl, diskType: diskType,
            stage: stage, mode: mode, epoch: epoch, memberEpoch: memberEpoch,
            isResizing: isResizing, hasDiverged: hasDiverged, replicas: replicas ?? self.replicas)
        row.revision = revision
        row.encodings = encodings
        self = row
    }
}
