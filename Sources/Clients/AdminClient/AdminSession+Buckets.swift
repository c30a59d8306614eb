package import ClusterClient
package import Model

extension AdminSession {
    /// Like ``inventory(collection:_:isExhaustive:access:)``, but a bucket's data brings its names along.
    package func inventory(
        includingNamesOf collection: String?, _ ids: [VolumeID] = [], isExhaustive: Bool = false,
        access: CatalogAccess? = nil
    ) async throws(ClientFailure) -> VolumeInventory {
        var all = try await inventory(
            collection: collection, ids, isExhaustive: isExhaustive, access: access)
        guard let companion = CollectionKind(collection ?? "").companion else { return all }
        let names = try await inventory(
            collection: companion, ids, isExhaustive: isExhaustive, access: access)
        all.volumes = (all.volumes + names.volumes).sorted { $0.id < $1.id }
        // A volume of an unknown collection is in both lists.
        let known = Set(all.unserved.map(\.name.id))
        all.unserved += names.unserved.filter { !known.contains($0.name.id) }
        return all
    }
}
