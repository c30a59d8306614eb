import AdminClient
import AdminDocuments
package import ClusterClient
package import Model
package import Needles
import PeerCalls
import Platform
import RPC
import ReplicaControl
import VolumeCopy
import WireMessages

/// Exports from a running cluster by downloading each volume to anonymous temporary files.
package final class ClusterSource: ExportSource {
    private let masters: MasterList
    private let node: PeerAddress?
    private let console: any Console
    /// The volumes in SeaweedFS's shards, which cannot be exported.
    package let unconverted: Set<VolumeID>
    package let volumes: [VolumeName]
    package let hasTiered: Bool
    package let gap: String?
    /// The volumes of which `node` has only shards, so that another server supplies their files.
    private let onlyShards: Set<VolumeID>

    /// Selects the volumes in `scope`, limited to those on the server `node` if it is given.
    package init(
        _ masters: MasterList, node: PeerAddress?, scope: VolumeScope, console: any Console
    ) throws(ClientFailure) {
        self.masters = masters
        self.node = node
        self.console = console
        // Include volumes without a connected replica, so that the export fails instead of silently
        // omitting them.
        let (found, closed) = try AdminSession.with(masters) {
            cluster async throws(ClientFailure) in
            let found = try await cluster.inventory(scope.ids, isExhaustive: true)
            guard let node else { return (found, found.unserved) }
            let closed = try await cluster.closedReplicas(on: node, in: found)
            return (found, closed)
        }
        let listed = found.all.filter { volume in
            scope.namesVolumes || node == nil || !volume.findReplicas(on: node).isEmpty
                || volume.entry?.missing.contains { $0.node == node?.http } == true
                || volume.shardHolders.contains { $0 == node?.http }
        }
        let names = listed.map(\.name)
        unconverted = Set(found.unconverted.map(\.id))
        volumes = names.filter(scope.contains)
        hasTiered = listed.contains { $0.encoded?.isTiered == true && scope.contains($0.name) }
        gap =
            (node == nil ? found.undescribed : nil)
            ?? closed.filter { scope.contains($0.name) }.omission
        onlyShards = Set(
            listed.filter { volume in
                volume.shardHolders.contains { $0 == node?.http }
                    && volume.findReplicas(on: node).isEmpty
            }.map(\.id))
        guard let id = Set(scope.ids).subtracting(volumes.map(\.id)).min() else { return }
        throw ClientFailure(
            !names.contains { $0.id == id }
                ? gap ?? "volume \(id): not on any connected server; see `weed volume list`"
                : "volume \(id) is not in collection \(scope.collection ?? "")")
    }

    package func replicas(_ index: Int) throws -> [ExportReplica] {
        let name = volumes[index]
        let masters = masters
        let console = console
        let node = onlyShards.contains(name.id) ? nil : node
        guard !unconverted.contains(name.id) else { throw ClientFailure.unconverted(name.id) }
        let servers = try AdminSession.with(masters) { cluster async throws(ClientFailure) in
            try await cluster.readableReplicas(of: name.id, on: node)
        }
        return (servers.filter { !$0.hasGaps } + servers.filter(\.hasGaps)).map {
            server, hasGaps, hasDoubtfulKeys in
            ExportReplica(hasGaps: hasGaps) {
                let data = try ScratchDirectory.namelessFile()
                let rows = try ScratchDirectory.namelessFile()
                let meter = console.meter("volume \(name.id)")
                defer { meter.finish() }
                try AdminSession.with(masters) { cluster async throws(ClientFailure) in
                    try await ClientFailure.catching {
                        try await cluster.download(
                            name, from: server, data: data, rows: rows, meter)
                    }
                }
                var volume = try ReadOnlyVolume(name, data: data, rows: rows)
                // Only the server's own index records this, and it is not downloaded.
                if hasDoubtfulKeys { volume.hasDoubtfulKeys = true }
                return volume
            }
        }
    }

    package func assemble(_ manifest: ChunkManifest, of id: FileID) throws -> ExportContent {
        let scratch = try ScratchDirectory()
        defer { withExtendedLifetime(scratch) {} }
        return try .file(
            ClusterClient.with(masters: masters) { client async throws(ClientFailure) in
                try await ClientFailure.catching {
                    try await Downloader(cluster: client, directory: scratch.path, progress: nil)
                        .open(id)
                }
            })
    }
}

extension AdminSession {
    /// Returns the replica on `node`, or by default the replicas that a volume lookup returns.
    ///
    /// `hasGaps` is set for a replica that may have lost records to damage.
    fileprivate func readableReplicas(
        of id: VolumeID, on node: PeerAddress?
    ) async throws(ClientFailure) -> [(server: PeerAddress, hasGaps: Bool, hasDoubtfulKeys: Bool)] {
        var servers = try await volumes(named: [id])[0].replicas(on: node).map(\.node)
        if node == nil { servers = servers.filter(try await lookUp(id).contains) }
        var replicas: [(server: PeerAddress, hasGaps: Bool, hasDoubtfulKeys: Bool)] = []
        for server in servers {
            // A server that does not respond is tried last, and the download reports its error.
            let status = try? await VolumeTransfer.status(of: id, at: server, channels)
            replicas.append((server, status?.gapBytes != 0, (status?.gapEnd ?? 0) > 0))
        }
        return replicas
    }

    /// Downloads a volume, and fails if it is compacted meanwhile.
    ///
    /// `rows` receives the `.idx` file and `data` the `.dat` file. The index is copied first, so
    /// that the data file has every indexed record.
    fileprivate func download(
        _ name: VolumeName, from node: PeerAddress, data: any DiskFile, rows: any DiskFile,
        _ meter: any ProgressMeter
    ) async throws(PeerError) {
        try await channels.stream(node) { client in
            let status = try await client.unary(
                VolumeServerPb_VolumeServer.readVolumeFileStatus, .with { $0.volumeID = name.id })
            meter.addToTotal(status.idxFileSize + status.datFileSize)
            for (ending, file) in [(".idx", rows), (".dat", data)] {
                var request = VolumeServerPb_CopyFileRequest(ending, of: status)
                request.volumeID = name.id
                request.collection = name.collection
                request.acceptsLoss = true
                try await client.serverStreaming(VolumeServerPb_VolumeServer.copyFile, request) {
                    pieces in
                    var length: UInt64 = 0
                    for try await piece in pieces {
                        let bytes = piece.fileContent
                        try unsafe file.write(bytes.span.bytes, at: length)
                        length += UInt64(bytes.count)
                        meter.advance(UInt64(bytes.count))
                    }
                }
            }
        }
    }
}
