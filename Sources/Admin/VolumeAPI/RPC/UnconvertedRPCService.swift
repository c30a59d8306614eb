import Erasure
import Model
import Needles
import Platform
import RPC
import ReplicaControl
import Shards
import Volume
import WireMessages

/// The gRPC methods for volumes that are still in SeaweedFS's shards, which are called unconverted.
///
/// Their holders read from and delete on each other with these methods. SeaweedFS's own `ec.*`
/// commands are refused.
struct UnconvertedRPCService: Sendable {
    private typealias Methods = VolumeServerPb_VolumeServer
    private typealias Empty = VolumeServerPb_VolumeEcBlobDeleteResponse

    /// The methods that only SeaweedFS's `ec.*` commands call.
    private static let refusedMethods =
        ["Generate", "Rebuild", "Copy", "Delete", "Mount", "Unmount", "ToVolume"]
        .map { "VolumeEcShards" + $0 } + ["ScrubEcVolume"]
    static let refusal =
        "weed does not run SeaweedFS's ec.* commands: use `weed volume encode` or "
        + "`weed volume decode`, and `weed drain` to empty a server; "
        + "weed's masters rebuild, balance and scrub what it has encoded"

    let server: VolumeRPCService

    private var host: UnconvertedHost { server.service.unconverted.host }

    func register(in routes: inout RPCRoutes) {
        routes.serverStreaming(Methods.volumeEcShardRead, readShard)
        routes.unary(Methods.volumeEcBlobDelete, delete)
        routes.unary(Methods.readSealedIndex, readIndex)
        // `cluster.status -files` asks every holder, and adds the empty answer to the replicas' files.
        let info = "/volume_server_pb.VolumeServer/VolumeEcShardsInfo"
        routes.unary(UnaryMethod<VolumeServerPb_VolumeStatusRequest, Empty>(info)) { request, _ in
            if !host.hasShards(of: request.volumeID) { return Empty() }
            throw RPCError(code: .unimplemented, message: "VolumeEcShardsInfo: \(Self.refusal)")
        }
        func refuse(_ names: [String], _ reason: String) {
            for name in names {
                routes.unary(UnaryMethod<Empty, Empty>("/volume_server_pb.VolumeServer/\(name)")) {
                    _, _ in throw RPCError(code: .unimplemented, message: "\(name): \(reason)")
                }
            }
        }
        refuse(UnconvertedRPCService.refusedMethods, UnconvertedRPCService.refusal)
        refuse(
            ["VolumeTierMoveDatToRemote", "VolumeTierMoveDatFromRemote", "FetchAndWriteNeedle"],
            "weed has a tier of its own: use `weed volume tier`, and `weed volume mark "
                + "-writable` undoes the shell's read-only mark")
    }

    /// Returns whether an id is only that of a ``StandIn``, and names no volume on this server.
    private func isStandIn(_ id: VolumeID) -> Bool {
        StandIn.owns(id) && !host.hasShards(of: id) && server.service.store.presence(of: id) == nil
    }

    /// Answers a query from this server's shards, on the threads of the disk that has them.
    private func answer(_ id: VolumeID, _ query: UnconvertedRequest.Query) async throws
        -> UnconvertedReply
    {
        let request = UnconvertedRequest(VolumeName(collection: "", id: id), query)
        let directories = server.service.directories
        let pool = host.directory(for: request).map { directories.all[$0].disk }
        return try await run(on: pool ?? directories.shared) { try host.answer(request) }
    }

    /// Runs blocking work on the shards, by default on the threads that may wait for other holders.
    func run<R: Sendable>(
        on pool: WorkerPool? = nil, _ work: @escaping @Sendable () throws -> R
    ) async throws -> R {
        do {
            return try await (pool ?? server.service.unconverted.pool).run(work)
        } catch let error as StepError where error.kind == .failed || error.kind == .notFound {
            throw RPCError(code: .unknown, message: "\(error)")
        } catch {
            throw RPCError(code: .unavailable, message: "\(error)")
        }
    }

    /// Streams a range of a shard in pieces, and ends early at the end of the shard.
    private func readShard(
        request: VolumeServerPb_VolumeEcShardReadRequest,
        response: RPCWriter<VolumeServerPb_VolumeEcShardReadResponse>, context: ServerContext
    ) async throws {
        let id = request.volumeID
        guard var offset = UInt64(exactly: request.offset), request.size >= 0 else {
            throw RPCError(
                code: .invalidArgument, message: "volume \(id): the offset or size is negative")
        }
        var rest = Int(request.size)
        var key = request.fileKey
        repeat {
            let length = min(rest, UnconvertedRequest.lengthLimit)
            let reply = try await answer(
                id, .shard(Int(request.shardID), offset: offset, length: length, key: key))
            let time = Int64(clamping: reply.encodedAt)
            guard request.encodeTsNs == 0 || request.encodeTsNs == time else {
                throw RPCError(
                    code: .unknown,
                    message: "volume \(id): the shards here are from a different encode run")
            }
            try await response.write(
                .with {
                    $0.data = reply.bytes
                    $0.isDeleted = reply.isDeleted
                    $0.encodeTsNs = time
                })
            guard reply.bytes.count == length else { return }
            offset += UInt64(length)
            rest = rest - length
            // Only the first piece checks whether the file was deleted.
            key = 0
        } while rest > 0
    }

    private func delete(
        request: VolumeServerPb_VolumeEcBlobDeleteRequest, context: ServerContext
    ) async throws -> Empty {
        // As in SeaweedFS, a server without the volume has nothing to delete.
        if host.hasShards(of: request.volumeID) {
            let version = UInt8(clamping: request.version)
            _ = try await answer(request.volumeID, .delete(request.fileKey, version: version))
        }
        return Empty()
    }

    /// Returns one page of the volume's index.
    private func readIndex(
        request: VolumeServerPb_ReadSealedIndexRequest, context: ServerContext
    ) async throws -> VolumeServerPb_ReadSealedIndexResponse {
        let page = try await answer(
            request.volumeID, .index(frozenAs: request.encodingID, firstRow: request.firstRow))
        return .with {
            $0.rows = page.bytes
            $0.rowBytes = UInt32(page.rowBytes)
            $0.rowCount = page.rowCount
            $0.shardSize = page.shardSize
            $0.volumeInfo = page.settings
        }
    }

    /// Sends the index that `volume.fsck` compares with the filer.
    private func sendIndex(
        _ request: VolumeServerPb_CopyFileRequest,
        to response: RPCWriter<VolumeServerPb_CopyFileResponse>
    ) async throws {
        let id = request.volumeID
        guard let volume = host.volume(id) else {
            if isStandIn(id) { return }
            throw ToolGuard.unverifiable(id)
        }
        if let width = volume.offsetWidth {
            _ = try await server.toolGuard.shellWidth(known: width)
        }
        var piece = VolumeServerPb_CopyFileResponse()
        piece.modifiedTsNs = Int64(clamping: WallClock.nanoseconds)
        var rest = Int(clamping: request.stopOffset)
        for number in UInt64(0)... {
            piece.fileContent = Array(try await run { try volume.indexPage(number) }.prefix(rest))
            try await response.write(piece)
            guard !piece.fileContent.isEmpty else { return }
            rest -= piece.fileContent.count
        }
    }

    /// Serves `CopyFile` for an erasure-coded volume.
    ///
    /// Only its index (`.ecx`) and its journal of deletes (`.ecj`) can be copied, and not its
    /// shards.
    func copyFile(
        _ request: VolumeServerPb_CopyFileRequest,
        to response: RPCWriter<VolumeServerPb_CopyFileResponse>
    ) async throws {
        let id = request.volumeID
        let width = UInt64(UnconvertedJournal.keyBytes)
        if request.ext == ".ecx" { return try await sendIndex(request, to: response) }
        guard !isStandIn(id) else {
            throw RPCError(code: .failedPrecondition, message: Self.refusal)
        }
        guard host.hasShards(of: id) else {
            if request.ignoreSourceFileNotFound { return }
            throw RPCError(code: .notFound, message: "CopyFile not found ec volume id \(id)")
        }
        guard request.ext == ".ecj" else {
            throw RPCError(code: .failedPrecondition, message: "volume \(id): \(Self.refusal)")
        }
        var piece = VolumeServerPb_CopyFileResponse()
        piece.modifiedTsNs = Int64(clamping: WallClock.nanoseconds)
        piece.startOffset = request.startOffset / width * width
        var offset = piece.startOffset
        while offset < request.stopOffset {
            let page = try await answer(id, .journal(firstKey: Int(offset / width))).bytes
            piece.fileContent = Array(page.prefix(Int(clamping: request.stopOffset - offset)))
            try await response.write(piece)
            guard page.count == UnconvertedJournal.pageKeys * UnconvertedJournal.keyBytes else {
                return
            }
            offset += UInt64(page.count)
        }
    }
}
