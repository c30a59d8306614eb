import Bytes
import ClusterClient
import Log
import Model
import Needles
import PeerCalls
import RPC
import Replication
import Volume
import VolumeCopy
import WireMessages

extension VolumeRPCService {
    /// The maximum number of records in one write batch.
    static let recordsAtOnce = 256
    static let recordBytesAtOnce = 8 << 20

    /// Streams the newly appended records of a volume from another server (the source) and applies
    /// them locally, until the source has been idle for the requested timeout.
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
        let rule = try await tailRule(for: volume, from: source)
        if rule == .skip { return .init() }
        let wanted = VolumeServerPb_VolumeTailSenderRequest.with {
            $0.volumeID = id
            $0.sinceNs = request.sinceNs
            // With a timeout of 0, the source would never end the stream.
            $0.idleTimeoutSeconds = max(1, request.idleTimeoutSeconds)
            if rule == .applyFromOtherCluster { $0.excludedTopologyID = topologyID() }
        }
        let count = try await channels.stream(source, timeout: VolumeTransfer.timeout) {
            client -> Result<Int, RPCError> in
            try await client.serverStreaming(Pb.volumeTailSender, wanted) { pieces in
                var follower = TailApplier(service: self, volume: volume, source: source)
                for try await piece in pieces {
                    // Return local errors instead of throwing, so that they are not attributed to
                    // the source.
                    if let problem = await follower.take(piece) { return .failure(problem) }
                }
                if let problem = await follower.flush() { return .failure(problem) }
                return .success(follower.count)
            }
        }.get()
        service.logger.info("volume \(id): \(count) later changes fetched from \(source)")
        return .init()
    }

    /// Whether a file, even an empty one, exists on another server.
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

/// Applies the records of a tail stream to a volume, in order and in batches.
private struct TailApplier {
    let service: VolumeRPCService
    let volume: Volume
    let source: PeerAddress
    /// The number of records written.
    private(set) var count = 0
    private var receiver: RecordReceiver?
    private var waiting: [ReceivedRecord] = []
    private var waitingBytes = 0

    init(service: VolumeRPCService, volume: Volume, source: PeerAddress) {
        self.service = service
        self.volume = volume
        self.source = source
    }

    /// Consumes one message of the stream, and returns an error on failure.
    mutating func take(_ piece: VolumeServerPb_VolumeTailSenderResponse) async -> RPCError? {
        // An empty message is a keepalive.
        guard !piece.needleHeader.isEmpty || !piece.needleBody.isEmpty else { return nil }
        do {
            let volume = volume
            let before = receiver
            @Sendable func parse() throws -> (RecordReceiver, ReceivedRecord?) {
                // SeaweedFS repeats the header in every piece, and may omit the version.
                var receiver =
                    try before
                    ?? RecordReceiver(
                        header: piece.needleHeader, version: piece.version > 0 ? piece.version : 3,
                        for: volume)
                try receiver.take(piece.needleBody)
                let record = try piece.isLastChunk ? receiver.finish() : nil
                return (receiver, record)
            }
            // A small record needs no I/O, so parsing it inline is cheaper than a thread hop.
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

    /// Resolves a record that could be either a delete or an empty file, by asking the source.
    private func settled(_ record: ReceivedRecord) async throws -> ReceivedRecord {
        guard case .deleteOrEmpty = record.change,
            try await service.hasFile(record.key, in: volume.id, at: source)
        else { return record }
        return record.emptied
    }

    /// Writes the buffered records, and returns an error on failure.
    mutating func flush() async -> RPCError? {
        let records = waiting
        waiting = []
        waitingBytes = 0
        guard !records.isEmpty else { return nil }
        count += records.count
        guard let admission = service.service.replicas.admitWithoutEpoch(volume) else {
            return RPCError(
                code: .failedPrecondition,
                message: "the replica of volume \(volume.id) on \(service.service.url) is no "
                    + "member and takes no changes: see weed cluster status")
        }
        defer { admission.end() }
        do {
            try await volume.apply(records)
            return nil
        } catch {
            return VolumeRPCService.status(error)
        }
    }
}
