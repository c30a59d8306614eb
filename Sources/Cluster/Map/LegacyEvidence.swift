internal import Model

/// What sizes and clocks suggest about replicas that cannot be compared by digest.
///
/// It only ever keeps a replica out of lookups or lets it in again; nothing is deleted on such evidence.
enum LegacyEvidence {
    /// Seconds that the clocks of two servers may differ by.
    private static let clockSlack: Int64 = 10

    /// The members that a full set of other members is ahead of.
    static func stale(in set: ReplicaSet) -> [ObservedReplica] {
        set.members.filter { member in
            set.members.count { isAhead($0.info, of: member.info) } >= set.wanted
        }
    }

    /// Whether two replicas seem to have the same changes, the last one included.
    static func areAlike(_ one: VolumeInfo, _ other: VolumeInfo) -> Bool {
        (one.compactRevision, one.size, one.files, one.modifiedAtSecond)
            == (other.compactRevision, other.size, other.files, other.modifiedAtSecond)
    }

    /// Every change makes a replica longer until it is compacted, and one that was compacted more often is ahead
    /// if it went on: with later files, or with fewer.
    private static func isAhead(_ one: VolumeInfo, of other: VolumeInfo) -> Bool {
        let (gap, overflow) = one.modifiedAtSecond.subtractingReportingOverflow(
            other.modifiedAtSecond)
        guard !overflow else { return false }
        let isLater = gap > clockSlack
        if one.compactRevision != other.compactRevision {
            return one.compactRevision > other.compactRevision
                && (isLater || one.files < other.files)
        }
        return one.size > other.size && (isLater || one.files != other.files) && gap >= -clockSlack
    }
}
