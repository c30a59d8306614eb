import AdminClient
import ClusterClient
import CommandSupport
import Model

/// Which files of some volumes are manifests, and which are chunks.
///
/// A chunked file is stored as a manifest, which is a file that lists the ids of its chunks.
struct ChunkMap: Sendable {
    /// For each manifest, the size of the whole file.
    private(set) var sizes: [FileID: UInt64] = [:]
    /// For each chunk, a manifest that lists it.
    private(set) var owners: [FileID: FileID] = [:]
    /// Why ``owners`` may lack some chunks; `nil` if it is complete.
    private(set) var gap: String?

    /// Maps the volumes `ids`.
    ///
    /// This searches all volumes of the cluster, because a manifest can list chunks in any of them.
    static func find(for ids: Set<VolumeID>, _ cluster: AdminSession) async -> ChunkMap {
        let access: CatalogAccess
        let inventory: VolumeInventory
        do throws(CommandFailure) {
            access = try await cluster.catalogAccess()
            inventory = try await cluster.inventory(isExhaustive: true, access: access)
        } catch {
            return ChunkMap(gap: "\(error)")
        }
        let search = ManifestSearch(cluster: cluster, access: access)
        let checker = FileChecker(cluster.client)
        var all = ChunkMap(gap: inventory.gap)
        await Window.inOrder(inventory.all, width: ManifestSearch.parallel) { volume in
            let (fids, gap) = await search.manifests(in: volume)
            var map = ChunkMap(gap: gap?.description)
            for fid in fids { await map.add(fid, for: ids, checker) }
            return map
        } deliver: { (map: ChunkMap) in
            all.sizes.merge(map.sizes) { first, _ in first }
            all.owners.merge(map.owners) { first, _ in first }
            all.gap = all.gap ?? map.gap
        }
        return all
    }

    /// Reads one manifest, and enters it and its chunks as far as they are in the volumes `ids`.
    private mutating func add(_ fid: String, for ids: Set<VolumeID>, _ checker: FileChecker) async {
        do throws(ClusterError) {
            guard let id = try? FileID(fid), let file = try await checker.chunks(of: fid) else {
                return
            }
            if ids.contains(id.volume) { sizes[id] = file.size }
            for chunk in file.ids where ids.contains(chunk.volume) { owners[chunk] = id }
        } catch {
            // A file that has been deleted since the search needs no chunks.
            if error.status != 404 { gap = gap ?? error.description }
        }
    }
}
