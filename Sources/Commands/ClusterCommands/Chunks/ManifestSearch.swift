import AdminClient
import ClusterClient
import CommandSupport
import Model

/// Finds the chunked files of volumes, from the metadata that their servers list at `/live`.
struct ManifestSearch: Sendable {
    /// Why the chunked files of a volume are not all known.
    struct Gap: Error, Sendable {
        let volume: VolumeID
        let reason: String
        /// Whether the cause is SeaweedFS or a setting that cannot list files, rather than an
        /// outage or damage.
        var isUnsupported = false

        var description: String { "volume \(volume): \(reason)" }
    }

    /// One response of `/live`.
    private struct Page: Decodable {
        struct File: Decodable {
            var fid: String
            var size: UInt64
            var isChunked, isDamaged: Bool
        }

        var files: [File]
        var isIncomplete: Bool
        var next: String?
    }

    /// The number of volumes that are searched at a time.
    static let parallel = 8

    let cluster: AdminSession
    let access: CatalogAccess

    /// Returns the ids of a volume's manifests, and why there may be others.
    func manifests(in volume: ListedVolume) async -> (fids: [String], gap: Gap?) {
        guard volume.unconverted == nil else {
            return ([], Gap(volume: volume.id, reason: "\(CommandFailure.unconverted(volume.id))"))
        }
        var found = await manifests(of: volume.id, on: volume.replicas)
        // The volume may have moved, or have been deleted, since it was listed.
        if found.gap?.isUnsupported == false,
            let now = try? await cluster.inventory([volume.id], isExhaustive: true, access: access)
        {
            // Only an available catalog can show that the volume was deleted, and not lost.
            if now.all.isEmpty, now.gap == nil, access == .available { return ([], nil) }
            let places = now.volumes.first?.replicas ?? []
            if !places.isEmpty { found = await manifests(of: volume.id, on: places) }
        }
        guard access == .disabled, !found.fids.isEmpty else { return found }
        let reason = "files cannot be looked up while the leader runs with -disableHttp"
        return ([], Gap(volume: volume.id, reason: reason, isUnsupported: true))
    }

    /// Returns whether a replica of `volume` has a plain file with this id and no known damage.
    ///
    /// The file must store at least `size` bytes; only a read tells the size of compressed data.
    func lists(_ id: FileID, size: UInt64, in volume: ListedVolume) async -> Bool {
        guard let node = volume.replicas.first?.node,
            let page = try? await page(of: id.volume, on: node, "from=\(id.key)&limit=1"),
            let file = page.files.first
        else { return false }
        return file.fid == id.description && !file.isDamaged && !file.isChunked
            && file.size >= size && !page.isIncomplete
    }

    /// Asks one replica after another, until one has no damage that could hide a manifest.
    private func manifests(of id: VolumeID, on replicas: [ListedVolume.Replica]) async -> (
        fids: [String], gap: Gap?
    ) {
        var fids: Set<String> = []
        var gap = Gap(volume: id, reason: "no current replica is connected; see `weed status`")
        for replica in replicas {
            do throws(Gap) {
                try await collect(&fids, of: id, on: replica.node)
                return (fids.sorted(), nil)
            } catch {
                gap = error
            }
        }
        return (fids.sorted(), gap)
    }

    /// Adds the manifests that one replica lists to `fids`, and throws if it may have others.
    private func collect(_ fids: inout Set<String>, of id: VolumeID, on node: PeerAddress)
        async throws(Gap)
    {
        var isIncomplete = false
        var next: NeedleKey? = 0
        while let first = next {
            let page = try await page(of: id, on: node, "from=\(first)&onlyChunked=true")
            fids.formUnion(page.files.map(\.fid))
            if page.isIncomplete { isIncomplete = true }
            // A next key that does not advance would repeat the page forever.
            next = page.next.flatMap { NeedleKey($0) }.flatMap { $0 > first ? $0 : nil }
        }
        guard isIncomplete else { return }
        throw Gap(
            volume: id,
            reason: "damage on \(node.http) may hide a manifest; see `weed volume verify \(id)`")
    }

    private func page(of id: VolumeID, on node: PeerAddress, _ query: String) async throws(Gap)
        -> Page
    {
        let response: ClusterClient.Response
        do throws(ClusterError) {
            let request = ClusterRequest(node.http, "/live?volume=\(id)&\(query)")
            response = try await cluster.client.ask("listing chunked files", request)
        } catch {
            throw Gap(volume: id, reason: "\(error)")
        }
        if response.status == 200, let page = response.decoded(Page.self) { return page }
        // SeaweedFS takes the path for a malformed file id.
        guard response.status != 400 else {
            let reason = "\(node.http) cannot list chunked files: upgrade it"
            throw Gap(volume: id, reason: reason, isUnsupported: true)
        }
        throw Gap(
            volume: id, reason: "\(node.http): \(response.failure)",
            isUnsupported: [401, 403].contains(response.status))
    }
}
