import Model

/// The volumes that a restore of one numbered backup (a ``Generation``) should find.
///
/// Each run of `weed backup` creates one generation, but may cover only some of the requested
/// volumes. Earlier runs then contribute the rest, back to the newest run that covered them all.
struct ExpectedVolumes {
    let scope: VolumeScope
    /// The volumes that the generation's own run set out to back up.
    let planned: Set<VolumeID>
    /// The planned volumes, plus any that a contributing run failed on or may not have reached.
    let required: Set<VolumeID>
    /// The contributing runs, newest first.
    private let runs: [Generation]

    init(generation number: Int, scope: VolumeScope, in directory: BackupDirectory) throws {
        var runs: [Generation] = []
        var planned = Set<VolumeID>()
        var missed = Set<VolumeID>()
        for earlier in try directory.generations().reversed() where earlier <= number {
            guard let run = try? directory.generation(earlier) else { continue }
            runs.append(run)
            let ids = Set(run.names.filter(scope.contains).map(\.id))
            if earlier == number { planned = ids }
            missed.formUnion(run.finished == nil ? ids : ids.intersection(run.failed ?? []))
            if run.scope?.covers(scope) ?? true { break }
        }
        self.scope = scope
        self.runs = runs
        self.planned = planned
        required = planned.union(missed)
    }

    /// Describes the volumes or files that the oldest contributing run could not list, if any.
    var gap: String? { runs.last?.gap }

    /// Returns whether a volume is known not to belong to the generation, so it needs no backup.
    ///
    /// The volume's own backups cannot show this, because pruning may have removed the entry that
    /// marks the volume as deleted.
    func excludes(_ name: VolumeName) -> Bool {
        // A volume that was requested by id must be reported even if it did not exist.
        guard !scope.namesVolumes else { return false }
        guard planned.contains(name.id) || scope.contains(name) else { return true }
        guard let run = runs.first(where: { $0.scope?.contains(name) ?? true }) else {
            return false
        }
        return run.isComplete && !run.names.contains { $0.id == name.id }
    }
}
