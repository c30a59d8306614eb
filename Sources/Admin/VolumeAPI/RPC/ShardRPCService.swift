import Model
import Needles
import PeerCalls
import Platform
import RPC
import ReplicaControl
import Shards
import Synchronization
import Volume
import WireMessages

/// The gRPC methods with which the leader manages shards, and other servers read and send them.
struct ShardRPCService: Sendable {
    private typealias Methods = VolumeServerPb_Shards
    private typealias Pieces = RPCAsyncSequence<VolumeServerPb_ReceiveShardRequest>

    let shards: ShardService

    func register(in routes: inout RPCRoutes) {
        routes.serverStreaming(Methods.operateShards, operate)
        routes.unary(Methods.readShards, read)
        routes.clientStreaming(Methods.receiveShard, receive)
    }

    /// The path that serves reads on the event loop, if all their pages are in the page cache.
    var fastPath: FastPath {
        var fast = FastPath()
        fast.add(Methods.readShards, requestBytes: ShardReadBatch.requestBytes) {
            [host = shards.host] request, _ in
            guard !request.isMaintenance, let reads = try? request.reads() else { return nil }
            var response = VolumeServerPb_ReadShardsResponse()
            for read in reads {
                guard let pages = host.readCached(read) else { return nil }
                response.pages.append(pages)
            }
            return response
        }
        return fast
    }

    private func read(
        request: VolumeServerPb_ReadShardsRequest, context: ServerContext
    ) async throws -> VolumeServerPb_ReadShardsResponse {
        var response = VolumeServerPb_ReadShardsResponse()
        for read in try request.reads() {
            try Task.checkCancellation()
            response.append(await shards.read(read))
        }
        if request.isMaintenance {
            // The caller is told to pause for the rate limit, because a late response would make
            // this server seem to hang.
            let pause = shards.maintenance.charge(
                served: response.pages.reduce(0) { $0 + $1.count })
            response.pauseMicroseconds = UInt64(pause / .microseconds(1))
        }
        return response
    }

    /// Runs an operation for the leader, and streams its progress until the last message has the
    /// result.
    private func operate(
        request: VolumeServerPb_ShardOperation, response: RPCWriter<VolumeServerPb_ShardProgress>,
        context: ServerContext
    ) async throws {
        let progress = ShardService.Progress()
        let result = try await VolumeRPCService.withKeepalive(response) {
            .with { $0.processedBytes = progress.bytes.load(ordering: .relaxed) }
        } while: { () -> Result<ShardReply, StepError> in
            do throws(StepError) {
                return await shards.perform(try ShardOperation(request), progress: progress)
            } catch {
                return .failure(error)
            }
        }
        var last = VolumeServerPb_ShardProgress(result)
        last.processedBytes = progress.bytes.load(ordering: .relaxed)
        try await response.write(last)
    }

    /// Receives a shard from another server.
    private func receive(
        pieces: Pieces, context: ServerContext
    ) async throws -> VolumeServerPb_ShardProgress {
        let count = shards.uploads.add(1, ordering: .relaxed).newValue
        defer { shards.uploads.subtract(1, ordering: .relaxed) }
        guard count <= shards.uploadLimit else {
            throw RPCError(
                code: .resourceExhausted,
                message: "\(shards.uploadLimit) shards are being received already, try again")
        }
        do {
            try await store(pieces)
            return .init(.success(ShardReply()))
        } catch let error as StepError {
            return .init(.failure(error))
        }
    }

    /// Writes a stream whose first message describes the shard, and whose last has the complete
    /// encoding.
    private func store(_ pieces: Pieces) async throws {
        let pool = shards.receivers
        var rest = pieces.makeAsyncIterator()
        guard let upload = try await rest.next()?.upload else {
            throw StepError(
                .refused, "expected a shard's collection and encoding in the first message")
        }
        let sink = try await pool.run { try shards.host.receive(upload) }
        defer { pool.submit { sink.cancel() } }
        while let piece = try await rest.next() {
            if let encoding = Encoding(bytes: piece.encoding) {
                return try await pool.run { try sink.finish(encoding) }
            }
            try await pool.run { try sink.append(piece.pages) }
        }
        throw StepError(
            .failed,
            "shard \(upload.number) of volume \(upload.volume.id) ended without its checksums")
    }
}
