internal import ClusterClient
internal import Model
internal import Needles

/// A volume of a generation, read and verified.
struct VerifiedVolume: Sendable {
    let backup: VolumeBackup
    let image: VolumeImage
    /// Whether its only damage is what was corrected when it was backed up.
    let hasHarmlessGaps: Bool
    /// What it lacks; `nil` if nothing.
    let problem: String?

    /// Whether a later version of a file, or its delete, may have been lost to damage.
    func mayBeOutdated(_ file: VolumeImage.File) -> Bool {
        let precedesGap = image.gaps.last?.upperBound ?? 0 > file.range.lowerBound
        return !hasHarmlessGaps && (precedesGap || image.length != backup.content?.length)
    }
}

/// The volumes as of one generation: of each, the newest backup up to then.
struct GenerationReader: Sendable {
    let directory: BackupDirectory
    let number: Int
    /// The record of the newest generation, which has the largest ids.
    let newest: Generation

    /// The number of a generation that exists; the newest unless one is wanted.
    static func number(_ wanted: Int?, in directory: BackupDirectory) throws -> Int {
        let all = try directory.generations()
        guard let last = all.last else {
            throw CommandFailure("\(directory.path) has no backups: check -dir")
        }
        guard all.contains(wanted ?? last) else {
            throw CommandFailure(
                "\(directory.path) has no generation \(wanted ?? last): see `weed restore -list`")
        }
        return wanted ?? last
    }

    init(_ directory: BackupDirectory, _ wanted: Int?) throws {
        self.directory = directory
        number = try GenerationReader.number(wanted, in: directory)
        newest = try directory.newestGeneration() ?? directory.generation(number)
    }

    /// The backups in a scope; volumes that should have one and do not are noted as failures.
    func backups(in scope: VolumeScope, _ outcomes: Outcomes) throws -> [VolumeBackup] {
        let planned = ((try? directory.generation(number))?.volumes ?? [])
            .compactMap { VolumeName(baseName: $0) }.filter(scope.contains).map(\.id)
        let expected = Set(planned)
        var found: [VolumeBackup] = []
        for id in try scope.volume.map({ [$0] }) ?? expected.union(directory.volumes()).sorted() {
            let history = directory.history(of: id)
            if let name = try history.newest()?.name, !scope.contains(name) { continue }
            do {
                let backup = try history.backup(asOf: number)
                if let backup, backup.content != nil {
                    found.append(backup)
                    guard expected.contains(id), backup.generation != number else { continue }
                    Terminal.error(
                        "weed: generation \(number) lacks volume \(id), which is taken from "
                            + "generation \(backup.generation)")
                } else if scope.volume != nil
                    || backup == nil && expected.contains(id)
                {
                    throw absence(of: history)
                }
            } catch {
                outcomes.failed(id, CommandFailure(thrown: error))
            }
        }
        guard !found.isEmpty || !outcomes.isEmpty || scope.isEverything else {
            throw CommandFailure(
                "generation \(number) has no \(scope); choose another with -generation")
        }
        return found
    }

    /// The backup of one volume.
    func backup(of id: VolumeID) throws -> VolumeBackup {
        let history = directory.history(of: id)
        guard let backup = try history.backup(asOf: number), backup.content != nil else {
            throw absence(of: history)
        }
        return backup
    }

    private func absence(of history: VolumeHistory) -> CommandFailure {
        let last = (try? history.newestWithContent())?.generation
        return CommandFailure(
            "generation \(number) does not have volume \(history.volume)"
                + (last.map { ": try -generation=\($0)" } ?? ""))
    }

    /// Reads all of a volume.
    func open(_ backup: VolumeBackup) throws -> VerifiedVolume {
        let history = directory.history(of: backup.volume)
        guard let content = backup.content else { throw absence(of: history) }
        let path = history.path(of: content.file)
        let bar = ProgressBar("verifying volume \(backup.volume)", total: content.length)
        defer { bar.finish() }
        let image = try VolumeImage(
            path, volume: backup.volume, length: content.length, scratch: BackupDirectory.scratch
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

    /// Verifies the backups in a scope.
    func verify(_ scope: VolumeScope, _ outcomes: Outcomes) throws {
        for backup in try backups(in: scope, outcomes) {
            do {
                let volume = try open(backup)
                if let problem = volume.problem { throw CommandFailure(problem) }
                outcomes.done(
                    backup.volume,
                    "\(Quantity.count(volume.image.fileCount, "file")) of generation "
                        + "\(backup.generation) verified")
            } catch {
                outcomes.failed(backup.volume, CommandFailure(thrown: error))
            }
        }
    }
}
