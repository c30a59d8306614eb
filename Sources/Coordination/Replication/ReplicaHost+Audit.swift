import Model
import Needles
import ReplicaControl
import Locks

/// The audit: a read-only comparison of members that are active or fenced.
///
/// A change in flight also looks like a difference. So a difference counts only if no member
/// reports an in-flight or partially applied change of the key, and a second read finds the same
/// difference.
extension ReplicaHost {
    /// The maximum number of differences that get a second read, per page of compared keys.
    private static let auditedKeys = 64
    /// Files that expire within this many seconds are skipped, to allow for clock skew between
    /// members.
    private static let expirySlack: UInt64 = 3600

    /// Counts intact local files that a peer lacks or has in another version.
    ///
    /// Keys are compared page by page. The audit stops after the first page with a confirmed
    /// difference, so the count is a lower bound.
    func audit(
        _ replica: Replica, against peers: [ReplicaPeer], in epoch: Epoch
    ) async throws(StepError) -> UInt64 {
        guard !peers.isEmpty else { return 0 }
        let access = ReplicaAccess(volume: replica.volume, environment: environment)
        var diff = ReplicaDiff(access, peers: peers)
        while let rows = try await diff.next() {
            guard !diff.hasIncompletePeer, !replica.volume.isIncomplete else { return 0 }
            let suspects = rows.filter(\.differsWithoutDamage)
            guard !suspects.isEmpty else { continue }
            let keys = suspects.map(\.key)
            var busy = Set(try changing(keys, of: replica, in: epoch))
            for peer in peers {
                busy.formUnion(
                    try await access.read(.changing(keys, in: epoch), from: peer).differences)
            }
            let unexplained = try await access.run { [busy] volume in
                var rows: [ReplicaDiff.Row] = []
                for (position, row) in suspects.enumerated()
                where !busy.contains(UInt32(position)) && rows.count < Self.auditedKeys {
                    guard let appendTime = row.own?.appendTime,
                        try volume.outlives(
                            row.key, appendTime: appendTime, seconds: Self.expirySlack)
                    else { continue }
                    rows.append(row)
                }
                return rows
            }
            var count: UInt64 = 0
            for row in unexplained where try await isUnchanged(row, access, peers) { count += 1 }
            if count > 0 { return count }
        }
        return 0
    }

    /// Returns the indices of the `keys` that are expected to differ between members at the moment.
    ///
    /// A key qualifies if this server is coordinating a change of it, or if a failed change reached
    /// only some members. Throws unless the replica is in `epoch`, and is either active or a fenced
    /// witness.
    func changing(
        _ keys: [NeedleKey], of replica: Replica, in epoch: Epoch
    ) throws(StepError) -> [UInt32] {
        let id = replica.volume.id
        guard keys.count <= PeerRead.keyLimit else {
            throw StepError(
                .refused, "volume \(id): expected at most \(PeerRead.keyLimit) keys in a read")
        }
        // A failed change enters `partialKeys` before it leaves its queue. Reading the queues first
        // therefore cannot miss the key in both places.
        let isQueued = keys.map { coordinated.contains(KeyRef(volume: id, key: $0)) }
        let (status, partialKeys) = replica.state.withLock { ($0.status, $0.partialKeys) }
        let isWitness = status.phase == .active || (status.phase == .fenced && status.isWitness)
        guard isWitness, status.epoch == epoch, !status.hasUnreplicatedChanges
        else { throw StepError(.stale, "volume \(id) is no witness in epoch \(epoch)") }
        return keys.indices.filter { isQueued[$0] || partialKeys?.contains(keys[$0]) ?? true }
            .map { UInt32($0) }
    }

    private func isUnchanged(
        _ row: ReplicaDiff.Row, _ access: ReplicaAccess, _ peers: [ReplicaPeer]
    ) async throws(StepError) -> Bool {
        let range = row.key...row.key
        for (peer, before) in zip(peers, row.others) {
            guard try await access.read(.keys(range), from: peer).keys.first == before else {
                return false
            }
        }
        return try await access.run { try ReplicaSource(volume: $0).keys(in: range).first }
            == row.own
    }
}

extension ReplicaDiff.Row {
    /// Whether a peer lacks this replica's file or has different content, and no damage explains
    /// that.
    fileprivate var differsWithoutDamage: Bool {
        func isDamaged(_ key: PeerReadReply.Key?) -> Bool {
            key?.isDamaged == true || key?.content == KeyState.unknownFingerprint
        }
        guard let content = own?.content, !isDamaged(own) else { return false }
        return others.contains { $0?.content != content && !isDamaged($0) }
    }
}
