import Model
import Needles
import RPC
import ReplicaControl
import Replication
import Shards
import Volume
import WireMessages

extension VolumeRPCService {
    /// Returns the raw bytes of the record at an offset in a volume's data file.
    func readNeedleBlob(
        request: VolumeServerPb_ReadNeedleBlobRequest, context: ServerContext
    ) async throws -> VolumeServerPb_ReadNeedleBlobResponse {
        let bytes = try await read(request.volumeID) { volume in
            do {
                let (offset, size) = try VolumeRPCService.place(request.offset, request.size)
                return try volume.rawRecord(at: offset, size: size)
            } catch {
                let status = RPCError(thrown: error)
                throw RPCError(
                    code: error.lacksShards ? .unavailable : status.code,
                    message: "read needle blob offset \(request.offset) size \(request.size): "
                        + status.message)
            }
        }
        return .with { $0.needleBlob = bytes }
    }

    /// Returns the cookie, timestamps and checksum of the record at an offset.
    ///
    /// A SeaweedFS index marks a deleted file with a negative size. If the request has a negative
    /// size, the record's size is not checked, and only its cookie and append time are returned.
    func readNeedleMeta(
        request: VolumeServerPb_ReadNeedleMetaRequest, context: ServerContext
    ) async throws -> VolumeServerPb_ReadNeedleMetaResponse {
        let key = request.needleID
        let absent =
            "not found volume id \(request.volumeID) and read needle metadata at ec shards is not "
            + "supported"
        guard request.size >= 0 else {
            let (offset, _) = try VolumeRPCService.place(request.offset, 0)
            let trace = try await read(request.volumeID, absent: absent) { volume in
                try volume.trace(of: key, at: offset)
            }
            return .with {
                $0.cookie = trace.cookie
                $0.appendAtNs = trace.appendedAt
            }
        }
        let (offset, size) = try VolumeRPCService.place(request.offset, request.size)
        let needle = try await read(request.volumeID, absent: absent) { volume in
            try volume.metadata(of: key, at: offset, size: size)
        }
        return .with {
            $0.cookie = needle.cookie
            $0.lastModified = needle.lastModified ?? 0
            $0.crc = needle.toldChecksum
            $0.ttl = needle.ttl.isNone ? "" : "\(needle.ttl)"
            $0.appendAtNs = needle.appendedAtNanoseconds
        }
    }

    /// Returns the metadata of a live file by its key.
    func volumeNeedleStatus(
        request: VolumeServerPb_VolumeNeedleStatusRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VolumeNeedleStatusResponse {
        let id = request.volumeID
        let key = request.needleID
        guard
            let needle = try await liveFile(
                key, in: id, acceptsLoss: request.acceptsLoss,
                verifiesTiered: request.verifiesTiered)
        else {
            if context.isSeaweedFS, let volume = service.store.volume(id) {
                try await toolGuard.requireCurrent(volume)
            }
            throw RPCError(code: .notFound, message: "needle not found \(key)")
        }
        return .with {
            $0.needleID = key
            $0.cookie = needle.cookie
            $0.size = needle.recordSize
            $0.lastModified = needle.lastModified ?? 0
            $0.crc = needle.toldChecksum
            $0.ttl = needle.ttl.isNone ? "" : "\(needle.ttl)"
            $0.metadataDigest = needle.metadataDigest
        }
    }

    /// Reads a live file from the volume, or from the shards that SeaweedFS has made of it.
    private func liveFile(
        _ key: NeedleKey, in id: VolumeID, acceptsLoss: Bool, verifiesTiered: Bool
    ) async throws -> StoredNeedle? {
        if let shards = service.unconverted.host.volume(id) {
            return try await UnconvertedRPCService(server: self).run {
                try shards.read(key, cookie: nil)
            }
        }
        return try await read(id, absent: "\(LegacyError.missingVolume) \(id)") { volume in
            // Once objects are known to be lost, only a whole read tells which files they held.
            let isWhole = verifiesTiered || TierCheck(of: volume)?.fault?.isLoss == true
            do {
                return try volume.cookie(of: key).flatMap {
                    try volume.read(
                        key, cookie: $0.cookie, streamsBase: false,
                        extent: isWhole ? .whole : .wholeUnlessTiered)
                }
            } catch let error as NeedleError where error.isDueToGap {
                throw RPCError(code: .dataLoss, message: error.description)
            } catch let error as NeedleError
                where acceptsLoss && error.isBaseUnreachable && !volume.isBaseInOutage
            {
                throw RPCError(
                    code: .dataLoss,
                    message: "volume \(id): too few shards are left for needle \(key)")
            }
        }
    }

    /// Writes a raw record from another server, and returns once it is durable.
    ///
    /// A SeaweedFS record without data is ambiguous. It is treated as a delete if the file exists
    /// here or a compaction wrote the record, and as an empty file otherwise.
    func writeNeedleBlob(
        request: VolumeServerPb_WriteNeedleBlobRequest, context: ServerContext
    ) async throws -> VolumeServerPb_WriteNeedleBlobResponse {
        try checkMaintenance()
        let key = request.needleID
        let (volume, record) = try await read(request.volumeID) { volume in
            let blob = request.needleBlob
            var receiver = try RecordReceiver(
                header: Array(blob.prefix(DataSnapshot.headerBytes)),
                version: UInt32(volume.info.version), for: volume)
            try receiver.take(Array(blob.dropFirst(DataSnapshot.headerBytes)))
            let record = try receiver.finish().renamed(key)
            if case .deleteOrEmpty = record.change, !record.isFromCompaction,
                try !volume.isLive(key)
            {
                return (volume, record.emptied)
            }
            return (volume, record)
        }
        var mutation = Mutation(
            .delete, FileID(volume: volume.id, key: key, cookie: record.cookie))
        if case .write(let content) = record.change { mutation.kind = .put(content) }
        // Wait until a newly opened replica knows whether it is a member.
        await withCheckedContinuation { continuation in
            service.replicas.reads.awaitRule(of: volume) { _ in continuation.resume() }
        }
        // SeaweedFS tools make this call to repair replicas one at a time (in compatibility mode),
        // or to fill a new replica that is not a member. In both cases, write only to the local
        // replica.
        if service.replicas.phase(of: volume) == .compatibility
            || !service.replicas.isMember(volume)
        {
            mutation.origin = .tool
        }
        guard case .failure(let error) = await service.writePath.submit(mutation) else {
            return .init()
        }
        let status =
            if case .local(let error) = error {
                VolumeRPCService.status(error)
            } else {
                RPCError(code: .unavailable, message: error.description)
            }
        throw RPCError(
            code: status.code,
            message: "write blob needle \(key) size \(request.size): \(status.message)")
    }

    /// Converts a request's offset and size to unsigned numbers, or throws if one is negative.
    private static func place(_ offset: Int64, _ size: Int32) throws -> (UInt64, UInt32) {
        guard let place = UInt64(exactly: offset), let length = UInt32(exactly: size) else {
            throw RPCError(
                code: .invalidArgument,
                message: "offset \(offset) and size \(size) must not be negative")
        }
        return (place, length)
    }

    /// Runs `body` with the volume on a thread that may block; `absent` is the error message if the
    /// volume is not found.
    private func read<R: Sendable>(
        _ id: VolumeID, absent: String? = nil, _ body: @escaping @Sendable (Volume) throws -> R
    ) async throws -> R {
        try await run(on: disk(id)) { store in
            try body(
                try VolumeRPCService.volume(
                    id, store,
                    otherwise: RPCError(
                        code: .unknown, message: absent ?? "not found volume id \(id)")))
        }
    }
}

extension Volume {
    /// Applies records and waits until they are durable.
    func apply(_ records: [ReceivedRecord]) async throws(NeedleError) {
        let result = await withCheckedContinuation { continuation in
            apply(records) { continuation.resume(returning: $0) }
        }
        try result.get()
    }
}
