import AdminClient
import ClusterClient
import CommandSupport
import Dispatch
import Flags
import Model
import Platform

/// `weed upload`: stores files and prints their ids.
struct UploadCommand: Previewable {
    static let command = Command(
        "upload", "Upload files, a pipe or a directory tree, and print the file ids as JSON.",
        details: """
            weed upload -master=localhost:9333 file1 file2
            weed upload -master=localhost:9333 -dir=./pictures -include='*.jpg' -exclude=/drafts/
            weed upload -master=localhost:9333 -dir=./pictures -list=pictures.tsv
            weed upload -master=localhost:9333 -name=backup.tar - < backup.tar

            Files given as arguments get ids in one volume: <fid>, <fid>_1, <fid>_2 and so on. A \
            file larger than -maxMB is split into chunks; the printed id refers to the whole file. \
            Overwriting that id leaves the chunks stored, so delete it first.

            With -dir, each file gets a line with its "path" below the directory, and symbolic \
            links are followed. -o text prints the id, a tab and the path. The patterns of -include \
            and -exclude follow the rules of gitignore, and their paths begin below -dir.

            With -list, the ids go to that file instead, from which `weed download -list` brings \
            the tree back. A second run stores only what is new, changed, lost or damaged, and \
            prints such a file's earlier id if that stays stored.

            After SIGINT or SIGTERM, the command prints what it has stored, and deletes the chunks \
            of unfinished files. A second signal ends it at once.
            """, DryRun.option(UploadCommand.init))

    let transfer: TransferFlags
    let dir: String?
    let include, exclude: [String]
    let maxMB: Int
    let uploadOptions: UploadOptions
    let name: String?
    let format: OutputFormat
    let files: [String]

    init(_ flags: FlagReader) {
        transfer = TransferFlags(
            flags,
            listHelp: "With -dir: record the tree in this file, and skip the files that it has.")
        flags.accept("recursive", for: "r")
        let isRecursive = flags.commandLineOnly { $0.isOn("r", "Take the one argument as -dir.") }
        let dir = flags.local { $0.path("dir", "Upload all files in this directory, recursively.") }
        include = flags.values(
            "include", "With -dir: only files that match this pattern, such as *.pdf. Repeatable.")
        exclude = flags.local {
            $0.values(
                "exclude",
                "With -dir: leave out the files and directories that match this pattern. Repeatable."
            )
        }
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
        name = flags.local {
            $0.optional("name", "The name to store a single file or pipe under. Default: its own.")
        }
        format = OutputFormat(flags, default: transfer.list == nil ? .json : .text)
        let files = flags.arguments(
            "files", isRequired: false, "Files or pipes to upload; - is standard input.")
        (self.dir, self.files) =
            isRecursive && dir == nil && files.count == 1 ? (files[0], []) : (dir, files)
        if self.dir == nil, include.contains(where: { !$0.isEmpty }) {
            flags.warn("-include has no effect without -dir")
        }
    }

    /// The maximum value of `-maxMB`, since a chunk must fit in one volume.
    static let chunkLimitMB = 30_000
    /// The maximum number of file ids per assign request.
    static let assignLimit = 1000

    func check() throws {
        try transfer.check()
        try OutputPath.check(transfer.list ?? "", flag: "list")
        guard dir != nil || (transfer.list == nil && exclude.allSatisfy(\.isEmpty)) else {
            throw UsageError("-list and -exclude need -dir=<directory>")
        }
        _ = try (Self.parse(include, flag: "include"), Self.parse(exclude, flag: "exclude"))
        guard dir == nil || files.isEmpty else {
            throw UsageError("specify files or -dir=<directory>, not both")
        }
        guard dir != nil || !files.isEmpty else {
            throw UsageError("nothing to upload: specify files, or a directory with -dir")
        }
        guard name == nil || (files.count == 1 && name != "") else {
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
        try AdminSession.running(transfer.master) { try await $0.checkRoom(for: uploadOptions) }
        func add(_ path: String) {
            preview.add(path) {
                "would be uploaded (\(try ChunkReader.size(of: path).map(Quantity.size) ?? "a stream"))"
            }
        }
        guard let dir else { return files.forEach(add) }
        let tree = try openTree(dir)
        if let list = transfer.list {
            return try transfer.withClient { client in
                let totals = try await TreeUpload(
                    tree, list: list, uploader(client, ProgressBar("check")), isDryRun: true
                ) { file in
                    preview.add(file.path ?? file.fileName) {
                        if let error = file.error { throw CommandFailure(error) }
                        return "would be uploaded (\(Quantity.size(file.size)))"
                            + (file.loss.map { " again: \($0)" } ?? "")
                    }
                }.run(parallel: transfer.parallel)
                await noteUnappliedFlags(totals, client)
                if let obstacle = totals.obstacle { throw obstacle }
            }
        }
        for entry in tree {
            switch entry {
            case .directory: break
            case .file(let path): add(path)
            case .unreadable(let path, let why): preview.add(path) { throw CommandFailure(why) }
            }
        }
    }

    func run() throws {
        try InterruptCleanup.finishing(stop: { [patience = transfer.patience] in patience.stop() })
        {
            let progress = ProgressBar("upload")
            defer { progress.finish() }
            try transfer.withClient { client in
                let uploader = uploader(client, progress)
                do {
                    try await upload(with: uploader)
                } catch {
                    await uploader.cleanUp()
                    throw error
                }
                await uploader.cleanUp()
            }
        }
    }

    private func uploader(_ client: ClusterClient, _ progress: ProgressBar) -> Uploader {
        Uploader(
            cluster: client, uploadOptions: uploadOptions,
            chunkBytes: maxMB > 0 ? UInt64(maxMB) << 20 : nil, progress: progress)
    }

    private func openTree(_ directory: String) throws -> FileTree {
        func patterns(_ texts: [String], flag: String) throws -> PathPatterns {
            let patterns = try Self.parse(texts, flag: flag)
            for text in patterns.strays(in: directory) {
                TerminalConsole.terminal.notice(
                    "-\(flag)=\(text) matches nothing: a pattern with a slash begins below \(directory)"
                )
            }
            for text in texts where text.contains(",") && !text.contains("\\,") {
                TerminalConsole.terminal.notice(
                    "-\(flag)=\(text) is one pattern: repeat the flag for several, or write \\, for a comma"
                )
            }
            return patterns
        }
        return try FileTree(
            directory, included: patterns(include, flag: "include"),
            excluded: patterns(exclude, flag: "exclude"))
    }

    private static func parse(_ texts: [String], flag: String) throws -> PathPatterns {
        do {
            return try PathPatterns(texts)
        } catch {
            throw UsageError("-\(flag)=\(error)")
        }
    }

    private func noteUnappliedFlags(_ totals: TreeTotals, _ client: ClusterClient) async {
        guard totals.obstacle == nil, !client.patience.isStopped else { return }
        let flags = UnappliedFlags(options: uploadOptions, client: client)
        for notice in await flags.notices(for: totals.unchangedByVolume) {
            TerminalConsole.terminal.notice(notice)
        }
    }

    /// Whether no further file may be stored.
    ///
    /// That includes a failed output, because a file whose id is not printed could never be read or
    /// deleted.
    private var mustStop: Bool { transfer.patience.isStopped || Terminal.outputFailure != nil }

    private func upload(with uploader: Uploader) async throws {
        guard let dir else { return try conclude(failed: await uploadFiles(uploader)) }
        let tree = try openTree(dir)
        if !tree.contains(where: { _ in true }) {
            TerminalConsole.terminal.notice(
                "\(dir) has no files"
                    + (include.isEmpty ? "" : " that match -include"))
        }
        if Terminal.showsStatus { UploadCommand.measure(tree, for: uploader.progress) }
        guard let list = transfer.list else {
            return try conclude(failed: await uploadTree(tree, uploader))
        }
        let totals = try await TreeUpload(tree, list: list, uploader, isDryRun: false) { file in
            if format == .json || file.error != nil {
                return UploadResult.print([file], as: format)
            }
            guard file.earlierFid != nil || file.loss != nil else { return }
            let cause = file.loss.map { "was stored again (\($0))" } ?? "has changed"
            let rest = file.earlierFid.map { "; its earlier id \($0) stays stored" } ?? ""
            Terminal.out(Terminal.line("\(file.path ?? "") \(cause)\(rest)"))
        }.run(parallel: transfer.parallel)
        await noteUnappliedFlags(totals, uploader.cluster)
        try transfer.conclude(totals, "uploaded")
    }

    private func conclude(failed: Int) throws {
        guard !transfer.patience.isStopped else {
            throw CommandFailure("interrupted; only the files whose ids were printed are stored")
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
            for batch in files.batches(of: UploadCommand.assignLimit) where !mustStop {
                let assignment = try await uploader.cluster.assign(
                    uploader.uploadOptions, count: batch.count)
                let numbered = batch.enumerated().lazy.prefix { _ in !mustStop }
                await Window.inOrder(numbered, width: transfer.parallel) {
                    [name] number, path in
                    await uploader.store(argument: path, as: name, at: assignment.at(number))
                } deliver: {
                    results.append($0)
                    if format == .text { UploadResult.print([$0], as: format) }
                }
            }
        } catch {
            if format == .json, !results.isEmpty { UploadResult.print(results, as: format) }
            throw CommandFailure(error.description)
        }
        if format == .json { UploadResult.print(results, as: format) }
        return results.count { $0.error != nil }
    }

    /// Uploads a directory tree, prints one line per file, and returns the number of failures.
    private func uploadTree(_ tree: FileTree, _ uploader: Uploader) async -> Int {
        var failed = 0
        let entries = tree.lazy.prefix { _ in !mustStop }
        await Window.inOrder(entries, width: transfer.parallel) { entry in
            switch entry {
            case .unreadable(let path, let why):
                return UploadResult(fileName: path, error: why, path: tree.relative(path))
            case .file(let path), .directory(let path):
                var result = await uploader.store(file: path)
                result.path = tree.relative(path)
                return result
            }
        } deliver: { result in
            UploadResult.print([result], as: format)
            if result.error != nil { failed += 1 }
            let path = result.path ?? ""
            guard result.error == nil,
                path != PathText.shown(format == .text ? Terminal.line(path) : path)
            else { return }
            TerminalConsole.terminal.notice(
                "the path of \(result.fid) cannot be printed exactly; -list would keep it")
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
