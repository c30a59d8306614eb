import ClusterClient
import CommandSupport
import Flags
import Model
import Platform
import ReplicaControl

/// `weed download`: fetches files by their ids.
struct DownloadCommand: Previewable {
    static let command = Command(
        "download", "Download files by id, or the tree of a list.",
        details: """
            weed download -master=localhost:9333 -dir=./fetched 3,01637037d6 4,02deadbeef
            weed download -master=localhost:9333 -to=picture.jpg 3,01637037d6
            weed download -master=localhost:9333 -list=pictures.tsv -dir=./pictures

            A file gets its stored name. Without one, or with the name of an earlier argument, it is \
            named after its id. An existing file is replaced, with a notice. Chunked files are \
            reassembled, and a broken transfer continues. -o json prints each file's path or error.

            With -list, files get their paths, times and modes back. Those that -dir has with the \
            same size and time are skipped, so a second run continues the first.
            """, DryRun.option(DownloadCommand.init))

    let transfer: TransferFlags
    let dir: String
    let target: String?
    let format: OutputFormat
    let arguments: [String]

    init(_ flags: FlagReader) {
        transfer = TransferFlags(
            flags, listHelp: "Download the tree of this list from weed upload.")
        let dir = flags.local {
            $0.path(
                "dir", default: ".", for: .output,
                "Destination directory; created if it is missing.")
        }
        self.dir = dir.isEmpty ? "." : dir
        target = flags.commandLineOnly {
            $0.path("to", "Save the one file under this path; - is standard output.")
        }
        flags.advise(on: "o", "To name the downloaded file, use -to.")
        format = OutputFormat(flags)
        arguments = flags.fileArguments(isRequired: transfer.list == nil)
    }

    func check() throws {
        try transfer.check()
        guard transfer.list == nil || arguments.isEmpty else {
            throw UsageError("specify file ids or -list, not both")
        }
        guard let target else { return }
        guard arguments.count == 1, dir == ".", !target.isEmpty, !target.hasSuffix("/") else {
            throw UsageError("-to names the file for one id; for a directory, use only -dir")
        }
        guard target != "-" || format == .text else {
            throw UsageError("-to=- leaves no room for -o json")
        }
        try OutputPath.check(target, flag: "to")
    }

    private func ids() throws -> [String] {
        let ids = try FileArguments.ids(in: arguments)
        guard target == nil || ids.count == 1 else {
            throw UsageError("-to needs one id, but got \(ids.count)")
        }
        return ids
    }

    /// The result of downloading one file, which on success is its path.
    private typealias Outcome = FileOutcome<String>

    var makesCopies: Bool { true }

    func preview(_ preview: Preview) throws {
        if target == nil { try OutputPath.checkWritable(directory: dir) }
        let fids = try ids()
        try transfer.withClient { client in
            if let list = transfer.list {
                let totals = try await TreeDownload(
                    list: list, to: dir, client, progress: nil, isDryRun: true
                ) { file in
                    preview.add(file.fid) {
                        if let error = file.error { throw CommandFailure(error) }
                        return "would \(file.replaces ? "replace" : "be saved as") \(file.path)"
                    }
                }.run(parallel: transfer.parallel)
                if let obstacle = totals.obstacle { throw obstacle }
            }
            let downloader = Downloader(cluster: client, directory: dir, progress: nil)
            for fid in fids {
                await preview.ask(fid) {
                    let stored = try await downloader.path(for: fid)
                    let path = target ?? stored
                    return "would \(PosixDisk().exists(path) ? "replace" : "be saved as") \(path)"
                }
            }
        }
    }

    func run() throws {
        InterruptCleanup.install()
        if let list = transfer.list { return try downloadTree(list) }
        let fids = try ids()
        guard let target else { return try download(fids) }
        let bar = target == "-" ? nil : ProgressBar("download")
        defer { bar?.finish() }
        try transfer.withClient {
            try await Downloader(cluster: $0, directory: dir, progress: bar).fetch(
                fids[0], to: target)
        }
        if format == .json {
            Terminal.out(DownloadCommand.json([Outcome(fid: fids[0], result: .success(target))]))
        }
    }

    private func downloadTree(_ list: String) throws {
        let bar = ProgressBar("download")
        defer { bar.finish() }
        let totals = try transfer.withClient { client in
            try await TreeDownload(list: list, to: dir, client, progress: bar, isDryRun: false) {
                file in
                let failure = file.error.map { ClusterError.local(path: file.path, why: $0) }
                if let failure { TerminalConsole.terminal.notice(failure.description) }
                if file.replaces { TerminalConsole.terminal.notice("replaced \(file.path)") }
                guard format == .json else { return }
                Terminal.out(
                    DownloadCommand.json([
                        Outcome(
                            fid: file.fid,
                            result: failure.map { .failure($0) } ?? .success(file.path))
                    ]))
            }.run(parallel: transfer.parallel)
        }
        try transfer.conclude(totals, "downloaded")
    }

    private func download(_ fids: [String]) throws {
        do throws(ClusterError) {
            try TargetFile.prepare(dir)
        } catch {
            throw CommandFailure(error.description)
        }
        // A file's size is known only once its download begins, so show progress in bytes only if
        // all downloads begin at once.
        let countsBytes = fids.count <= transfer.parallel
        let bar =
            countsBytes
            ? ProgressBar("download")
            : ProgressBar("download", total: UInt64(fids.count), unit: .items("files"))
        defer { bar.finish() }
        let outcomes = try transfer.withClient { client in
            let downloader = Downloader(
                cluster: client, directory: dir, progress: countsBytes ? bar : nil)
            var outcomes: [Outcome] = []
            await Window.inOrder(fids, width: transfer.parallel) { fid -> Outcome in
                let result = await downloader.fetch(fid)
                return Outcome(fid: fid, result: result)
            } deliver: { outcome in
                if !countsBytes { bar.advance() }
                if case .failure(let error) = outcome.result { Terminal.error("weed: \(error)") }
                outcomes.append(outcome)
            }
            return outcomes
        }
        if format == .json { Terminal.out(DownloadCommand.json(outcomes)) }
        try Outcome.requireSuccess(outcomes, "downloaded")
    }

    private static func json(_ outcomes: [Outcome]) -> String {
        Outcome.json(outcomes, successKey: "path")
    }
}
