import Bytes
import Model
import Needles
import PeerCalls
import Platform
import RPC
import Volume
import WireMessages

extension VolumeRPCService {
    /// Returns the volume, or throws that it is not found.
    private func found(_ id: VolumeID) throws -> Volume {
        try VolumeRPCService.volume(
            id, service.store,
            otherwise: RPCError(code: .notFound, message: "not found volume id \(id)"))
    }

    /// Returns the size and compaction revision of a volume, for incremental backups.
    func volumeSyncStatus(
        request: VolumeServerPb_VolumeSyncStatusRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VolumeSyncStatusResponse {
        let volume = try found(request.volumeID)
        let index = try await run(on: disk(volume.id)) { _ in try volume.legacyIndex().length }
        let info = volume.info
        return .with {
            $0.volumeID = info.id
            $0.collection = info.collection
            $0.replication = "\(info.replication)"
            $0.ttl = info.ttl.isNone ? "" : "\(info.ttl)"
            $0.tailOffset = info.size
            $0.compactRevision = UInt32(info.compactRevision)
            $0.idxFileSize = index
            $0.version = UInt32(info.version)
        }
    }

    /// Streams the part of the data file that was appended after `sinceNs`.
    func volumeIncrementalCopy(
        request: VolumeServerPb_VolumeIncrementalCopyRequest,
        response: RPCWriter<VolumeServerPb_VolumeIncrementalCopyResponse>, context: ServerContext
    ) async throws {
        let volume = try found(request.volumeID)
        // Use the threads for long work, because finding `sinceNs` may read the whole data file.
        let (data, range) = try await run(on: admin(volume.id)) { _ in
            try volume.missing(since: request.sinceNs)
        }
        try await send(data, range, of: volume) { bytes in
            try await response.write(.with { $0.fileContent = bytes })
        }
    }

    /// Streams every live file of the requested volumes.
    func readAllNeedles(
        request: VolumeServerPb_ReadAllNeedlesRequest,
        response: RPCWriter<VolumeServerPb_ReadAllNeedlesResponse>, context: ServerContext
    ) async throws {
        for id in request.volumeIds {
            let volume = try found(id)
            var files = LiveNeedles(
                volume, acceptsOutdated: true, omitsContent: request.withoutData)
            while true {
                let before = files
                let (needles, after) = try await run(on: disk(id)) { _ in
                    var files = before
                    return (try files.next(), files)
                }
                files = after
                guard !needles.isEmpty else { break }
                // A listing shows the files that can be read, while SeaweedFS's tools get them all.
                let listed = needles.filter { !request.withoutData || !volume.hasExpired($0) }
                try await response.write(
                    contentsOf: listed.map { needle in
                        var file = VolumeServerPb_ReadAllNeedlesResponse(needle, volume: id)
                        if request.withoutData { file.leaveDataOut() }
                        if !needle.hasContent { file.dataSize = needle.listedSize }
                        return file
                    })
            }
        }
    }
}

extension VolumeServerPb_ReadAllNeedlesResponse {
    /// Creates the message for a needle whose data is in memory.
    fileprivate init(_ needle: StoredNeedle, volume: VolumeID) {
        self.init()
        volumeID = volume
        needleID = needle.id
        cookie = needle.cookie
        if case .bytes(let bytes) = needle.body { needleBlob = Array(bytes.readableBytesView) }
        needleBlobCompressed = needle.isCompressed
        lastModified = needle.lastModified ?? 0
        crc = needle.toldChecksum
        name = needle.name.map { Array($0.readableBytesView) } ?? []
        mime = needle.mime.map { Array($0.readableBytesView) } ?? []
    }

    /// Replaces the data with its size.
    fileprivate mutating func leaveDataOut() {
        dataSize = fileSize
        needleBlob = []
    }
}
