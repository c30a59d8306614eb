package import Model

/// The flags of `weed restore` that decide what it may change.
package struct RestoreOptions: Sendable {
    /// Whether to put back every absent file, even a deleted one.
    package var addsMissing = false
    /// Whether to put back the absent files for which no replica records a delete.
    package var addsLost = false
    /// Whether to replace the files that cannot be read.
    package var replacesDamaged = false
    /// Whether to replace files that differ from the backup.
    package var overwrites = false
    /// Whether to give up a volume that has no connected replica, and restore it from the backup.
    package var replacesLost = false
    /// Whether to begin even if the volumes cannot all fit.
    package var isPartial = false
    /// Whether the run only compares, and reports what it would write.
    package var isDryRun = false
    /// Overrides for the settings of volumes that the restore creates.
    package var replication: ReplicaPlacement?
    package var ttl: TimeToLive?
    package var diskType: String?

    package init() {}

    /// Returns whether the backup's version is written for a file that differs in this way.
    func writes(over outcome: FileRestorer.Outcome) -> Bool {
        switch outcome {
        case .missing: addsMissing
        case .unreadable: replacesDamaged || overwrites
        case .changed, .older: overwrites
        default: false
        }
    }

    /// The differences in an existing volume that do not make the restore fail.
    ///
    /// A repair of damaged or lost files succeeds although clients have changed others, and so does
    /// a repeated `-replaceLost`. Any other run must end with a volume that equals the backup.
    var acceptedOutcomes: [FileRestorer.Outcome] {
        if addsMissing || overwrites { return [] }
        if addsLost || replacesLost { return [.changed, .deleted] }
        return replacesDamaged ? [.changed, .deleted, .missing, .older] : []
    }

    /// The options for the files of a bucket's volume, whose other differences are repaired as objects.
    var forBucketFiles: RestoreOptions {
        var options = RestoreOptions()
        options.replacesDamaged = replacesDamaged || overwrites
        options.isDryRun = isDryRun
        return options
    }

    /// The flags that repeat the overrides in a suggested command.
    var overrideFlags: [String] {
        [
            replication.map { "-replication=\($0)" },
            ttl.map { "-ttl=\($0.isNone ? "0" : "\($0)")" },
            diskType.map { "-disk=\($0.shellWord)" },
        ].compactMap(\.self)
    }
}
