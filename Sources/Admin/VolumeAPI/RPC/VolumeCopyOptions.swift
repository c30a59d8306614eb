import ClusterClient
import Needles
import Synchronization
import Volume
import VolumeCopy
import WireMessages

/// The options and progress of a `VolumeCopy` call, which makes this server fetch a volume.
final class VolumeCopyOptions: Sendable {
    /// How many bytes the copy of a moving volume may lag behind its source; a later
    /// `VolumeTailReceiver` call fetches the rest.
    static let moveLagBytes: UInt64 = 8 << 20

    /// The rate limit; 0 for none.
    let bytesPerSecond: Int64
    /// Whether the copy may lack the latest writes, because the leader will bring it up to date.
    let mayLag: Bool
    /// Whether the copy is part of a move that catches up through `VolumeTailReceiver`.
    ///
    /// Only a leader that keeps no catalog moves volumes this way.
    let isMoving: Bool
    /// Whether this server must ask the leader to make the copy a member, because an admin tool
    /// requested the copy.
    let asksToJoin: Bool
    /// How writes to the copy are blocked at first; `.sealed` refuses them until the leader has
    /// brought the copy up to date.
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

    /// Applies the options to `transfer`; `url` is this server's address.
    func configure(_ transfer: inout VolumeTransfer, to url: String) {
        transfer.bytesPerSecond = Int(clamping: bytesPerSecond)
        // Only a move fetches the remaining bytes later. Any other copy fetches as much as possible
        // now, because the leader does not reconcile it if the volume is in compatibility mode.
        transfer.allowedLag = isMoving ? VolumeCopyOptions.moveLagBytes : 0
        transfer.mayLag = mayLag
        // Given this address, the source records hints for changes made during the copy. A move
        // needs none, because it fetches those changes afterwards.
        transfer.receiver = isMoving ? "" : url
        transfer.onProgress = { self.copied.add($0, ordering: .relaxed) }
    }
}
