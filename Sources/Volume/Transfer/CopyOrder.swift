internal import ClusterClient
import Needles
import Synchronization
import WireMessages

/// How a volume is to be copied to this server, and how far it is.
final class CopyOrder: Sendable {
    /// Bytes that a copy may lack which is brought up to date later.
    static let laterBytes: UInt64 = 8 << 20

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

    /// Sets up the transfer to the server at `url`.
    func configure(_ transfer: inout VolumeTransfer, to url: String) {
        transfer.bytesPerSecond = Int(clamping: bytesPerSecond)
        // A joining copy stops no earlier than it must: in compatibility mode nothing reconciles it.
        transfer.allowedLag = isMoving ? CopyOrder.laterBytes : 0
        transfer.mayLag = mayLag
        // who moves it sees to what changes meanwhile
        transfer.receiver = isMoving ? "" : url
        transfer.onProgress = { self.copied.add($0, ordering: .relaxed) }
    }
}
