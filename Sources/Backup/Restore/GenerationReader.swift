package import ClusterClient
package import Model
internal import Needles

/// Reads a backup directory as of one generation, using each volume's newest backup up to then.
///
/// The reader holds a shared lock on the directory, which prevents pruning.
package struct GenerationReader: Sendable {
    let directory: BackupDirectory
    let number: Int
    /// The record of the newest generation, which has the largest ids.
    let newest: Generation
    private let lock: any Sendable

    /// Returns `wanted`, or by default the newest generation number; throws if it does not exist.
    static func number(_ wanted: Int?, in directory: BackupDirectory) throws -> Int {
        let all = try directory.generations()
        guard let last = all.last else {
            throw ClientFailure("\(directory.path) has no backups: check -dir")
        }
        guard all.contains(wanted ?? last) else {
            throw ClientFailure(
                "\(directory.path) has no generation \(wanted ?? last): see `weed restore -list`")
        }
        return wanted ?? last
    }

    /// Chooses a generation; the newest unless one is `wanted`.
    package init(_ directory: BackupDirectory, _ wanted: Int?) throws {
        self.directory = directory
        lock = try directory.lockForReading()
        number = try GenerationReader.number(wanted, in: directory)
        newest = try directory.newestGeneration() ?? directory.generation(number)
    }

    /// The backups in a scope; volumes that should have one and do not are reported as failures.
    func backups(in scope: VolumeScope, _ report: VolumeReport) throws -> [VolumeBackup] {
        let expected = Set(
            ((try? directory.generation(number))?.names ?? []).filter(scope.contains).map(\.id))
        // A narrower run says nothing of the volumes that an earlier one has missed.
        let runs = try self.runs(of: scope)
        let missed = runs.flatMap { run in
            run.names.filter { run.finished == nil || run.failed?.contains($0.id) == true }
        }
        let required = expected.union(missed.filter(scope.contains).map(\.id))
        var (found, hasFailed) = ([VolumeBackup](), false)
        for id in try scope.volume.map({ [$0] }) ?? required.union(directory.volumes()).sorted() {
            let history = directory.history(of: id)
            do {
                let backup = try history.backup(asOf: number)
                if let backup, backup.content != nil {
                    guard scope.contains(backup.name) else { continue }
                    found.append(backup)
                    guard expected.contains(id), backup.generation != number else { continue }
                    directory.console.notice(
                        "generation \(number) lacks volume \(id), which is taken from generation "
                            + "\(backup.generation)")
                } else if scope.volume != nil || backup == nil && required.contains(id) {
                    throw absence(of: history)
                }
            } catch {
                let name = try? history.newestIntact()?.name
                guard expected.contains(id) || name.map(scope.contains) ?? true else { continue }
                // The record of a deletion may be pruned before the generation that it belongs to.
                if scope.volume == nil, let name, GenerationReader.rulesOut(name, runs) { continue }
                hasFailed = true
                report(id, .failure(ClientFailure(thrown: error)))
            }
        }
        guard !found.isEmpty || hasFailed || scope.isEverything else {
            throw ClientFailure(
                "generation \(number) has no \(scope); choose another with -generation")
        }
        return found
    }

    /// Whether the newest run that had to look for a volume is complete without it.
    private static func rulesOut(_ name: VolumeName, _ runs: [Generation]) -> Bool {
        guard let run = runs.first(where: { $0.scope?.contains(name) ?? true }) else {
            return false
        }
        return run.isComplete && !run.names.contains { $0.id == name.id }
    }

    /// The runs that make up a scope in this generation, newest first, down to one that has covered all of it.
    private func runs(of scope: VolumeScope) throws -> [Generation] {
        var runs: [Generation] = []
        for earlier in try directory.generations().reversed() where earlier <= number {
            guard let run = try? directory.generation(earlier) else { continue }
            runs.append(run)
            if run.scope?.covers(scope) ?? true { break }
        }
        return runs
    }

    /// Throws if the generation lacks volumes of a scope that it cannot name.
    func checkCoverage(of scope: VolumeScope) throws {
        guard scope.volume == nil else { return }
        _ = try directory.generation(number)
        guard let gap = try runs(of: scope).last?.gap else { return }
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
                + (last.map { ": try -generation=\($0)" } ?? ""))
    }

    /// Reads and verifies a volume's whole data file.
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
            problem = parts.joined(separator: "; ") + "; `weed backup -full` makes a new copy"
        }
        return VerifiedVolume(
            backup: backup, image: image, hasHarmlessGaps: isIntact && content.gapBytes == 0,
            problem: problem)
    }

    /// Reads and verifies the backups in a scope.
    package func verify(
        _ scope: VolumeScope, report: @Sendable (VolumeID, Result<String, ClientFailure>) -> Void
    ) throws {
        for backup in try backups(in: scope, report) {
            do {
                let volume = try open(backup)
                if let problem = volume.problem { throw ClientFailure(problem) }
                let files = Quantity.count(volume.image.fileCount, "file")
                report(
                    backup.volume, .success("\(files) of generation \(backup.generation) verified"))
            } catch {
                report(backup.volume, .failure(ClientFailure(thrown: error)))
            }
        }
        try checkCoverage(of: scope)
    }
}
