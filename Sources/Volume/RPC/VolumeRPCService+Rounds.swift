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
    /// A leader wants the copy, and brings it up to date afterwards; see `VolumeCopyRequest`.
    let mayLag: Bool
    /// That leader has no catalog, and does so by tailing.
    let isMoving: Bool
    /// A tool wants the copy, and a leader with a catalog has to make it a member.
    let asksToJoin: Bool
    /// How the copy opens; sealed, it is inactive until the leader has reconciled it.
    let hold: VolumeHold
    /// Bytes that have come.
    let copied = Atomic(0)

    init(_ request: VolumeServerPb_VolumeCopyRequest, asksToJoin: Bool) {
        bytesPerSecond = request.ioBytePerSecond
        isMoving = request.isMoving
        mayLag = request.isMoving || request.isJoining
        self.asksToJoin = asksToJoin
        hold = request.isJoining || asksToJoin ? .sealed : request.isMoving ? .waiting : .none
    }
}

extension VolumeRPCService {
    /// How often what a source appended meanwhile is fetched.
    static let copyRounds = 8
    /// Bytes that a copy may lack which is brought up to date later.
    static let laterBytes: UInt64 = 8 << 20

    /// Copies the data file of a volume and its index, so that the index names nothing beyond the data.
    ///
    /// A failure is what went wrong here.
    func fetchDataAndIndex(
        _ first: FileStatus, from source: PeerAddress, _ client: RPCClient,
        to incoming: IncomingVolume, _ order: CopyOrder
    ) async throws -> Result<CopiedData, RPCError> {
        let copy = DataCopy(
            rpc: self, source: source, client: client, incoming: incoming, order: order)
        do {
            var (length, status) = try await copy.rounds(first, from: 0)
            var origin = CopyOrigin()
            origin.version = first.version
            // SeaweedFS sends its log of rows up to the length that fits the data; we send nothing here
            var request = VolumeServerPb_CopyFileRequest(".idx", of: first)
            request.stopOffset = status.idxFileSize
            request.ignoreSourceFileNotFound = true
            let before = order.copied.load(ordering: .relaxed)
            try await copy.take(request, incoming.writeIndex)
            if order.copied.load(ordering: .relaxed) == before, status.idxFileSize > 0 {
                origin.indexedLength = length
                try await copy.take(.init(".idx", of: first), incoming.writeIndex)
                // its rows may name what was appended while they were read
                status = try await copy.status(after: status, copied: length)
                if status.datFileSize > length {
                    (length, status) = try await copy.rounds(status, from: length)
                }
            }
            if status.hasGapBytes {
                origin.gaps = .init(bytes: status.gapBytes, isReadOnly: status.isReadOnlyForGaps)
            }
            return .success(CopiedData(length: length, origin: origin))
        } catch let failure as DataCopy.Failure {
            return .failure(failure.status)
        }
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

/// The data file and index that came from a source.
struct CopiedData: Sendable {
    /// How much of the source's data file came.
    let length: UInt64
    let origin: CopyOrigin
}

/// The calls by which one volume's data comes from its source.
private struct DataCopy {
    /// What went wrong here, and is not the source's fault.
    struct Failure: Error {
        let status: RPCError
    }

    typealias FileStatus = VolumeRPCService.FileStatus
    typealias Pb = VolumeServerPb_VolumeServer

    let rpc: VolumeRPCService
    let source: PeerAddress
    let client: RPCClient
    let incoming: IncomingVolume
    let order: CopyOrder

    /// Copies the data file from `start` on, then what was appended meanwhile, until nothing was; of a volume that
    /// moves, until little was.
    /// - Returns: how much of it is here, and the source's last status.
    func rounds(
        _ first: FileStatus, from start: UInt64
    ) async throws -> (length: UInt64, status: FileStatus) {
        var (copied, now) = (start, first)
        for round in 1...VolumeRPCService.copyRounds {
            let (end, incoming) = (now.datFileSize, incoming)
            do {
                try await rpc.run(on: rpc.service.diskPool) { _ in try incoming.grow(to: end) }
            } catch let error as RPCError {
                throw Failure(status: error)
            }
            var request = VolumeServerPb_CopyFileRequest(".dat", of: first)
            request.startOffset = copied
            request.stopOffset = end
            // who moves it sees to what changes meanwhile
            request.holder = order.isMoving ? "" : rpc.service.url
            try await take(request, incoming.write)
            copied = end
            now = try await status(after: first, copied: copied)
            let left = now.datFileSize - copied
            // A joining copy stops no earlier than it must: in compatibility mode nothing reconciles it.
            let isEnough =
                order.isMoving && left <= VolumeRPCService.laterBytes
                || order.mayLag && round == VolumeRPCService.copyRounds
            if left == 0 || isEnough { return (copied, now) }
        }
        throw refusal(
            "volume \(first.volumeID) changes faster than it is copied: \(now.datFileSize - copied) "
                + "bytes remain after \(VolumeRPCService.copyRounds) rounds; mark it read only on "
                + "the source and copy it again")
    }

    /// The source's status now; fails unless the bytes copied so far are still those of its data file.
    func status(after earlier: FileStatus, copied: UInt64) async throws -> FileStatus {
        let id = earlier.volumeID
        let now = try await rpc.fileStatus(of: id, at: source.long).status
        guard now.compactionRevision == earlier.compactionRevision, now.datFileSize >= copied else {
            throw refusal("volume \(id) was compacted while it was copied: copy it again")
        }
        return now
    }

    /// Writes the pieces that answer a request.
    func take(
        _ request: VolumeServerPb_CopyFileRequest,
        _ write: @escaping @Sendable ([UInt8], UInt64) throws -> Void
    ) async throws {
        let problem = try await client.serverStreaming(Pb.copyFile, request) {
            try await rpc.take($0, order, write)
        }
        if let problem { throw Failure(status: problem) }
    }

    private func refusal(_ message: String) -> Failure {
        Failure(status: RPCError(code: .failedPrecondition, message: message))
    }
}
