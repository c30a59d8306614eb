import ClusterClient
import Model

/// Removes old generations (numbered backups) during one backup run.
///
/// The last complete generation of a volume stays, unless the volume keeps only one generation, the
/// disk is full, and this run has made a whole new copy of it. Pruning is skipped while a restore or
/// a verification is reading the backup directory.
struct Pruner {
    private let directory: BackupDirectory
    /// How many generations each volume kept before this run's `-generations` flag was applied.
    private let earlier: Retention
    private var retention: Retention
    /// The complete generations with their scopes, newest first.
    private var complete: [(number: Int, scope: VolumeScope)]
    /// The volumes that are next to give up a data file if the disk is full.
    private var spare: [VolumeName] = []
    /// The volumes that keep one generation, and of which this run has committed a whole backup.
    private var renewed: [VolumeName] = []
    /// Whether pruning was skipped because a restore or a verification held the lock.
    private(set) var wasBlocked = false

    init(_ directory: BackupDirectory, newest: Generation?) throws {
        self.directory = directory
        earlier = try Retention(of: directory, newest: newest)
        retention = earlier
        complete = try directory.generations().reversed().compactMap { number in
            guard let run = try? directory.generation(number), run.isComplete else { return nil }
            return run.scope.map { (number, $0) }
        }
    }

    /// Returns how many generations of a volume are kept.
    func keeps(_ name: VolumeName) -> Int { retention[name] }

    mutating func keep(_ number: Int, of scope: VolumeScope, with ids: some Sequence<VolumeID>) {
        retention.set(number, for: scope, with: ids)
    }

    func save() throws { try retention.save(in: directory) }

    private func lastComplete(of name: VolumeName) -> Int? {
        complete.first { $0.scope.contains(name) }?.number
    }

    /// Removes a volume's oldest generations beyond its retention count.
    ///
    /// Generations newer than `number` are neither counted nor removed.
    mutating func prune(_ name: VolumeName, upTo number: Int) throws {
        let history = directory.history(of: name.id)
        let keeps = retention[name]
        let spared = lastComplete(of: name)
        let removed =
            try exclusively { try history.prune(keeping: keeps, upTo: number, sparing: spared) }
            ?? []
        // Removing one generation per run is normal, and is not reported.
        guard removed.count > 1 || (!removed.isEmpty && keeps < earlier[name]) else { return }
        let change = keeps < earlier[name] ? " instead of \(earlier[name])" : ""
        directory.console.notice(
            "volume \(name.id) keeps \(Quantity.count(keeps, "generation"))\(change): removed "
                + removed.listed(50))
    }

    /// Removes the oldest data file that one of the volumes can spare, for a disk that is full.
    ///
    /// - Returns: Whether there was one.
    mutating func makeRoom(among names: [VolumeName]) throws -> Bool {
        if spare.isEmpty {
            let ages = names.compactMap { name -> (name: VolumeName, last: Int)? in
                let copy = try? directory.history(of: name.id).oldestCopy(
                    sparing: lastComplete(of: name))
                return copy?.last.map { (name, $0) }
            }
            // Only the volumes with the oldest copies are queued, because one volume's second copy
            // may be older than another's first.
            let oldest = ages.map(\.last).min()
            spare = ages.filter { $0.last == oldest }.map(\.name)
        }
        guard let name = spare.popLast() else { return try removeReplacedCopy() }
        let spared = lastComplete(of: name)
        let history = directory.history(of: name.id)
        guard let removed = try exclusively({ try history.removeOldestCopy(sparing: spared) })
        else { return false }
        guard !removed.isEmpty else { return try makeRoom(among: names) }
        directory.console.notice(
            "the disk of \(directory.path) is too full for \(Quantity.count(retention[name], "generation")): "
                + "removed generation \(removed.listed(50)) of volume \(name.id) to make room")
        return true
    }

    /// Notes that this run has committed a whole backup of a volume.
    mutating func noteWholeBackup(of name: VolumeName) {
        if retention[name] == 1 { renewed.append(name) }
    }

    /// Returns whether a whole backup of a volume would free space, even if it copied nothing.
    func hasReplacedCopy(_ name: VolumeName) -> Bool {
        retention[name] == 1
            && (try? directory.history(of: name.id).replacedCopy())?.isEmpty == false
    }

    /// The last resort: takes a volume that has a new copy out of the last complete generation.
    private mutating func removeReplacedCopy() throws -> Bool {
        while let name = renewed.last {
            let history = directory.history(of: name.id)
            guard let removed = try exclusively({ try history.removeReplacedCopy() }) else { break }
            guard removed.isEmpty else {
                directory.console.notice(
                    "the disk of \(directory.path) is too full to keep the last complete generation "
                        + "beside the new one: removed generation \(removed.listed(50)) of volume "
                        + "\(name.id), whose new backup is whole")
                return true
            }
            renewed.removeLast()
        }
        return false
    }

    /// Notes that this run's generation is complete, so that the one before it may go.
    mutating func noteComplete(_ number: Int, of scope: VolumeScope) {
        complete.insert((number, scope), at: 0)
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

    /// Runs `body` unless a restore or a verification is reading the directory, in which case it
    /// returns `nil`.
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
