internal import ClusterClient
import Needles
import Synchronization
import WireMessages

/// The options and progress of one `VolumeCopy` call to this server.
final class VolumeCopyOptions: Sendable {
    /// The number of bytes by which the copy of a move may lag; tailing fetches them later.
    static let moveLagBytes: UInt64 = 8 << 20

    /// The rate limit; 0 for none.
    let bytesPerSecond: Int64
    /// Whether the leader requested the copy and will bring it up to date; see `VolumeCopyRequest`.
    let mayLag: Bool
    /// Whether a leader without a catalog is moving the volume, and will catch up by tailing.
    let isMoving: Bool
    /// Whether a tool requested the copy, so that the leader must be asked to make it a member.
    let asksToJoin: Bool
    /// The initial hold of the copy; a sealed copy is inactive until the leader has reconciled it.
    let hold: VolumeHold
    /// The number of bytes received.
    let copied = Atomic(0)

    init(_ request: VolumeServerPb_VolumeCopyRequest, asksToJoin: Bool) {
        bytesPerSecond = request.ioBytePerSecond
        isMoving = request.isMoving
        mayLag = request.isMoving || request.isJoining
        self.asksToJoin = asksToJoin
        hold = request.isJoining || asksToJoin ? .sealed : request.isMoving ? .waiting : .none
    }

    /// Sets up the transfer to the server at `url`.
    func configure(_ transfer: inout VolumeTransfer, to url: String) {
        transfer.bytesPerSecond = Int(clamping: bytesPerSecond)
        // A joining copy catches up as far as possible, because compatibility mode does not
        // reconcile it.
        transfer.allowedLag = isMoving ? VolumeCopyOptions.moveLagBytes : 0
        transfer.mayLag = mayLag
        // A move needs no hints from the source, because tailing picks up concurrent changes.
        transfer.receiver = isMoving ? "" : url
        transfer.onProgress = { self.copied.add($0, ordering: .relaxed) }
    }
}
