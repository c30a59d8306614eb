import Backup
import ClusterClient
import CommandSupport
import Flags
import Glibc
import Model
import Needles
import Platform

/// `weed export`: the files of volumes as a list, a tar archive or a directory.
struct ExportCommand: Previewable {
    static func command(buckets: @escaping StorageCommandSet.BucketOpener) -> Command {
        Command(
            "export", "List the files of volumes, or save them to a tar archive or a directory.",
            details: """
                weed export -dir=./data -volumeId=3
                weed export -dir=./data -volumeId=3 -o=files.tar
                weed export -master=localhost:9333 -collection=pics -o=pics/ -fileNameFormat='{{.Name}}'
                weed export -dir=./data -bucket=photos -o=photos/
                weed export -dir=/backup -generation=12 -bucket=photos -object=a.jpg -o=old/

                The server may be running. Chunked files are reassembled; their chunks are files too, \
                and are saved as well without -skipChunks. No stored name leads outside the target. \
                From a damaged volume every intact file is saved, the others are \
                listed on standard error, and the exit code is 1. Give -dir all disks: the current \
                replica of each volume is taken, and nothing is exported if a newer one may be missing.
                """, DryRun.option { ExportCommand($0, buckets: buckets) })
    }

    /// How to export files that are stored compressed.
    enum Gzip: String, CaseIterable, FlagValue {
        case keep, unpack
    }

    private enum Target {
        case listing(OutputFormat)
        case tar, directory
    }

    private(set) var selection: VolumeSelection
    let objects: ObjectFlags
    let buckets: StorageCommandSet.BucketOpener
    let masters: MasterList?
    let node: PeerAddress?
    let saved: String?
    let generation: Int?
    let output: String
    let nameFormat: String
    let gzip: Gzip?
    let newer: String
    let limit: Int
    let includesDeleted, skipsChunks, isForced: Bool

    init(_ flags: FlagReader, buckets: @escaping StorageCommandSet.BucketOpener) {
        self.buckets = buckets
        selection = VolumeSelection(flags)
        objects = ObjectFlags(
            flags, help: "Export the objects of this S3 bucket, under their names.")
        masters = flags.local {
            $0.optional(
                "master", as: MasterList.self,
                "Read from the cluster of these masters instead of from -dir.")
        }
        node = flags.node("node", "With -master, read the replicas on this volume server.")
        saved = flags.local {
            $0.path(
                "saved", "Read this .displaced-* file, in which a merge has set versions aside.")
        }
        generation = flags.local {
            $0.optional(
                "generation",
                "Read this generation of the backup in -dir, as `weed backup list` numbers it.")
        }
        output = flags.local {
            $0.path(
                "o", default: "", for: .output,
                """
                NAME.tar, - for a tar archive on standard output, or DIRECTORY/. Without it the \
                files are listed; json lists them as JSON Lines.
                """)
        }
        nameFormat = flags.value(
            "fileNameFormat", default: NameFormat.standard,
            """
            Path of each file, from {{.Id}} (hexadecimal key), {{.Key}} (file id), {{.Name}}, \
            {{.Ext}} and {{.Mime}}.
            """)
        gzip = flags.optional(
            "gzip",
            """
            Whether files stored compressed are saved as NAME.gz or unpacked. Default: keep in a \
            tar archive, as in SeaweedFS, and unpack in a directory.
            """)
        newer = flags.value(
            "newer", default: "", "Only files modified since this local time: 2006-01-02T15:04:05.")
        limit = flags.value("limit", default: 0, "Stop after this many files; 0 is unlimited.")
        includesDeleted = flags.isOn(
            "deleted", "In a listing, include deleted and overwritten files, and tombstones.")
        skipsChunks = flags.isOn(
            "skipChunks", "Leave out the chunks of chunked files. This reads the volumes twice.")
        isForced = flags.commandLineOnly {
            $0.isOn("force", "Export from -dir even if a newer replica may be on another disk.")
        }
        selection.numbers.readArguments(flags)
    }

    private var target: Target {
        if let format = OutputFormat(rawValue: output.isEmpty ? "text" : output) {
            return .listing(format)
        }
        return output == "-" || output.hasSuffix(".tar") ? .tar : .directory
    }

    func check() throws {
        guard masters == nil || !selection.hasDirFlag else {
            throw UsageError("pass either -master or -dir")
        }
        guard masters != nil || node == nil else { throw UsageError("-node requires -master") }
        guard masters == nil || !isForced else { throw UsageError("-force requires -dir") }
        guard limit >= 0 else { throw UsageError("-limit must be 0 (no limit) or more") }
        if !newer.isEmpty { try LocalZone.check() }
        guard newer.isEmpty || ExportTime.parse(newer) != nil else {
            throw UsageError("-newer=\(newer) is not a time such as 2006-01-02T15:04:05")
        }
        do {
            _ = try NameFormat(nameFormat)
        } catch {
            throw UsageError("-fileNameFormat=\(nameFormat) is invalid: \(error)")
        }
        guard output != "-" || isatty(STDOUT_FILENO) != 1 else {
            throw UsageError("-o=- writes a tar archive: redirect standard output")
        }
        if case .directory = target, output.utf8.last != UInt8(ascii: "/"),
            !PosixDisk().exists(output + "/")
        {
            throw UsageError(
                "-o=\(output) must end in .tar, or in / for a new directory, or be '-' or 'json'")
        }
        if case .tar = target, output != "-" { try OutputPath.check(output, flag: "o") }
        try selection.check(needsTarget: masters == nil && saved == nil && generation == nil)
        guard
            generation == nil
                || (masters == nil && saved == nil && selection.directories.count == 1)
        else {
            throw UsageError("-generation reads one backup in -dir, and takes no -master or -saved")
        }
        if let saved {
            guard VolumeOnDisk(displacedRecords: saved) != nil else {
                throw UsageError("-saved=\(saved) is not named like 3.displaced-<time>")
            }
            guard masters == nil, selection.ids.isEmpty, selection.givenCollection == nil,
                try selectedObjects() == nil
            else { throw UsageError("-saved takes no -master, -collection, -bucket or volume id") }
        }
        guard try selectedObjects() != nil else { return }
        guard selection.ids.isEmpty, selection.givenCollection == nil, node == nil, gzip == nil,
            nameFormat == NameFormat.standard, !includesDeleted, !skipsChunks
        else {
            throw UsageError(
                "-bucket takes only -dir, -dir.idx, -generation, -master, -prefix, -object, "
                    + "-newer, -limit, -force and -o"
            )
        }
    }

    var changesData: Bool { if case .listing = target { false } else { true } }

    var makesCopies: Bool { true }

    func preview(_ preview: Preview) throws {
        if case .directory = target { try OutputPath.checkWritable(directory: output) }
        if let objects = try selectedObjects() {
            _ = try open(objects)
            return preview.add("bucket \(objects.bucket)") {
                "its objects would be exported to \(output == "-" ? "standard output" : output)"
            }
        }
        let source = try openSource()
        for name in source.volumes {
            preview.add(volume: name.id) {
                if (source as? ClusterSource)?.unconverted.contains(name.id) == true {
                    throw CommandFailure.unconverted(name.id)
                }
                return
                    "its files would be exported to \(output == "-" ? "standard output" : output)"
            }
        }
        if case .tar = target, output != "-" { preview.addFile(output, content: "a tar archive") }
        if let gap = source.gap { throw CommandFailure(gap) }
    }

    func run() throws {
        InterruptCleanup.install()
        var filter = Exporter.Filter()
        filter.skipsChunks = skipsChunks
        filter.newer = ExportTime.parse(newer) ?? 0
        filter.limit = limit
        if let objects = try selectedObjects() { return try export(objects, filter) }
        let source = try openSource()
        if let bucket = source.volumes.lazy.compactMap({
            CollectionKind($0.collection).bucketOfNames
        }).first {
            Terminal.error(
                "weed: this takes the pieces of buckets as they are stored; "
                    + "-bucket=\(bucket) exports objects under their names"
            )
        }
        let format = try NameFormat(nameFormat)
        let result: Exporter.Output
        switch target {
        case .listing(let format):
            if (source as? ClusterSource)?.hasTiered == true {
                Terminal.error(
                    "weed: this listing downloads tiered volumes whole; `weed volume files` does not"
                )
            }
            filter.includesDeleted = includesDeleted
            result = .listing(ExportListing(format))
        case .tar: result = .files(try TarTarget(output), format, decompresses: gzip == .unpack)
        case .directory:
            result = .files(try DirectoryTarget(output), format, decompresses: gzip != .keep)
        }
        var exporter = Exporter(source, filter: filter, output: result, console: .terminal)
        try exporter.run()
    }

    private func selectedObjects() throws(UsageError) -> ObjectSelection? {
        if let some = try objects.objects() { return some }
        return try objects.bucket().map { ObjectSelection($0) }
    }

    private func open(_ objects: ObjectSelection) throws -> any ObjectSupply {
        if let masters { return try ClusterObjects(objects, buckets(masters)) }
        if let backup = try openGeneration(VolumeScope(collection: objects.bucket.dataCollection)) {
            return try backup.objects(objects)
        }
        let source = try DirectorySource(
            objects.bucket, among: selection.dataFiles(), isForced: isForced, console: .terminal)
        return try DirectoryObjects(objects, in: source)
    }

    private func openGeneration(_ scope: VolumeScope) throws -> GenerationSource? {
        guard let generation else { return nil }
        do {
            return try GenerationSource(
                BackupDirectory(selection.directories[0], console: .terminal),
                generation: generation, scope: scope)
        } catch {
            throw CommandFailure(thrown: error)
        }
    }

    private func export(_ objects: ObjectSelection, _ filter: Exporter.Filter) throws {
        var exporter = BucketExporter(
            objects, from: try open(objects), filter: filter, console: .terminal)
        switch target {
        case .listing(let format): try ObjectListing.print(&exporter, as: format)
        case .tar: try exporter.save(to: TarTarget(output))
        case .directory: try exporter.save(to: DirectoryTarget(output))
        }
    }

    private func openSource() throws -> any ExportSource {
        if let records = saved.flatMap(VolumeOnDisk.init(displacedRecords:)) {
            return try DirectorySource(
                [records], isForced: isForced, console: .terminal, locate: locate)
        }
        let scope = VolumeScope(
            ids: selection.ids, givenCollection: selection.givenCollection)
        let source: any ExportSource =
            if let masters {
                try ClusterSource(masters, node: node, scope: scope, console: .terminal)
            } else if let backup = try openGeneration(scope) {
                backup
            } else {
                try DirectorySource(
                    selection.dataFiles(allowsReplicas: true).filter { scope.contains($0.name) },
                    gap: selection.omittedVolumes().filter { scope.contains($0.name) }.omission,
                    isForced: isForced, console: .terminal, locate: locate)
            }
        if scope.collection == "" {
            Terminal.error("weed: -collection= chooses only the volumes without a collection")
        }
        guard source.volumes.isEmpty, source.gap == nil else { return source }
        let place =
            node.map { "on \($0.http)" }
            ?? (masters == nil
                ? "in \(selection.directories.joined(separator: ", "))" : "in the cluster")
        guard scope.isEverything, node == nil else {
            throw CommandFailure("there is no \(scope) \(place); nothing was written")
        }
        if case .tar = target, output != "-", PosixDisk().exists(output) {
            throw CommandFailure("there are no volumes \(place); \(output) was left as it is")
        }
        Terminal.error("weed: no matching volumes \(place)")
        return source
    }

    /// Finds the replicas of a volume that holds a chunk of a large file, preferring the selected collection.
    private func locate(_ id: VolumeID) throws -> [VolumeOnDisk] {
        var selection = selection
        selection.volumeID = id
        if let found = try? selection.dataFiles(allowsReplicas: true) { return found }
        selection.givenCollection = nil
        return try selection.dataFiles(allowsReplicas: true) { _ in
            CommandFailure("its volume is not in -dir; name all disks, or use -master")
        }
    }
}
