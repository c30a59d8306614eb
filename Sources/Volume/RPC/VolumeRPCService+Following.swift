import Bytes
internal import ClusterClient
import Log
import Model
import Needles
import RPC
import Replication
import WireMessages

extension VolumeRPCService {
    /// Records that are written at once, and their bytes in memory, before the next are fetched.
    static let recordsAtOnce = 256
    static let recordBytesAtOnce = 8 << 20

    /// Fetches what another server's copy of a volume took since a time, and answers when nothing was added
    /// there for as many seconds as asked.
    func volumeTailReceiver(
        request: VolumeServerPb_VolumeTailReceiverRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VolumeTailReceiverResponse {
        let id = request.volumeID
        let volume = try VolumeRPCService.volume(
            id, service.store,
            otherwise: RPCError(code: .notFound, message: "receiver not found volume id \(id)"))
        guard let channels, let source = PeerAddress(request.sourceVolumeServer) else {
            throw noServer(request.sourceVolumeServer)
        }
        if request.startOffset == 0, try await isInSync(volume, with: source) { return .init() }
        let wanted = VolumeServerPb_VolumeTailSenderRequest.with {
            $0.volumeID = id
            $0.sinceNs = request.sinceNs
            // with 0 the source would never end
            $0.idleTimeoutSeconds = max(1, request.idleTimeoutSeconds)
            $0.startOffset = request.startOffset
            $0.compactionRevision = request.compactionRevision
        }
        let (count, end) = try await channels.stream(source, timeout: VolumeTransfer.timeout) {
            client -> Result<(Int, UInt64), RPCError> in
            try await client.serverStreaming(Pb.volumeTailSender, wanted) { pieces in
                var follower = Follower(service: self, volume: volume, source: source)
                var end: UInt64 = 0
                for try await piece in pieces {
                    end = max(end, piece.endOffset)
                    // what failed here is not the source's fault, and is not told as such
                    if let problem = await follower.take(piece) { return .failure(problem) }
                }
                if let problem = await follower.flush() { return .failure(problem) }
                return .success((follower.count, end))
            }
        }.get()
        if request.startOffset > 0 {
            // the source is about to be deleted
            try await run(on: disk(volume.id)) { _ in try volume.makeDurable() }
        }
        if count > 0 || request.startOffset == 0 {
            service.logger.info("volume \(id): \(count) later changes fetched from \(source)")
        }
        return .with { $0.endOffset = end }
    }

    /// Whether another server has a file, which may be empty.
    fileprivate func hasFile(
        _ key: NeedleKey, in id: VolumeID, at source: PeerAddress
    ) async throws -> Bool {
        guard let channels else { throw CancellationError() }
        return try await channels.call(source, timeout: VolumeTransfer.statusTimeout) {
            client in
            do {
                _ = try await client.unary(
                    Pb.volumeNeedleStatus,
                    .with {
                        $0.volumeID = id
                        $0.needleID = key
                    })
                return true
            } catch let error as RPCError
                where error.code == .notFound || LegacyError.isDeletedFile(error.message)
            {
                return false
            }
        }
    }
}

/// Writes the records of a stream as they come, in their order.
private struct Follower {
    let service: VolumeRPCService
    let volume: Volume
    let source: PeerAddress
    /// Records written.
    private(set) var count = 0
    private var receiver: RecordReceiver?
    private var waiting: [ReceivedRecord] = []
    private var waitingBytes = 0

    init(service: VolumeRPCService, volume: Volume, source: PeerAddress) {
        self.service = service
        self.volume = volume
        self.source = source
    }

    /// Takes a piece; what went wrong, or `nil`.
    mutating func take(_ piece: VolumeServerPb_VolumeTailSenderResponse) async -> RPCError? {
        // a sign of life
        guard !piece.needleHeader.isEmpty || !piece.needleBody.isEmpty else { return nil }
        do {
            let (volume, before) = (volume, receiver)
            @Sendable func parse() throws -> (RecordReceiver, ReceivedRecord?) {
                // the original repeats the header with every piece, and did not always tell the version
                var receiver =
                    try before
                    ?? RecordReceiver(
                        header: piece.needleHeader, version: piece.version > 0 ? piece.version : 3,
                        for: volume)
                try receiver.take(piece.needleBody)
                let record = try piece.isLastChunk ? receiver.finish() : nil
                return (receiver, record)
            }
            // a small record stays in memory, and costs less than the way to another thread
            let isSmall =
                before == nil && piece.isLastChunk
                && piece.needleBody.count <= VolumeRPCService.pieceBytes
            let (after, record) =
                isSmall
                ? try parse()
                : try await service.run(on: service.disk(volume.id)) { _ in try parse() }
            receiver = record == nil ? after : nil
            guard let record else { return nil }
            waiting.append(try await settled(record))
            if case .write(let content) = record.change, case .bytes(let bytes) = content.body {
                waitingBytes += bytes.readableBytes
            }
        } catch let error as NeedleError {
            return VolumeRPCService.status(error)
        } catch {
            return RPCError(thrown: error)
        }
        let isFull =
            waiting.count >= VolumeRPCService.recordsAtOnce
            || waitingBytes >= VolumeRPCService.recordBytesAtOnce
        return isFull ? await flush() : nil
    }

    /// The record, for sure whether it makes a file empty or deletes it.
    private func settled(_ record: ReceivedRecord) async throws -> ReceivedRecord {
        guard case .deleteOrEmpty = record.change,
            try await service.hasFile(record.key, in: volume.id, at: source)
        else { return record }
        return record.emptied
    }

    /// Writes what waits; what went wrong, or `nil`.
    mutating func flush() async -> RPCError? {
        let records = waiting
        (waiting, waitingBytes) = ([], 0)
        guard !records.isEmpty else { return nil }
        count += records.count
        let admission = service.service.replicas.admitWithoutEpoch(volume)
        defer { admission?.end() }
        // The copy of a move is no member yet.
        guard admission != nil || volume.hold == .waiting else {
            return RPCError(
                code: .failedPrecondition,
                message: "the replica of volume \(volume.id) on \(service.service.url) is no "
                    + "member and takes no changes: see weed cluster status")
        }
        do {
            try await volume.apply(records)
            return nil
        } catch {
            return VolumeRPCService.status(error)
        }
    }
}
