import AdminClient
import ClusterClient
import CommandSupport
import Model

/// Finds the chunked files that cannot be read, because a chunk is missing or damaged.
struct ChunkVerifier: Sendable {
    /// A file whose first check has failed, and that is checked again before it is reported.
    private struct Suspect: Sendable {
        let volume: VolumeID
        let fid: String
    }

    /// The pause before the second check.
    ///
    /// A delete or an expiry removes the chunks first, and must have time to reach the manifest.
    private static let settleTime = Duration.seconds(2)

    private let search: ManifestSearch
    private let checker: FileChecker
    /// All volumes of the cluster, because any of them may hold chunks.
    private let places: [VolumeID: ListedVolume]

    init(_ cluster: AdminSession, access: CatalogAccess) async throws(CommandFailure) {
        search = ManifestSearch(cluster: cluster, access: access)
        checker = FileChecker(cluster.client)
        places = Dictionary(try await cluster.volumes().map { ($0.id, $0) }) { first, _ in first }
    }

    /// Returns a finding for each incomplete file of `volumes`, and what could not be checked.
    func verify(_ volumes: [ListedVolume]) async -> (
        findings: [VolumeAdmin.Verify.Finding], gaps: [ManifestSearch.Gap]
    ) {
        var suspects: [Suspect] = []
        var gaps: [ManifestSearch.Gap] = []
        let bar = ProgressBar(
            "verify chunks", total: UInt64(volumes.count), unit: .items("volumes"))
        defer { bar.finish() }
        await Window.inOrder(volumes, width: ManifestSearch.parallel) { volume in
            await findSuspects(in: volume)
        } deliver: { found in
            suspects += found.suspects
            if let gap = found.gap { gaps.append(gap) }
            bar.advance()
        }
        if !suspects.isEmpty { try? await Task.sleep(for: Self.settleTime) }
        var findings: [VolumeAdmin.Verify.Finding] = []
        await Window.inOrder(suspects, width: ManifestSearch.parallel) { suspect in
            let fault = await self.fault(of: suspect.fid)
            return (suspect, fault)
        } deliver: { (suspect: Suspect, fault: ClusterError?) in
            let id = suspect.volume
            guard let fault else { return }
            guard fault.provesLoss else {
                let reason = "\(suspect.fid) was not checked: \(fault)"
                return gaps.append(ManifestSearch.Gap(volume: id, reason: reason))
            }
            findings.append(
                VolumeAdmin.Verify.Finding(
                    volume: id, node: "", problems: ["volume \(id): \(fault)"], fid: suspect.fid))
        }
        return (findings, gaps)
    }

    private func findSuspects(in volume: ListedVolume) async -> (
        suspects: [Suspect], gap: ManifestSearch.Gap?
    ) {
        let (fids, gap) = await search.manifests(in: volume)
        var suspects: [Suspect] = []
        for fid in fids {
            if await fault(of: fid) != nil { suspects.append(Suspect(volume: volume.id, fid: fid)) }
        }
        return (suspects, gap)
    }

    /// Checks a file's chunks by their metadata where possible, so that none is downloaded from the
    /// object store.
    private func fault(of fid: String) async -> ClusterError? {
        let fault = await checker.chunkFault(of: fid) { [search, places] chunk, size in
            guard let volume = places[chunk.volume] else { return false }
            return await search.lists(chunk, size: size, in: volume)
        }
        // A 404 means that the manifest itself has been deleted, which is no fault.
        return fault?.status == 404 ? nil : fault
    }
}
