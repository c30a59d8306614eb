package import ClusterClient
package import Model
import Needles

/// Reads a backup directory as of one numbered backup (a ``Generation``).
///
/// Each volume comes from its newest backup up to that generation. The reader holds a shared lock
/// on the directory, which prevents pruning.
package struct GenerationReader: Sendable {
    let directory: BackupDirectory
    let number: Int
    /// The newest generation, which records the largest volume id and file key ever issued.
    let newest: Generation
    private let lock: any Sendable

    /// Returns `wanted`, or by default the newest generation number; throws if it does not exist.
    static func number(_ wanted: Int?, in directory: BackupDirectory) throws -> Int {
        let all = try directory.generations()
        guard let last = all.last else {
            throw ClientFailure(
                "\(directory.path) has no backups: check -dir; by default, weed-backup.timer uses "
                    + "-dir=/var/lib/weed-backup/data")
        }
        guard all.contains(wanted ?? last) else {
            throw ClientFailure(
                "\(directory.path) has no generation \(wanted ?? last): see `weed backup list`")
        }
        return wanted ?? last
    }

    /// Opens generation `wanted`, or by default the newest.
    package init(_ directory: BackupDirectory, _ wanted: Int?) throws {
        self.directory = directory
        lock = try directory.lockForReading()
        number = try GenerationReader.number(wanted, in: directory)
        newest = try directory.newestGeneration() ?? directory.generation(number)
    }

    /// Returns the backups of the expected volumes, and reports missing ones as failures.
    func backups(of expected: ExpectedVolumes, _ report: VolumeReport) throws -> [VolumeBackup] {
        let scope = expected.scope
        let ids =
            try scope.namesVolumes
            ? scope.ids : expected.required.union(directory.volumes()).sorted()
        var found = [VolumeBackup]()
        var hasFailed = false
        for id in ids {
            let history = directory.history(of: id)
            do {
                if let backup = try select(from: history, expected) { found.append(backup) }
            } catch {
                if let name = try? history.newestIntact()?.name, expected.excludes(name) {
                    continue
                }
                hasFailed = true
                report(id, .failure(ClientFailure(thrown: error)))
            }
        }
        guard !found.isEmpty || hasFailed || scope.isEverything else {
            throw ClientFailure(
                "generation \(number) has no \(scope); choose another with -generation: "
                    + "`weed backup list` with the same -dir and -collection shows those that have one"
            )
        }
        return found
    }

    /// Returns a volume's backup, or `nil` if it is out of scope, was deleted or did not exist yet.
    private func select(
        from history: VolumeHistory, _ expected: ExpectedVolumes
    ) throws -> VolumeBackup? {
        let id = history.volume
        let record = try history.backup(asOf: number)
        guard let backup = record, backup.content != nil else {
            let isMissing = record == nil && expected.required.contains(id)
            if isMissing || expected.scope.namesVolumes { throw absence(of: history) }
            return nil
        }
        guard expected.scope.contains(backup.name) else {
            guard expected.scope.namesVolumes else { return nil }
            let found = VolumeScope(volume: id, collection: backup.name.collection)
            throw ClientFailure("generation \(number) has \(found): check -collection")
        }
        if expected.planned.contains(id), backup.generation != number {
            directory.console.notice(
                "generation \(number) lacks volume \(id), which is taken from generation "
                    + "\(backup.generation)")
        }
        return backup
    }

    /// Throws if the generation's list of volumes is unreadable or may be incomplete.
    func checkCoverage(of expected: ExpectedVolumes) throws {
        guard !expected.scope.namesVolumes else { return }
        _ = try directory.generation(number)
        guard let gap = expected.gap else { return }
        throw ClientFailure(
            "generation \(number) may lack volumes or files; its backup said: \(gap)")
    }

    /// Returns the backup of one volume, or throws if the generation does not have it.
    func backup(of id: VolumeID) throws -> VolumeBackup {
        let history = directory.history(of: id)
        guard let backup = try history.backup(asOf: number), backup.content != nil else {
            throw absence(of: history)
        }
        return backup
    }

    private func absence(of history: VolumeHistory) -> ClientFailure {
        let last = (try? history.newestWithContent())?.generation
        return ClientFailure(
            "generation \(number) does not have volume \(history.volume)"
                + (last.map { ": try -generation=\($0) with only this volume" } ?? ""))
    }

    /// Reads a backup's whole data file, and returns it with a description of any damage.
    func open(_ backup: VolumeBackup) throws -> VerifiedVolume {
        let history = directory.history(of: backup.volume)
        guard let content = backup.content else { throw absence(of: history) }
        let path = history.path(of: content.file)
        let bar = directory.console.meter(
            "verifying volume \(backup.volume)", total: content.length)
        defer { bar.finish() }
        let image = try VolumeImage(
            path, volume: backup.volume, length: content.length
        ) { bar.advance($0) }
        let isIntact =
            try image.length == content.length
            && VolumeImage.checksum(of: path, 0..<content.length) == content.checksum
        var problem = content.loss
        if !isIntact {
            let unknown =
                content.length - image.length + UInt64(image.gaps.map(\.count).reduce(0, +))
            var parts = ["\(path) has changed since it was backed up"]
            if !image.damaged.isEmpty {
                parts.append("damaged files: \(image.damaged.listed(100, separator: " "))")
            }
            if unknown > 0 {
                parts.append(
                    "\(Quantity.size(unknown)) cannot be read, so files may be missing or outdated")
            }
            problem = parts.joined(separator: "; ")
        }
        return VerifiedVolume(
            backup: backup, image: image, isIntact: isIntact, problem: problem)
    }

    /// Verifies the backup of every volume in `scope`, and passes each result to `report`.
    package func verify(
        _ scope: VolumeScope, report: @Sendable (VolumeID, Result<String, ClientFailure>) -> Void
    ) throws {
        let expected = try ExpectedVolumes(generation: number, scope: scope, in: directory)
        for backup in try backups(of: expected, report) {
            do {
                let volume = try open(backup)
                if let problem = volume.problem {
                    // A new copy cannot help with what the cluster had already lost.
                    guard !volume.isIntact else { throw ClientFailure(problem) }
                    let commands = SuggestedCommands(directory: directory.path, master: nil)
                    throw ClientFailure(
                        "\(problem); \(commands.fullBackup(of: backup.volume)) makes a new copy")
                }
                let files = Quantity.count(volume.image.fileCount, "file")
                report(
                    backup.volume, .success("\(files) of generation \(backup.generation) verified"))
            } catch {
                report(backup.volume, .failure(ClientFailure(thrown: error)))
            }
        }
        try checkCoverage(of: expected)
    }
}
