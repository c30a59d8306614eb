import ClusterClient
import Log
import Model
import Needles
import PeerCalls
import Platform
import RPC
import ReplicaControl
import Replication
import Synchronization
import Volume
import VolumeCopy
import WireMessages

extension VolumeRPCService {
    /// The maximum number of file bytes per message.
    static let pieceBytes = 1 << 20
    /// The value with which a caller accepts any compaction revision.
    static let anyRevision = UInt32.max
    /// The maximum size of a fetched `.vif` (volume info) file, in bytes.
    static let infoBytes: UInt64 = 1 << 20

    /// Streams the file of a volume that `request.ext` names, such as its `.dat`, `.idx` or `.vif`.
    ///
    /// Each piece is read only after the previous one was written to the stream.
    func copyFile(
        request: VolumeServerPb_CopyFileRequest,
        response: RPCWriter<VolumeServerPb_CopyFileResponse>, context: ServerContext
    ) async throws {
        let id = request.volumeID
        if request.isEcVolume {
            return try await UnconvertedRPCService(server: self).copyFile(request, to: response)
        }
        if context.isSeaweedFS, request.ext == ".idx", service.store.volume(id) == nil {
            throw ToolGuard.unverifiable(id)
        }
        let volume = try VolumeRPCService.volume(
            id, service.store,
            otherwise: RPCError(code: .notFound, message: "not found volume id \(id)"))
        let plain = request.acceptsLoss ? volume.snapshot.acceptingLoss : volume.snapshot
        let stored = request.acceptsThin ? plain.local : plain
        // Only a weed server names itself, and it verifies each record of its copy.
        let data = request.holder.isEmpty ? stored : stored.skippingBadSectors
        let revision = request.compactionRevision
        guard revision == VolumeRPCService.anyRevision || revision == UInt32(data.revision) else {
            throw RPCError(code: .unknown, message: "volume \(id) is compacted")
        }
        // The first message carries only the timestamp. An empty stream means that the file is
        // absent.
        let modified = volume.info.modifiedAtSecond &* 1_000_000_000
        let head = VolumeServerPb_CopyFileResponse.with {
            $0.modifiedTsNs = modified > 0 ? modified : Int64(clamping: WallClock.nanoseconds)
        }
        switch request.ext {
        case ".dat":
            // In compatibility mode, hints deliver the changes that the caller misses while it
            // copies. Otherwise the leader brings the new replica up to date.
            let needsHints =
                service.replicas.masters == .unknown
                || service.replicas.role(of: volume) == .compatibility
            let receiver = needsHints ? request.holder : ""
            service.compatibility.beginCopy(id, to: receiver)
            defer { service.compatibility.endCopy(id, to: receiver) }
            let start = request.startOffset
            // A nonzero offset fetches data appended during the copy. Do not throttle that, or the
            // copy might never catch up.
            var pacer = Pacer(start == 0 ? service.store.maintenance : nil)
            try await response.write(head)
            let range = start..<max(start, min(request.stopOffset, data.length))
            try await send(data.readingAhead(to: range.upperBound), range, of: volume) { bytes in
                try await response.write(
                    .with {
                        $0.fileContent = bytes
                        $0.startOffset = start
                    })
                let pause = pacer.pause(after: bytes.count)
                if pause > .zero { try await Task.sleep(for: pause) }
            }
        case ".idx":
            // If the caller accepts a missing index, send none. A caller that runs weed then
            // repeats the request without a stop offset, which works even while the volume changes.
            guard !request.ignoreSourceFileNotFound else { return }
            await service.learnOffsetWidth(forSeaweedFS: context.isSeaweedFS)
            var width = volume.offsetWidth
            // A server names the revision that it copies, whereas a shell's check accepts any.
            if context.isSeaweedFS, revision == VolumeRPCService.anyRevision {
                try await toolGuard.requireCurrent(volume)
                width = try await toolGuard.shellWidth(known: width)
            } else if context.isSeaweedFS {
                width = try ToolGuard.width(among: [width])
            }
            try await sendIndex(of: volume, width, upTo: request.stopOffset, head, response)
        case ".vif":
            let bytes = try await run(on: disk(volume.id)) { _ in try volume.infoFile() } ?? []
            let content = Array(bytes.prefix(Int(clamping: request.stopOffset)))
            guard !content.isEmpty else { return }
            try await response.write(head)
            try await response.write(.with { $0.fileContent = content })
        default: try await sendCompanion(of: volume, request, head, response)
        }
    }

    /// Streams a companion file: an auxiliary file of a volume, stored by ``receiveFile``.
    private func sendCompanion(
        of volume: Volume, _ request: VolumeServerPb_CopyFileRequest,
        _ head: VolumeServerPb_CopyFileResponse,
        _ response: RPCWriter<VolumeServerPb_CopyFileResponse>
    ) async throws {
        let ext = request.ext
        let file = try await run(on: disk(volume.id)) { _ in try volume.companion(ext) }
        if let file {
            try await response.write(head)
            try await send(file, 0..<min(request.stopOffset, file.length), of: volume) { bytes in
                try await response.write(.with { $0.fileContent = bytes })
            }
        } else if !request.ignoreSourceFileNotFound, request.stopOffset > 0 {
            throw RPCError(
                code: .notFound, message: "volume \(volume.id) has no \"\(ext)\" file")
        }
    }

    /// Hands a range of a data file to `write`, piece by piece.
    func send(
        _ data: DataSnapshot, _ range: Range<UInt64>, of volume: Volume,
        _ write: ([UInt8]) async throws -> Void
    ) async throws {
        var offset = range.lowerBound
        while offset < range.upperBound {
            let start = offset
            let count = Int(min(UInt64(VolumeRPCService.pieceBytes), range.upperBound - start))
            let bytes = try await run(on: disk(volume.id)) { _ in
                try data.read(at: start, count: count)
            }
            try await write(bytes)
            offset += UInt64(count)
        }
    }

    /// Streams the index in SeaweedFS's `.idx` format.
    ///
    /// `end` is the index length that the caller expects, or a larger value to accept any length. A
    /// caller that expects an exact length has already copied the data file. If the volume has
    /// changed since then, this call fails, because the copied data file would lack files.
    private func sendIndex(
        of volume: Volume, _ width: OffsetWidth?, upTo end: UInt64,
        _ head: VolumeServerPb_CopyFileResponse,
        _ response: RPCWriter<VolumeServerPb_CopyFileResponse>
    ) async throws {
        var rows = try await run(on: disk(volume.id)) { _ in try volume.legacyIndex(width: width) }
        let isCopied = end <= rows.length
        let changed = RPCError(
            code: .failedPrecondition,
            message: "volume \(volume.id) changed while it was copied: expected \(end) bytes of "
                + "index, found \(rows.length); mark it read only and copy it again")
        guard end >= rows.length else { throw changed }
        try await response.write(head)
        while true {
            let before = rows
            let (piece, after) = try await run(on: disk(volume.id)) { _ in
                var rows = before
                return (try rows.next(), rows)
            }
            guard let piece else { break }
            rows = after
            for part in piece.batches(of: VolumeRPCService.pieceBytes) {
                try await response.write(.with { $0.fileContent = Array(part) })
            }
        }
        if isCopied, rows.isOutdated { throw changed }
    }

    /// Copies a volume from another server and mounts it.
    ///
    /// An existing local replica serves until the copy replaces it, and is kept if it has files
    /// that the source lacks. A failed copy is removed. If an admin tool calls and the masters keep
    /// a catalog, the call returns only after the leader has made the copy a member.
    func volumeCopy(
        request: VolumeServerPb_VolumeCopyRequest,
        response: RPCWriter<VolumeServerPb_VolumeCopyResponse>, context: ServerContext
    ) async throws {
        try checkMaintenance()
        let id = request.volumeID
        // A tool gets a full replica, because its source may be in another cluster than this server.
        let (source, status) = try await sourceStatus(request)
        let order = VolumeCopyOptions(
            request,
            asksToJoin: request.isJoining ? false : try await hasCatalog("copy volume \(id)"))
        let isReplacement = service.store.volume(id) != nil
        let incoming = try await beginCopy(request, status, order)
        let (volume, length): (Volume, UInt64)
        do {
            (volume, length) = try await VolumeRPCService.withKeepalive(response) {
                .with {
                    $0.processedBytes = Int64(order.copied.load(ordering: .relaxed))
                    $0.checkedBytes = Int64(incoming.checkMeter.share * Double($0.processedBytes))
                }
            } while: {
                let fetched = try await fetch(incoming, status, from: source, order)
                joined[id] = nil
                if order.asksToJoin {
                    try await join(fetched.volume, copiedFrom: source, isReplacement: isReplacement)
                }
                return fetched
            }
        } catch {
            // Clean up in a new task, because a cancelled task does not wait for the worker pool.
            await Task { try? await run { _ in incoming.abandon() } }.value
            throw error
        }
        let info = volume.info
        let size = volume.localSize > 0 ? volume.localSize : info.size
        service.logger.info("volume \(id): \(size) bytes copied from \(source)")
        try await response.write(
            .with {
                $0.lastAppendAtNs = volume.lastAppend
                $0.processedBytes = Int64(clamping: length)
            })
    }

    /// Reserves the volume id and space for the volume's files.
    private func beginCopy(
        _ request: VolumeServerPb_VolumeCopyRequest, _ status: FileStatus,
        _ order: VolumeCopyOptions
    ) async throws -> IncomingVolume {
        let id = request.volumeID
        let url = service.url
        let here = service.store.volume(id)?.info.diskType
        let diskType = request.diskType.isEmpty ? here ?? status.diskType : request.diskType
        return try await run { store in
            do {
                if order.mayLag, store.volume(id) != nil { throw NeedleError.exists(id) }
                return try store.receive(
                    id, collection: status.collection, diskType: DiskTypeName.inner(diskType),
                    length: status.datFileSize, isThin: status.hasPlainSize,
                    isForLeader: request.isJoining)
            } catch NeedleError.exists {
                throw RPCError(
                    code: .unknown,
                    message:
                        "\(NeedleError.exists(id)): weed volume delete -node=\(url.shellWord) \(id)"
                )
            }
        }
    }

    func noServer(_ address: String) -> RPCError {
        RPCError(
            code: .invalidArgument,
            message:
                "invalid volume server address \"\(address)\": expected host:port or host:port.grpcPort"
        )
    }

    typealias FileStatus = VolumeServerPb_ReadVolumeFileStatusResponse

    /// Fetches the status of a volume's files from the source of a copy.
    private func sourceStatus(
        _ request: VolumeServerPb_VolumeCopyRequest
    ) async throws -> (source: PeerAddress, status: FileStatus) {
        guard let channels, var source = PeerAddress(request.sourceDataNode) else {
            throw noServer(request.sourceDataNode)
        }
        if !request.sourceIdentity.isEmpty { source = source.expecting(request.sourceIdentity) }
        let status = try await VolumeTransfer.status(
            of: request.volumeID, at: source, channels, acceptsThin: request.isJoining)
        return (source, status)
    }

    /// Copies the files, verifies them, and opens the volume.
    /// - Returns: the volume, and how much of the source's data file it has.
    private func fetch(
        _ incoming: IncomingVolume, _ status: FileStatus, from source: PeerAddress,
        _ order: VolumeCopyOptions
    ) async throws -> (volume: Volume, length: UInt64) {
        guard let channels else { throw CancellationError() }
        let queues = service.directories.all[incoming.directory]
        var transfer = VolumeTransfer(from: source, channels, to: incoming) { work in
            try await run(on: queues.disk) { _ in try work() }
        }
        transfer.budget = service.store.maintenance
        order.configure(&transfer, to: service.url)
        let copied = try await transfer.fetchIndex(after: transfer.fetchData(status, from: 0))
        let info = try await channels.stream(source, timeout: VolumeTransfer.timeout) {
            try await fetchInfo(status, from: source, $0)
        }.get()
        let damaged = try await run(on: queues.admin) { _ in try incoming.check(copied.origin) }
        if !damaged.isEmpty {
            let places = (try? await service.master?.places(of: status.volumeID)) ?? []
            try await transfer.heal(
                damaged, of: VolumeName(collection: status.collection, id: status.volumeID),
                from: places.filter { $0.url != service.url }.compactMap(\.address),
                logger: service.logger)
        }
        if order.asksToJoin, let replaced = service.store.volume(status.volumeID) {
            try await awaitRole(of: replaced)
        }
        let volume = try await run(on: queues.admin) { _ in
            var kept: Volume?
            do throws(NeedleError) {
                return try incoming.finish(info: info.isEmpty ? nil : info, hold: order.hold) {
                    replica, copy throws(NeedleError) in
                    guard order.asksToJoin, try !approveReplacement(of: replica, by: copy) else {
                        return
                    }
                    kept = replica
                    throw .exists(replica.id)
                }
            } catch {
                guard let kept else { throw error }
                incoming.abandon()
                return kept
            }
        }
        return (volume, copied.length)
    }

    private func fetchInfo(
        _ status: FileStatus, from source: PeerAddress, _ client: RPCClient
    ) async throws -> Result<[UInt8], RPCError> {
        var request = VolumeServerPb_CopyFileRequest(".vif", of: status)
        request.stopOffset = VolumeRPCService.infoBytes
        request.ignoreSourceFileNotFound = true
        return try await client.serverStreaming(Pb.copyFile, request) { pieces in
            var info: [UInt8] = []
            for try await piece in pieces {
                info += piece.fileContent
                guard UInt64(info.count) <= VolumeRPCService.infoBytes else {
                    return .failure(
                        RPCError(
                            code: .failedPrecondition,
                            message: "volume \(status.volumeID): expected at most "
                                + "\(VolumeRPCService.infoBytes) bytes of .vif, found more; look at "
                                + "that file on \(source)"))
                }
            }
            return .success(info)
        }
    }
}
