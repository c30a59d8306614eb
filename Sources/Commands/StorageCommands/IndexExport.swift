import ClusterClient
import CommandSupport
import Flags
import Log
import Model
import Needles
import Platform

/// `weed index export`: writes volume indexes in SeaweedFS's `.idx` format.
struct IndexExport: Previewable {
    static let command = Command(
        "export", "Export the .idx files that SeaweedFS needs next to each .dat file.",
        details: """
            weed index export -dir=/disk1,/disk2 -offsetBytes=4

            A clean shutdown also writes them where possible. Without them, SeaweedFS loses the \
            empty files stored by release 0.1. Without ids or -collection, the server must be \
            stopped, and each volume's .idx is written where SeaweedFS expects it.
            """, DryRun.option(IndexExport.init))

    private(set) var selection: VolumeSelection
    let path: String?
    let offsetBytes: Int?

    init(_ flags: FlagReader) {
        selection = VolumeSelection(flags)
        path = flags.path(
            "o",
            """
            Output path for the .idx of one volume. Default: <collection>_<volumeId>.idx in the \
            current directory.
            """)
        offsetBytes = flags.optional(
            "offsetBytes",
            """
            Offset size of the SeaweedFS build that will read it: 4 for the standard build \
            (version starts with 30GB), 5 for large_disk (8000GB). Default: detected from the \
            volumes in the directory, else 5 for a single volume.
            """)
        selection.numbers.readArguments(flags)
    }

    func check() throws {
        try selection.check(needsTarget: false)
        guard offsetBytes.map({ OffsetWidth(rawValue: $0) != nil }) ?? true else {
            throw UsageError("-offsetBytes must be 4 or 5")
        }
        guard path.flatMap(OutputFormat.init(argument:)) == nil else {
            throw UsageError(
                "-o is the path of the .idx here, not a format: `weed index list -o json` prints "
                    + "an index; for a file of that name, write -o ./\(path ?? "")")
        }
        try OutputPath.check(path ?? "", flag: "o", indexOf: selection.volumeID)
        guard selection.volumeID == nil else { return }
        guard path == nil else { throw UsageError("-o requires exactly one volume id") }
        guard isAll else { return }
        for directory in directories where !PosixDisk().exists(directory) {
            throw UsageError("-dir=\(directory) does not exist")
        }
    }

    private var directories: [String] { selection.directories }

    /// Whether no volume was selected, so that every `.idx` is written where SeaweedFS expects it.
    private var isAll: Bool { selection.ids.isEmpty && selection.collection.isEmpty }

    /// Returns the selected volumes, and throws if two would be exported to the same file.
    private func volumes() throws(CommandFailure) -> [VolumeOnDisk] {
        // Tiered volumes and SeaweedFS's shards keep the indexes that SeaweedFS wrote.
        let volumes = try selection.dataFiles()
        Omissions.note(try selection.omittedVolumes().filter(\.hasLostDataFile).omission)
        guard !isAll else { return volumes }
        guard !volumes.isEmpty else {
            throw CommandFailure(
                "collection \(selection.collection) has no volume in \(directories.joined(separator: ", "))"
            )
        }
        for (first, second) in zip(volumes, volumes.dropFirst()) where first.name == second.name {
            throw CommandFailure(
                "\(first.dataPath) and \(second.dataPath) would share an .idx; choose one with -dir"
            )
        }
        return volumes
    }

    func preview(_ preview: Preview) throws {
        let volumes = try volumes()
        for volume in volumes {
            let directory = isAll ? "\(volume.indexDirectory ?? volume.directory)/" : ""
            preview.addFile(
                path ?? "\(directory)\(volume.name).idx",
                content: "the index of volume \(volume.name.id)")
        }
        if isAll { try volumes.checkUnused() }
    }

    func run() throws {
        guard !isAll else { return try exportAll() }
        for volume in try volumes() { try export(volume) }
    }

    /// Writes one volume's `.idx` to `-o`, or into the current directory.
    private func export(_ volume: VolumeOnDisk) throws {
        let path = path ?? "\(volume.name).idx"
        let rows: Int
        let width: OffsetWidth
        do throws(NeedleError) {
            let inspector = try volume.inspector()
            width = offsetBytes.flatMap(OffsetWidth.init) ?? inspector.offsetWidth ?? .five
            rows = try inspector.export(to: path, width)
        } catch {
            throw CommandFailure(error)
        }
        Terminal.out("\(rows) rows written to \(path), for \(build(width)) of SeaweedFS")
    }

    /// Names the build of SeaweedFS that reads offsets of this width.
    private func build(_ width: OffsetWidth) -> String {
        width == .four ? "the standard build" : "the large_disk build"
    }

    /// Writes every volume's `.idx` by opening the store and shutting it down cleanly.
    private func exportAll() throws(CommandFailure) {
        try volumes().checkUnused()
        let indexDirectory = selection.indexDirectory
        let owners = OwnershipKeeper(directories: directories, indexDirectory: indexDirectory)
        var configuration = StoreConfiguration(
            directories: directories.map {
                .init(path: $0, maxVolumes: 0, indexPath: indexDirectory)
            })
        // Disable a server's time limits for opening volumes and writing `.idx` files.
        configuration.openWaitSeconds = 1e9
        configuration.legacyIndexSeconds = 1e9
        let store: VolumeStore
        do {
            store = try VolumeStore(configuration, logger: Logger(label: "weed"))
        } catch {
            // Restore the files' owners, unless a running server is using the directory.
            if case .inUse = error {} else { owners.restore() }
            throw CommandFailure(error)
        }
        owners.restore()
        defer { owners.restore() }
        let wanted = offsetBytes.flatMap(OffsetWidth.init)
        if let wanted { store.tell(wanted) }
        let width = store.offsetWidth
        let count = store.volumes.count
        let failed = store.failedVolumes
        let missing = store.handOver()
        guard let width else {
            throw CommandFailure(
                "cannot detect the SeaweedFS build from these volumes: pass -offsetBytes=4, or 5 "
                    + "if its version starts with 8000GB")
        }
        guard wanted == nil || wanted == width else {
            throw CommandFailure(
                "these volumes come from \(build(width)) of SeaweedFS, so every .idx was written "
                    + "for that build: no other can read them")
        }
        for (id, reason) in failed.sorted(by: { $0.key < $1.key }) {
            Terminal.error("weed: volume \(id): \(reason)")
        }
        guard missing.isEmpty, failed.isEmpty else {
            throw CommandFailure("\(missing.count + failed.count) volumes have no .idx")
        }
        Terminal.out("\(count) volumes have an .idx for \(build(width)) of SeaweedFS")
    }
}
