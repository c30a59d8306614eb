import Locks
import Model
import ReplicaControl

/// Lets a replica that is catching up copy what its source has appended since the last round.
///
/// A names volume has hashed keys, so a few thousand changes touch every section, and each round
/// would read both indexes whole. The comparison under the fence still decides, but finds them equal.
final class ChangeFollower: Sendable {
    typealias Positions = [OpenID: DataPosition]

    /// Where the data file of each source ended when the last successful round began.
    private let positions = Mutex(Positions())

    /// Begins a round, and returns whether it has copied all changes since the last one.
    ///
    /// The round's `ends` go to ``finish(_:)`` if it succeeds.
    func begin(
        from sources: [ReplicaPeer], _ access: ReplicaAccess, _ copier: inout DifferenceCopier
    )
        async throws(StepError) -> (hasFollowed: Bool, ends: Positions)
    {
        let source = sources[0]
        var position = positions.withLock { exchange(&$0, with: [:]) }[source.openID]
        var ends = Positions()
        // Any of the sources may be the first in the next round, but none follows the fence.
        for peer in source.fence == nil ? sources : [source] {
            ends[peer.openID] = try? await access.read(.differences([]), from: peer).end
        }
        while let from = position, let end = ends[source.openID], end.file == from.file {
            guard from.offset < end.offset else { return (true, ends) }
            let reply = try await access.read(.changes(after: from), from: source)
            guard !reply.isIncomplete else { break }
            let own = try await access.run {
                try ReplicaSource(volume: $0).states(of: reply.keys.map(\.key))
            }
            let byKey = Dictionary(own.map { ($0.key, $0) }) { first, _ in first }
            let rows = reply.keys.map {
                ReplicaDiff.Row(key: $0.key, own: byKey[$0.key], others: [$0])
            }
            try await copier.copy(rows, takesLatest: false)
            position = reply.end
        }
        return (false, ends)
    }

    func finish(_ ends: Positions) { positions.withLock { $0 = ends } }
}
