internal import AdminClient
internal import ClusterClient
internal import CommandSupport
internal import Dispatch
internal import Flags
internal import Model

/// `weed upload`: stores files and prints their ids.
struct UploadCommand: Previewable {
    static let command = Command(
        "upload", "Upload files, a pipe or a directory tree, and print the file ids as JSON.",
        details: """
            weed upload -master=localhost:9333 file1 file2
            weed upload -master=localhost:9333 -dir=./pictures -include='*.jpg'
            weed upload -master=localhost:9333 -name=backup.tar - < backup.tar

            Files given as arguments get ids in one volume: <fid>, <fid>_1, <fid>_2 and so on. A \
            file larger than -maxMB is split into chunks; the printed id refers to the whole file. \
            Overwriting that id leaves the chunks stored, so delete it first.

            With -dir, each file gets a line with its "path" below the directory, and symbolic \
            links are followed. -o text prints the id, a tab and the path.
            """, DryRun.option(UploadCommand.init))

    let master: MasterList
    let dir: String?
    let include: String
    let maxMB: Int
    let uploadOptions: UploadOptions
    let usesPublicURL: Bool
    let isVerbose: Bool
    let name: String?
    let format: OutputFormat
    let files: [String]

    init(_ flags: FlagReader) {
        master = MasterList(flags)
        dir = flags.local { $0.path("dir", "Upload all files in this directory, recursively.") }
        include = flags.value(
            "include", default: "",
            "With -dir: only files whose names match this pattern, such as *.pdf or ab?d.txt.")
        maxMB = flags.value(
            "maxMB", default: 4,
            "Split files larger than this many megabytes into chunks; 0 disables splitting.")
        uploadOptions = UploadOptions(
            collection: flags.value("collection", default: "", "The collection to store in."),
            replication: flags.value(
                "replication", default: "",
                "Replication setting, such as 001. Default: the collection's rule, else -defaultReplication."
            ),
            ttl: flags.value(
                "ttl", default: "", "Time to live (TTL), such as 3m, 4h, 5d, 6w, 7M or 8y."),
            dataCenter: flags.value("dataCenter", default: "", "The data center to store in."),
            disk: flags.value(
                "disk", default: "", "The disk type to store on: hdd, ssd or a tag."))
        usesPublicURL = flags.usesPublicURL
        isVerbose = flags.isOn("debug", "Log every request to standard error.")
        name = flags.local {
            $0.optional("name", "The name to store a single file or pipe under. Default: its own.")
        }
        format = OutputFormat(flags, default: .json)
        files = flags.arguments(
            "files", isRequired: false, "Files or pipes to upload; - is standard input.")
    }

    /// The maximum value of `-maxMB`, since a chunk must fit in one volume.
    static let chunkLimitMB = 30_000
    /// The maximum number of files uploaded concurrently.
    static let parallelFiles = 4
    /// The maximum number of file ids per assign request.
    static let assignLimit = 1000

    func check() throws {
        guard dir == nil || files.isEmpty else {
            throw UsageError("specify files or -dir=<directory>, not both")
        }
        guard dir != nil || !files.isEmpty else {
            throw UsageError("nothing to upload: specify files, or a directory with -dir")
        }
        guard name == nil || files.count == 1 && name != "" else {
            throw UsageError("-name needs a name, and exactly one file or pipe")
        }
        guard files.count(where: { $0 == ChunkReader.standardInput }) <= 1 else {
            throw UsageError("standard input (-) can be uploaded only once")
        }
        guard maxMB <= UploadCommand.chunkLimitMB else {
            throw UsageError(
                "-maxMB=\(maxMB) exceeds the limit of \(UploadCommand.chunkLimitMB)")
        }
    }

    var makesCopies: Bool { true }

    func preview(_ preview: Preview) throws {
        try AdminSession.reading(master) { try await $0.checkRoom(for: uploadOptions) }
        func add(_ path: String) {
            preview.add(path) {
                "would be uploaded (\(try ChunkReader.size(of: path).map(Quantity.size) ?? "a stream"))"
            }
        }
        guard let dir else { return files.forEach(add) }
        for entry in try FileTree(dir, pattern: include) {
            switch entry {
            case .file(let path): add(path)
            case .unreadable(let path, let why): preview.add(path) { throw CommandFailure(why) }
            }
        }
    }

    func run() throws {
        let (command, progress) = (self, ProgressBar("upload"))
        defer { progress.finish() }
        let failed = try ClusterClient.with(
            masters: master, console: .terminal, isVerbose: isVerbose, usesPublicURL: usesPublicURL
        ) {
            client async throws(CommandFailure) in
            let uploader = Uploader(
                cluster: client, uploadOptions: command.uploadOptions,
                chunkBytes: command.maxMB > 0 ? UInt64(command.maxMB) << 20 : nil,
                progress: progress)
            if let dir = command.dir { return try await command.uploadTree(dir, uploader) }
            return try await command.uploadFiles(uploader)
        }
        if let failure = Terminal.outputFailure { throw failure }
        guard failed == 0 else {
            let fields = failed == 1 ? "its \"error\" field" : "their \"error\" fields"
            throw CommandFailure(
                (failed == 1 ? "1 file was" : "\(failed) files were")
                    + " not uploaded; see \(format == .json ? fields : "above")")
        }
    }

    /// Uploads the files given as arguments, and returns the number of failures.
    ///
    /// Nothing is uploaded if any argument is missing or is a directory.
    private func uploadFiles(_ uploader: Uploader) async throws(CommandFailure) -> Int {
        var results: [UploadResult] = []
        do throws(ClusterError) {
            let sizes = try files.map(ChunkReader.size)
            if !sizes.contains(nil) {
                uploader.progress.addToTotal(sizes.reduce(0) { $0 + ($1 ?? 0) })
            }
            for start in stride(from: 0, to: files.count, by: UploadCommand.assignLimit) {
                let end = min(files.count, start + UploadCommand.assignLimit)
                let assignment = try await uploader.cluster.assign(
                    uploader.uploadOptions, count: end - start)
                let numbered = files[start..<end].enumerated()
                await OrderedWork.run(numbered, parallel: UploadCommand.parallelFiles) {
                    [name] number, path in
                    await uploader.store(argument: path, as: name, at: assignment.at(number))
                } deliver: {
                    results.append($0)
                }
            }
        } catch {
            if !results.isEmpty { UploadResult.print(results, as: format) }
            throw CommandFailure(error.description)
        }
        UploadResult.print(results, as: format)
        return results.count { $0.error != nil }
    }

    /// Uploads a directory tree, prints one line per file, and returns the number of failures.
    private func uploadTree(
        _ directory: String, _ uploader: Uploader
    ) async throws(CommandFailure) -> Int {
        let tree: FileTree
        do throws(ClusterError) {
            tree = try FileTree(directory, pattern: include)
        } catch {
            throw CommandFailure(error.description)
        }
        if Terminal.showsStatus { UploadCommand.measure(tree, for: uploader.progress) }
        var failed = 0
        // Stop if the output fails: a file whose id is lost could never be read or deleted.
        let entries = tree.lazy.prefix { _ in Terminal.outputFailure == nil }
        await OrderedWork.run(entries, parallel: UploadCommand.parallelFiles) { entry in
            switch entry {
            case .unreadable(let path, let why):
                return UploadResult(fileName: path, error: why, path: tree.relative(path))
            case .file(let path):
                var result = await uploader.store(file: path)
                result.path = tree.relative(path)
                return result
            }
        } deliver: { result in
            UploadResult.print([result], as: format)
            if result.error != nil { failed += 1 }
        }
        return failed
    }

    /// Computes the progress bar's total in the background, so that the upload starts at once.
    private static func measure(_ tree: FileTree, for progress: any ProgressMeter) {
        DispatchQueue(label: "weed.measure").async {
            var total: UInt64 = 0
            for case .file(let path) in tree { total += (try? ChunkReader.size(of: path)) ?? 0 }
            progress.addToTotal(total)
        }
    }
}

extension UploadResult {
    /// Prints results as a JSON array, or as one line per file with errors on standard error.
    static func print(_ results: [UploadResult], as format: OutputFormat) {
        guard format == .text else { return Terminal.out(json(results)) }
        for result in results {
            let name = Terminal.line(result.path ?? result.fileName)
            if let error = result.error {
                Terminal.error("weed: \(name): \(Terminal.line(error))")
            } else {
                Terminal.out("\(result.fid)\t\(name)")
            }
        }
    }
}

extension FlagReader {
    /// Reads the flag that all commands for files share.
    var usesPublicURL: Bool {
        isOn("usePublicUrl", "Reach the volume servers at their public URLs.")
    }
}
