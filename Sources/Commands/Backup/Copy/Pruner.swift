internal import ClusterClient
internal import Model

/// Removes old generations (numbered backups) during one backup run.
///
/// Pruning is skipped while a restore or a verification is reading the backup directory.
struct Pruner {
    private let directory: BackupDirectory
    /// How many generations each volume kept before this run's `-generations` flag was applied.
    private let earlier: Retention
    private var retention: Retention
    /// Whether pruning was skipped because a restore or a verification held the lock.
    private(set) var wasBlocked = false

    init(_ directory: BackupDirectory, newest: Generation?) throws {
        self.directory = directory
        earlier = try Retention(of: directory, newest: newest)
        retention = earlier
    }

    func keeps(_ name: VolumeName) -> Int { retention[name] }

    mutating func keep(_ number: Int, of scope: VolumeScope, with ids: some Sequence<VolumeID>) {
        retention.set(number, for: scope, with: ids)
    }

    func save() throws { try retention.save(in: directory) }

    /// Removes a volume's oldest generations beyond its retention count.
    ///
    /// Generations newer than `number` are neither counted nor removed.
    mutating func prune(_ name: VolumeName, upTo number: Int) throws {
        let (history, keeps) = (directory.history(of: name.id), retention[name])
        let removed = try exclusively { try history.prune(keeping: keeps, upTo: number) } ?? []
        guard removed.count > 1 || !removed.isEmpty && keeps < earlier[name] else { return }
        let change = keeps < earlier[name] ? " instead of \(earlier[name])" : ""
        directory.console.notice(
            "volume \(name.id) keeps \(Quantity.count(keeps, "generation"))\(change): removed "
                + removed.listed(50))
    }

    /// Removes the folders of deleted volumes, and the generations that no volume uses any more.
    mutating func finish(_ generation: Generation, volumes: [VolumeID], scope: VolumeScope) throws {
        _ = try exclusively { [directory] in
            for id in volumes { try directory.history(of: id).removeIfDeleted() }
            // Keep the last complete generation, because the backup's age is reported from it.
            let complete = try directory.lastCompleteGeneration(of: scope)
            try directory.pruneGenerations(except: [generation.number, complete?.number ?? 0])
        }
    }

    private mutating func exclusively<Value>(_ body: () throws -> Value) throws -> Value? {
        let value = try directory.unlessBeingRead(body)
        if value == nil, !wasBlocked {
            directory.console.notice(
                "a restore or a verification is reading \(directory.path): old generations stay "
                    + "until the next run")
            wasBlocked = true
        }
        return value
    }
}
