import Model
import Needles
import Platform
import RPC
import Synchronization
import WireMessages

/// How a volume is to be copied, and how far it is.
final class CopyOrder: Sendable {
    /// Bytes that may travel in a second; 0 is no limit.
    let bytesPerSecond: Int64
    /// It takes the place of the source; see `VolumeCopyRequest`.
    let isMoving: Bool
    /// Bytes that have come.
    let copied = Atomic(0)

    init(_ request: VolumeServerPb_VolumeCopyRequest) {
        bytesPerSecond = request.ioBytePerSecond
        isMoving = request.isMoving
    }
}

extension VolumeRPCService {
    /// How often what a source appended meanwhile is fetched.
    static let copyRounds = 8
    /// Bytes that a copy may lack which is brought up to date later.
    static let laterBytes: UInt64 = 8 << 20

    /// Copies the data file of a volume, then what was appended meanwhile, until nothing was; of a volume that
    /// moves, until little was.
    ///
    /// Gives the length of the original's index that fits it, or what went wrong here.
    func fetchData(
        _ status: VolumeServerPb_ReadVolumeFileStatusResponse, from source: PeerAddress,
        _ client: RPCClient, to incoming: IncomingVolume, _ order: CopyOrder
    ) async throws -> Result<UInt64, RPCError> {
        let id = status.volumeID
        let revision = status.compactionRevision
        var copied: UInt64 = 0
        var end = status.datFileSize
        for round in 1...VolumeRPCService.copyRounds {
            let wanted = VolumeServerPb_CopyFileRequest.with {
                $0.volumeID = id
                $0.collection = status.collection
                $0.compactionRevision = revision
                $0.ext = ".dat"
                $0.startOffset = copied
                $0.stopOffset = end
                // who moves it sees to what changes meanwhile
                $0.holder = order.isMoving ? "" : service.url
            }
            let problem = try await client.serverStreaming(Pb.copyFile, wanted) {
                try await take($0, order, incoming.write)
            }
            if let problem { return .failure(problem) }
            copied = end
            let now = try await fileStatus(of: id, at: source.long).status
            guard now.compactionRevision == revision, now.datFileSize >= copied else {
                return .failure(
                    RPCError(
                        code: .failedPrecondition,
                        message: "volume \(id) was compacted while it was copied: copy it again"))
            }
            end = now.datFileSize
            let isEnough =
                order.isMoving
                && (end - copied <= VolumeRPCService.laterBytes
                    || round == VolumeRPCService.copyRounds)
            guard end > copied, !isEnough else { return .success(now.idxFileSize) }
            let length = end
            do {
                try await run(on: service.diskPool) { _ in try incoming.grow(to: length) }
            } catch let error as RPCError {
                return .failure(error)
            }
        }
        return .failure(
            RPCError(
                code: .failedPrecondition,
                message: "volume \(id) changes all the time: \(end - copied) bytes are new after "
                    + "\(VolumeRPCService.copyRounds) rounds of copying; mark it read only on the "
                    + "source and copy it again"))
    }

    /// What slows the copying of a file from an offset on.
    ///
    /// Nothing for what was appended meanwhile: a copy that is slower than clients never catches up.
    func budget(from offset: UInt64) -> MaintenanceBudget? {
        offset == 0 ? service.store.maintenance : nil
    }

    /// Writes the pieces of a file as they come; what went wrong here, or `nil`.
    func take(
        _ pieces: RPCAsyncSequence<VolumeServerPb_CopyFileResponse>,
        _ order: CopyOrder, _ write: @escaping @Sendable ([UInt8], UInt64) throws -> Void
    ) async throws -> RPCError? {
        var written: UInt64 = 0
        var pacer: Pacer?
        for try await piece in pieces where !piece.fileContent.isEmpty {
            let bytes = piece.fileContent
            // a source that does not know where to begin sends all of it again
            let start = written + min(piece.startOffset, .max - written)
            if written == 0 {
                pacer = Pacer(
                    budget(from: start), bytesPerSecond: Int(clamping: order.bytesPerSecond))
            }
            do {
                try await run(on: service.diskPool) { _ in try write(bytes, start) }
            } catch let error as RPCError {
                return error
            }
            written += UInt64(bytes.count)
            order.copied.add(bytes.count, ordering: .relaxed)
            let pause = pacer?.pause(after: bytes.count) ?? .zero
            if pause > .zero { try await Task.sleep(for: pause) }
        }
        return nil
    }
}
