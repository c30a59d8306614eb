import Model
import ReplicaControl

/// What is known about a volume that both sites have, and so what is left to do for it.
///
/// A cursor only saves work. It counts while the standby's digests are those that the copies
/// predict, and any surprise leads to a comparison.
struct VolumeProgress: Sendable {
    enum Need {
        case nothing
        case changes(SourceCursor)
        case comparison
    }

    private var cursor: SourceCursor?
    /// The source's digest at the cursor, if it is known.
    private var sourceDigest: ReplicaDigest?
    /// The digests that the standby's members should have; expired files can make them differ.
    private var targetDigests: [ReplicaDigest] = []
    private var targetDamage: UInt32 = 0
    private(set) var remainder = Remainder()

    init() {}

    init(after pass: VolumePass, on targets: [SiteReplica]) {
        cursor = pass.cursor
        remainder = pass.remainder
        targetDamage = targets[0].entry.damagedFiles
        targetDigests = targets.map { $0.digest.adding(pass.delta) }
    }

    /// Returns the source to read from, which is the last one unless another may lack its damage.
    func source(among all: [SiteReplica]) -> SiteReplica {
        all.first { $0.entry.openID == cursor?.openID && remainder.damaged == 0 } ?? all[0]
    }

    func predicts(_ targets: [SiteReplica]) -> Bool {
        targets.allSatisfy { targetDigests.contains($0.digest) }
            && targets[0].entry.damagedFiles <= targetDamage
    }

    /// Takes note of a round's entries, which must have been read after the last pass.
    mutating func need(_ source: SiteReplica, _ targets: [SiteReplica]) -> Need {
        let end = SourceCursor(endOf: source)
        if targets.allSatisfy({ $0.digest == source.digest }), targets[0].entry.damagedFiles == 0 {
            targetDigests = [source.digest]
            remainder = Remainder()
        } else {
            guard let cursor, predicts(targets) else { return .comparison }
            targetDamage = targets[0].entry.damagedFiles
            if source.digest != sourceDigest {
                guard cursor.isValid(for: source) else { return .comparison }
                guard cursor == end else { return .changes(cursor) }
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
