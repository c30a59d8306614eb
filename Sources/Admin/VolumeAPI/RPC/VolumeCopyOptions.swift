import ClusterClient
import Needles
import Synchronization
import Volume
import VolumeCopy
import WireMessages

/// The options and progress of a `VolumeCopy` call, which makes this server fetch a volume.
final class VolumeCopyOptions: Sendable {
    /// The rate limit; 0 for none.
    let bytesPerSecond: Int64
    /// Whether the copy may lack the latest writes, because the leader will bring it up to date.
    let mayLag: Bool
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
        mayLag = request.isJoining
        self.asksToJoin = asksToJoin
        hold = request.isJoining || asksToJoin ? .sealed : .none
    }

    /// Applies the options to `transfer`; `url` is this server's address.
    func configure(_ transfer: inout VolumeTransfer, to url: String) {
        transfer.bytesPerSecond = Int(clamping: bytesPerSecond)
        transfer.mayLag = mayLag
        // Given this address, the source records hints for changes made during the copy.
        transfer.receiver = url
        transfer.onProgress = { self.copied.add($0, ordering: .relaxed) }
    }
}
