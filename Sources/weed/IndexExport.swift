internal import Flags
internal import Log
internal import Model
internal import Needles
internal import Platform

/// `weed index export`.
struct IndexExport: Runnable {
    static let command = Command(
        "export", "Write the .idx files that the Go original reads beside each .dat.",
        details: """
            weed index export -dir=/disk1,/disk2 -offsetBytes=4

            A stop of the server leaves them, where it can; without, the original loses the empty files that \
            release 0.1 stored. Without -volumeId the server must be stopped, and every volume gets its .idx \
            where the original looks for it.
            """, IndexExport.init)

    let selection: VolumeSelection
    let path: String?
    let offsetBytes: Int?

    init(_ flags: FlagReader) {
        selection = VolumeSelection(flags)
        path = flags.optional(
            "o",
            """
            Where to write the .idx of one volume. Default: <collection>_<volumeId>.idx in this directory.
            """)
        offsetBytes = flags.optional(
            "offsetBytes",
            """
            Which build of the original shall read it: 4 for the ordinary one (its version begins \
            with 30GB), 5 for large_disk (8000GB). Default: as its volumes beside this one say, else 5 for \
            one volume.
            """)
    }

    func check() throws {
        try selection.check(needsTarget: false)
        guard offsetBytes.map({ OffsetWidth(rawValue: $0) != nil }) ?? true else {
            throw UsageError("-offsetBytes must be 4 or 5")
        }
        guard selection.volumeID == nil else { return }
        guard path == nil, selection.collection.isEmpty else {
            throw UsageError("-o and -collection are for one volume: name it with -volumeId")
        }
        for directory in directories where !PosixDisk().exists(directory) {
            throw UsageError("-dir=\(directory) is not there")
        }
    }

    private var directories: [String] { selection.directories }

    func run() throws {
        guard selection.volumeID != nil, let volume = try selection.volumes().first else {
            return try exportAll()
        }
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
        Terminal.out("\(rows) rows written to \(path), for \(build(width)) of the original")
    }

    private func build(_ width: OffsetWidth) -> String {
        width == .four ? "the ordinary build" : "the large_disk build"
    }

    /// A stop leaves them: so does this one.
    private func exportAll() throws(CommandFailure) {
        let indexDirectory = selection.indexDirectory
        let owners = OwnershipKeeper(directories: directories, indexDirectory: indexDirectory)
        var configuration = StoreConfiguration(
            directories: directories.map {
                .init(path: $0, maxVolumes: 0, indexPath: indexDirectory)
            })
        // as long as it takes
        configuration.openWaitSeconds = 1e9
        configuration.legacyIndexSeconds = 1e9
        let store: VolumeStore
        do {
            store = try VolumeStore(configuration, logger: Logger(label: "weed"))
        } catch {
            // a running server's files are its own
            if case .inUse = error {} else { owners.restore() }
            throw CommandFailure(error)
        }
        owners.restore()
        defer { owners.restore() }
        let wanted = offsetBytes.flatMap(OffsetWidth.init)
        if let wanted { store.tell(wanted) }
        let (width, count, failed) = (store.offsetWidth, store.volumes.count, store.failedVolumes)
        let missing = store.handOver()
        guard let width else {
            throw CommandFailure(
                "no volume here tells which build of the original is to read it: say -offsetBytes=4, or 5 "
                    + "when its version begins with 8000GB")
        }
        guard wanted ?? width == width else {
            throw CommandFailure(
                "the volumes here come from \(build(width)) of the original, and every .idx was written for "
                    + "that one: it alone can read them")
        }
        for (id, reason) in failed.sorted(by: { $0.key < $1.key }) {
            Terminal.error("weed: volume \(id): \(reason)")
        }
        guard missing.isEmpty, failed.isEmpty else {
            throw CommandFailure("\(missing.count + failed.count) volumes have no .idx")
        }
        Terminal.out("\(count) volumes have an .idx for \(build(width)) of the original")
    }
}
