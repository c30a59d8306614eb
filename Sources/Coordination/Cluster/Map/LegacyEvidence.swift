import Model

/// Heuristics that compare replicas by size and modification time, without reading their content.
///
/// The result only decides which replicas are members. It never justifies a deletion.
enum LegacyEvidence {
    /// The tolerated clock skew between two servers, in seconds.
    private static let clockSlack: Int64 = 10

    /// Returns the members that appear to be stale.
    ///
    /// A member counts as stale only if the members that are ahead of it are enough to satisfy the
    /// replication setting by themselves.
    static func stale(in set: ReplicaSet) -> [ObservedReplica] {
        set.members.filter { member in
            set.members.count { isAhead($0.info, of: member.info) } >= set.wanted
        }
    }

    /// Returns whether two replicas appear to have received the same changes.
    static func areAlike(_ one: VolumeInfo, _ other: VolumeInfo) -> Bool {
        (one.compactRevision, one.size, one.comparableFiles, one.modifiedAtSecond)
            == (other.compactRevision, other.size, other.comparableFiles, other.modifiedAtSecond)
    }

    /// Returns whether `one` appears to have newer changes than `other`.
    ///
    /// If both have the same compaction revision, `one` must be larger, because every change grows
    /// the data file. Otherwise sizes are not comparable: `one` must have the higher revision, and
    /// either a later write or fewer files.
    private static func isAhead(_ one: VolumeInfo, of other: VolumeInfo) -> Bool {
        let (gap, overflow) = one.modifiedAtSecond.subtractingReportingOverflow(
            other.modifiedAtSecond)
        guard !overflow else { return false }
        let isLater = gap > clockSlack
        if one.compactRevision != other.compactRevision {
            return one.compactRevision > other.compactRevision
                && (isLater || one.comparableFiles < other.comparableFiles)
        }
        return one.size > other.size && (isLater || one.comparableFiles != other.comparableFiles)
            && gap >= -clockSlack
    }
}
