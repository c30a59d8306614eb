import Model
import ReplicaControl

/// What the mirror knows about a volume that both sites have, from which it decides what to do
/// next.
///
/// The cursor only saves work. It is used while the standby's digests are those that the copies
/// predict; anything unexpected leads to a full comparison.
struct VolumeProgress: Sendable {
    /// What a volume needs in this round.
    enum Need {
        case nothing
        /// The changes after the cursor have to be copied.
        case changes(SourceCursor)
        /// The replicas have to be compared in full.
        case comparison
    }

    private var cursor: SourceCursor?
    /// The source's digest at the cursor, if it is known.
    private var sourceDigest: ReplicaDigest?
    /// The digests that the standby's members should have; expired files can make them differ.
    private var targetDigests: [ReplicaDigest] = []
    /// The number of damaged files that the standby is known to have.
    private var targetDamage: UInt32 = 0
    private(set) var remainder = Remainder()
    private(set) var waiting = WaitingNames()

    init() {}

    init(after pass: VolumePass, on targets: [SiteReplica], startedAt: Duration) {
        waiting = pass.waiting
        waiting.passedAt = pass.remainder.disputed == 0 ? startedAt : nil
        cursor = pass.cursor
        remainder = pass.remainder
        targetDamage = targets[0].entry.damagedFiles
        targetDigests = targets.map { $0.digest.adding(pass.delta) }
    }

    /// Returns the replica to read from.
    ///
    /// That is the cursor's replica, unless it has damaged files which another one may have intact.
    func source(among all: [SiteReplica]) -> SiteReplica {
        all.first { $0.entry.openID == cursor?.openID && remainder.damaged == 0 } ?? all[0]
    }

    /// Returns whether the standby's members have the expected digests, and no new damage.
    func predicts(_ targets: [SiteReplica]) -> Bool {
        targets.allSatisfy { targetDigests.contains($0.digest) }
            && targets[0].entry.damagedFiles <= targetDamage
    }

    /// Returns what the volume needs, and advances the cursor if that is nothing.
    ///
    /// The replicas' entries must have been read after the last pass.
    mutating func need(_ source: SiteReplica, _ targets: [SiteReplica]) -> Need {
        let end = SourceCursor(endOf: source)
        if targets.allSatisfy({ $0.digest == source.digest }), targets[0].entry.damagedFiles == 0 {
            targetDigests = [source.digest]
            remainder = Remainder()
            waiting = WaitingNames()
        } else {
            guard let cursor, predicts(targets) else { return .comparison }
            targetDamage = targets[0].entry.damagedFiles
            guard waiting.isEmpty else {
                return cursor.isValid(for: source) && !waiting.needsComparison
                    ? .changes(cursor) : .comparison
            }
            if source.digest != sourceDigest {
                guard cursor.isValid(for: source) else { return .comparison }
                guard cursor == end else { return .changes(cursor) }
                // The pass has reached the end of the source. The digests may then differ only by a
                // known remainder, and the source's digest must not have changed without a new
                // record.
                guard sourceDigest == nil, !remainder.isEmpty || targets[0].digest == source.digest
                else { return .comparison }
            }
        }
        cursor = end
        sourceDigest = source.digest
        targetDamage = targets[0].entry.damagedFiles
        return .nothing
    }
}
