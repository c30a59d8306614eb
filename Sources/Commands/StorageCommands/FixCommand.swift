import ClusterClient
import CommandSupport
import Flags
import Model
import Needles
import Platform
import ReplicaControl

/// `weed fix`: rebuilds the indexes of volumes whose server is stopped.
struct FixCommand: Previewable {
    static let command = Command(
        "fix", "Rebuild the indexes of volumes from their data files, offline.",
        details: """
            weed fix ./data
            weed fix -volumeId=3 -dir.idx=/ssd/index /disk1 /disk2

            Rebuilds weed's index and SeaweedFS's .idx. A volume with damage that no index explains \
            is left as it is, because deleted or overwritten files could come back.
            """, DryRun.option(FixCommand.init))

    private var selection: VolumeSelection
    let ignoresErrors: Bool
    let offsetBytes: Int?
    let output: OutputFormat
    let paths: [String]

    init(_ flags: FlagReader) {
        selection = VolumeSelection(flags, all: "0")
        ignoresErrors = flags.isOn(
            "ignoreError",
            "Rebuild despite damage, even if deleted or overwritten files may come back.")
        offsetBytes = flags.optional(
            "offsetBytes",
            """
            Offset size of the .idx where the volumes do not tell: 4 for SeaweedFS's standard \
            build, 5 for large_disk. If it is unknown, no .idx is written.
            """)
        output = OutputFormat(flags)
        flags.ignored("includeDeleted", isSwitch: true, "deleted files stay indexed until a vacuum")
        flags.refused("remoteFile", "volumes in remote storage are not supported")
        let noShards = "this command does not read shards"
        flags.refused("ecx", noShards)
        flags.ignored("ecDataShards", noShards)
        flags.ignored("ecParityShards", noShards)
        flags.ignored("ecUnsafeIgnoreSidecar", isSwitch: true, noShards)
        let hasDirFlag = selection.hasDirFlag
        // A number is a volume id, unless it can be the name of a directory.
        selection.numbers.readArguments(flags) {
            VolumeArguments.isNumeric($0) && (hasDirFlag || !PosixDisk().exists($0))
        }
        paths = flags.arguments("paths", isRequired: false, "Data directories or .dat files.")
    }

    func check() throws {
        try selection.check(needsTarget: paths.isEmpty)
        guard paths.isEmpty || !selection.hasDirFlag else {
            throw UsageError("pass either -dir or paths")
        }
        guard offsetBytes.map({ OffsetWidth(rawValue: $0) != nil }) ?? true else {
            throw UsageError("-offsetBytes must be 4 or 5")
        }
    }

    func preview(_ preview: Preview) throws {
        let volumes = try target().volumes
        for volume in volumes {
            preview.add(volume: volume.name.id) {
                let found = try volume.survey()
                let risk =
                    ignoresErrors ? ", despite damage" : ", if an old index explains its damage"
                return "the index of \(Quantity.count(found.files, "file")) would be rebuilt"
                    + (found.damages > 0 ? risk : "")
            }
        }
        try volumes.checkUnused()
    }

    /// Returns the volumes that the flags and paths select, and the selection with the paths'
    /// directories.
    private func target() throws -> (selection: VolumeSelection, volumes: [VolumeOnDisk]) {
        var selection = selection
        let places = try paths.map(FixCommand.place)
        if !places.isEmpty { selection.namedDirectories = Set(places.map(\.directory)).sorted() }
        let volumes = try selection.volumes(missing: CommandFailure.state).filter { volume in
            places.isEmpty
                || places.contains {
                    $0.directory == volume.directory && ($0.name == nil || $0.name == volume.name)
                }
        }
        return (selection, volumes)
    }

    func run() throws {
        let (selection, volumes) = try target()
        try selection.reportLocked(on: volumes, as: output) { volume, lock throws(NeedleError) in
            let report = try OfflineReindex.run(
                in: lock, indexDirectory: volume.indexDirectory, name: volume.name,
                acceptsLoss: ignoresErrors, width: offsetBytes.flatMap(OffsetWidth.init))
            return result(report, volume)
        }
    }

    /// Resolves a path argument to a directory and, if it names a `.dat` file, a volume.
    private static func place(_ path: String) throws -> (directory: String, name: VolumeName?) {
        guard PosixDisk().exists(path) else { throw CommandFailure("\(path) does not exist") }
        // Only a directory exists with a slash after its name.
        guard !PosixDisk().exists(path + "/") else { return (path, nil) }
        var parts = PathText.components(path)
        guard let file = parts.popLast(), file.hasSuffix(".dat"),
            let name = VolumeName(baseName: String(file.dropLast(4)))
        else { throw CommandFailure("\(path) is neither a directory nor a volume's .dat file") }
        let root = path.utf8.first == UInt8(ascii: "/") ? "/" : parts.isEmpty ? "." : ""
        return (root + parts.joined(separator: "/"), name)
    }

    /// Describes the outcome for one volume; damage that remains makes it a failure.
    private func result(_ report: OfflineReindex.Report, _ volume: VolumeOnDisk) -> VolumeResult {
        let legacy = report.hasLegacyIndex ? ", .idx written" : ""
        var result = VolumeResult(
            text: "volume \(volume.name): "
                + (report.isRebuilt ? "\(report.files) files indexed\(legacy)" : "not changed"),
            fields: { json in
                json.field("rebuilt", report.isRebuilt)
                json.field("files", report.files)
                json.field("idx", report.hasLegacyIndex)
                json.field("unknownDamage", report.hasUnknownDamage)
                json.array("damages") { json in
                    for damage in report.damages { json.value(damage) }
                }
            }, notes: report.damages)
        let risk = "no index says what the damage held, so deleted or overwritten files"
        if !report.isRebuilt {
            result.failure = CommandFailure(
                "\(risk) could come back: restore the volume from a replica or a backup, or pass "
                    + "-ignoreError")
        } else if report.hasUnknownDamage {
            result.notes.append("volume \(volume.name): \(risk) may be back; it is now read-only")
        } else if !report.damages.isEmpty, !ignoresErrors {
            result.failure = CommandFailure(
                "the index was rebuilt, but the data file is damaged; `weed export` lists the "
                    + "files that cannot be read")
        }
        return result
    }
}
