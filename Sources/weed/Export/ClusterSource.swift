internal import ClusterClient
internal import Model
internal import Needles
internal import Platform
internal import RPC
internal import Volume
internal import Wire
internal import WireMessages

/// Volumes of a running cluster, each downloaded to a temporary directory and then read like a local one.
final class ClusterSource: ExportSource {
    private let masters: MasterList
    private let node: PeerAddress?
    let volumes: [VolumeName]

    init(
        _ masters: MasterList, node: PeerAddress?, collection: String, id: VolumeID?
    ) throws(CommandFailure) {
        self.masters = masters
        self.node = node
        // also those without a connected replica: an export that lacks them must not succeed
        let listed = try AdminSession.with(masters) { cluster async throws(CommandFailure) in
            guard let id else { return try await cluster.volumesIncludingLost([]) }
            return try await cluster.volumes(named: [id], includingLost: true)
        }
        volumes = listed.filter { volume in
            (collection.isEmpty || volume.info.collection.isExactly(collection))
                && (id != nil || node == nil || volume.copies.contains { $0.node == node })
        }.map { VolumeName(collection: $0.info.collection, id: $0.id) }
        if let id, volumes.isEmpty {
            throw CommandFailure("volume \(id) is not in collection \(collection)")
        }
        if volumes.isEmpty { Terminal.error("weed: no matching volumes in the cluster") }
    }

    func open(_ index: Int) throws -> ReadOnlyVolume {
        let (name, node, scratch) = (volumes[index], node, try ScratchDirectory())
        defer { withExtendedLifetime(scratch) {} }
        try AdminSession.with(masters) { cluster async throws(CommandFailure) in
            var reasons: [String] = []
            for replica in try await cluster.readableReplicas(of: name.id, on: node) {
                do throws(PeerError) {
                    return try await cluster.download(name, from: replica, to: scratch.path)
                } catch {
                    reasons.append("\(error)")
                }
            }
            throw CommandFailure("no replica could be read: \(reasons.joined(separator: "; "))")
        }
        return try ReadOnlyVolume(directory: scratch.path, indexDirectory: nil, name: name)
    }

    func assemble(_ manifest: ChunkManifest, of id: FileID) throws -> ExportContent {
        let scratch = try ScratchDirectory()
        defer { withExtendedLifetime(scratch) {} }
        let path = try ClusterClient.with(masters: masters) { client in
            await Downloader(cluster: client, directory: scratch.path, progress: nil).fetch("\(id)")
        }.get()
        return try .file(PosixDisk().open(path, .read))
    }
}

extension AdminSession {
    /// The replica on `node`, or else those that the master gives to readers: others may be stale.
    fileprivate func readableReplicas(
        of id: VolumeID, on node: PeerAddress?
    ) async throws(CommandFailure) -> [PeerAddress] {
        let replicas = try await volumes(named: [id])[0].copies(on: node).map(\.node)
        guard node == nil else { return replicas }
        do throws(ClusterError) {
            let file = FileID(volume: id, key: 1, cookie: 0)
            let urls = try await client.locate("\(file)", forReading: true).urls
            return urls.compactMap { url in replicas.first { $0.http == url } ?? PeerAddress(url) }
        } catch {
            throw CommandFailure("\(error)")
        }
    }

    /// Copies a volume's index and then its data file, which therefore has every record of the index.
    ///
    /// Fails if the volume is compacted in between.
    fileprivate func download(
        _ name: VolumeName, from node: PeerAddress, to directory: String
    ) async throws(PeerError) {
        let bar = ProgressBar("volume \(name.id)")
        defer { bar.finish() }
        try await channels.stream(node) { client in
            let status = try await client.unary(
                VolumeServerPb_VolumeServer.readVolumeFileStatus, .with { $0.volumeID = name.id })
            bar.addToTotal(status.idxFileSize + status.datFileSize)
            for ending in [".idx", ".dat"] {
                let file = try PosixDisk().open("\(directory)/\(name)\(ending)", .createOrTruncate)
                try await client.serverStreaming(
                    VolumeServerPb_VolumeServer.copyFile,
                    .with {
                        $0.volumeID = name.id
                        $0.collection = name.collection
                        $0.ext = ending
                        $0.compactionRevision = status.compactionRevision
                        $0.stopOffset = UInt64(Int64.max)
                    }
                ) { pieces in
                    var length: UInt64 = 0
                    for try await piece in pieces {
                        let bytes = piece.fileContent
                        try unsafe file.write(bytes.span.bytes, at: length)
                        length += UInt64(bytes.count)
                        bar.advance(UInt64(bytes.count))
                    }
                }
            }
        }
    }
}
