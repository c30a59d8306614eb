import Erasure
import Model
import Platform
import RPC
import ReplicaControl
import Replication
import WireMessages

/// The gRPC methods with which the holders of SeaweedFS's shards read from and delete on each other.
struct SeaweedFSRPCService: Sendable {
    private typealias Methods = VolumeServerPb_VolumeServer
    private typealias Empty = VolumeServerPb_VolumeEcBlobDeleteResponse

    /// The methods that only SeaweedFS's `ec.*` commands call.
    private static let refusedMethods =
        ["Generate", "Rebuild", "Copy", "Delete", "Mount", "Unmount", "ToVolume", "Info"]
        .map { "VolumeEcShards" + $0 } + ["ScrubEcVolume"]
    static let refusal =
        "weed does not run SeaweedFS's ec.* commands: use `weed volume encode` or "
        + "`weed volume decode`; weed's masters rebuild, balance and scrub what it has encoded"

    let server: VolumeRPCService

    private var host: SeaweedFSHost { server.service.seaweedFS.host }

    func register(in routes: inout RPCRoutes) {
        routes.serverStreaming(Methods.volumeEcShardRead, readShard)
        routes.unary(Methods.volumeEcBlobDelete, delete)
        routes.unary(Methods.readSealedIndex, readIndex)
        for name in SeaweedFSRPCService.refusedMethods {
            routes.unary(UnaryMethod<Empty, Empty>("/volume_server_pb.VolumeServer/\(name)")) {
                _, _ in
                throw RPCError(code: .unimplemented, message: "\(name): \(Self.refusal)")
            }
        }
    }

    private func answer(_ id: VolumeID, _ query: SeaweedFSRequest.Query) async throws
        -> SeaweedFSReply
    {
        let request = SeaweedFSRequest(VolumeName(collection: "", id: id), query)
        let directories = server.service.directories
        let pool = host.directory(for: request).map { directories.all[$0].disk }
        do {
            return try await (pool ?? directories.shared).run { try host.answer(request) }
        } catch let error as StepError where error.kind == .failed || error.kind == .notFound {
            throw RPCError(code: .unknown, message: "\(error)")
        } catch {
            throw RPCError(code: .unavailable, message: "\(error)")
        }
    }

    private func readShard(
        request: VolumeServerPb_VolumeEcShardReadRequest,
        response: RPCWriter<VolumeServerPb_VolumeEcShardReadResponse>, context: ServerContext
    ) async throws {
        let id = request.volumeID
        guard var offset = UInt64(exactly: request.offset), request.size >= 0 else {
            throw RPCError(
                code: .invalidArgument, message: "volume \(id): the offset or size is negative")
        }
        var (rest, key) = (Int(request.size), request.fileKey)
        repeat {
            let length = min(rest, SeaweedFSRequest.lengthLimit)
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
                    ($0.data, $0.isDeleted, $0.encodeTsNs) = (reply.bytes, reply.isDeleted, time)
                })
            guard reply.bytes.count == length else { return }
            (offset, rest, key) = (offset + UInt64(length), rest - length, 0)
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

    private func readIndex(
        request: VolumeServerPb_ReadSealedIndexRequest, context: ServerContext
    ) async throws -> VolumeServerPb_ReadSealedIndexResponse {
        let page = try await answer(
            request.volumeID, .index(sealedAs: request.encodingID, firstRow: request.firstRow))
        return .with {
            ($0.rows, $0.rowBytes, $0.rowCount) = (page.bytes, UInt32(page.rowBytes), page.rowCount)
            ($0.shardSize, $0.volumeInfo) = (page.shardSize, page.settings)
        }
    }

    /// Serves `CopyFile` for an erasure-coded volume, of which only the journal can be copied.
    func copyFile(
        _ request: VolumeServerPb_CopyFileRequest,
        to response: RPCWriter<VolumeServerPb_CopyFileResponse>
    ) async throws {
        let (id, width) = (request.volumeID, UInt64(SeaweedFSJournal.keyBytes))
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
            guard page.count == SeaweedFSJournal.pageKeys * SeaweedFSJournal.keyBytes else {
                return
            }
            offset += UInt64(page.count)
        }
    }
}
