import Allocation
import Model
import ReplicaControl

/// The epochs that a volume's members had stored under masters whose catalog is lost.
///
/// They are the evidence that a power cut leaves too, so such members can be merged without an
/// operator. An activation overwrites them, which is why the leader notes them before the first one.
struct LostEpochs: Sendable {
    private struct Entry {
        /// A replica that has been reopened may have been swapped for another.
        let openID: OpenID?
        /// The epoch plus the lost catalog's id; `nil` if the replica has none that orders its changes.
        let stored: UInt64?
    }

    /// Every member that this leader has activated in compatibility mode.
    private var entries: [DirectoryID: Entry] = [:]

    var isEmpty: Bool { entries.isEmpty }

    /// Notes the members of a volume in compatibility mode that a reconfiguration is about to direct.
    mutating func observe(_ set: ReplicaSet) {
        for member in set.members {
            let status = member.status
            guard entries[member.directory].map({ $0.openID != status?.openID }) ?? true else {
                continue
            }
            let isLost = status.map { status in
                status.hasUsedEpochs && status.hasPeers && !status.hasUnreplicatedChanges
                    && status.storedEpoch != 0
                    && ReplicaEvidence.storedEpoch(status, authority: set.authority) == nil
            }
            entries[member.directory] = Entry(
                openID: status?.openID, stored: isLost == true ? status?.storedEpoch : nil)
        }
        // A migration from SeaweedFS would otherwise keep entries for every volume.
        if entries.values.allSatisfy({ $0.stored == nil }) { entries = [:] }
    }

    /// Returns the members that a merge must leave out, or `nil` if they need an operator.
    func outdated(among members: [ObservedReplica], wanted: Int) -> Set<DirectoryID>? {
        guard let outdated = older(among: members) else { return nil }
        // With further members, the outdated ones may have taken changes without the others since.
        let hadOthers = members.count > wanted || entries.count > members.count
        return outdated.isEmpty || !hadOthers ? outdated : nil
    }

    /// Returns the members with an older epoch than an intact one, or `nil` if some epoch is unknown.
    func older(among members: [ObservedReplica]) -> Set<DirectoryID>? {
        let stored = members.compactMap { member in
            entries[member.directory].flatMap {
                $0.openID == member.status?.openID ? $0.stored : nil
            }
        }
        guard stored.count == members.count, let first = stored.first else { return nil }
        // Within one catalog its id cancels out, and another catalog's gives a huge difference.
        let epochs = stored.map { Int64(bitPattern: $0 &- first) }
        guard epochs.allSatisfy({ $0.magnitude < epochLimit }) else { return nil }
        let intact = zip(members, epochs).filter { $0.0.status?.isIncomplete == false }
        guard let newest = intact.map(\.1).max() else { return nil }
        return Set(zip(members, epochs).filter { $1 < newest }.map(\.0.directory))
    }
}
