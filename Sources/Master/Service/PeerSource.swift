import Model
import Wire

/// What a master has other servers do over connections that last.
struct PeerSource: Sendable {
    /// Has a server make a copy of a volume: from the first address, on the second.
    var copyVolume: @Sendable (VolumeID, PeerAddress, PeerAddress) async throws(PeerError) -> Void
    /// Hears from the leader where volumes come and go, as a master at an address of its own; returns when
    /// the stream ends.
    ///
    /// `nil` comes first: from there on it is this leader that tells.
    var watch:
        @Sendable (PeerAddress, String, @escaping @Sendable (LocationChange?) -> Void) async throws
            -> Void
    /// Has a server copy a volume that is to go on there: from the first address, on the second.
    ///
    /// Hears how many bytes have come, now and then; returns what the copy has.
    var beginMove:
        @Sendable (
            VolumeID, PeerAddress, PeerAddress, @escaping @Sendable (UInt64) -> Void
        ) async throws(PeerError) -> MovePlace = {
            id, _, target, _ throws(PeerError) -> MovePlace in
            throw PeerError(.unreachable, "\(target.http) cannot be reached")
        }
    /// Has it fetch what the source took since; returns what it has then.
    var followMove:
        @Sendable (
            VolumeID, PeerAddress, PeerAddress, MovePlace
        ) async throws(PeerError) -> MovePlace = {
            id, _, target, _ throws(PeerError) -> MovePlace in
            throw PeerError(.unreachable, "\(target.http) cannot be reached")
        }
    /// Hears from another master where volumes are, or were when it last heard.
    ///
    /// It may be one of the original, which does not take the caller for a master. Returns when that one has
    /// no more to tell.
    var recall:
        @Sendable (PeerAddress, @escaping @Sendable (LocationChange) -> Void) async throws -> Void =
            { address, _ in throw PeerError(.unreachable, "\(address) cannot be reached") }
    /// Whether a server says that its index of a volume was rebuilt over damage of unknown content.
    var hasGaps: @Sendable (VolumeID, PeerAddress) async -> Bool = { _, _ in false }
    /// Counts the files of a copy that no other copy has.
    var countLoneFiles: @Sendable (DoubtfulCopy) async throws(PeerError) -> Int = {
        copy throws(PeerError) -> Int in
        throw PeerError(.unreachable, "\(copy.server.http) cannot be reached")
    }
}

extension PeerSource {
    /// The replica to copy a volume from: `preferred`, unless it has gaps and another has none.
    ///
    /// Other damage needs no such choice: the receiver finds it, and takes those files from the other replicas.
    func origin(of id: VolumeID, preferred: PeerAddress, others: [PeerAddress]) async -> PeerAddress
    {
        guard !others.isEmpty, await hasGaps(id, preferred) else { return preferred }
        for other in others where await !hasGaps(id, other) { return other }
        return preferred
    }
}

/// The side of a master that other servers call, beside HTTP.
protocol RemoteSide: Sendable {
    /// The port bound.
    var port: Int { get }
    /// The way to others.
    var peers: PeerSource { get }
    /// Takes no more calls, lets those under way finish for at most `grace`.
    func shutdown(grace: Duration) async
    /// Closes the way to others.
    func close() async
}
