internal import ClusterClient
internal import CommandSupport
internal import Flags
internal import Platform
internal import ReplicaControl

/// `weed download`: fetches files by their ids.
struct DownloadCommand: Previewable {
    static let command = Command(
        "download", "Download files by id, under their stored names.",
        details: """
            weed download -master=localhost:9333 -dir=./fetched 3,01637037d6 4,02deadbeef

            A file without a stored name, or with the name of an earlier argument, is named after \
            its id. A file that an earlier run left in -dir is replaced, so save whole volumes with \
            `weed export`. Chunked files are reassembled. -o json prints each file's path or error.
            """, DryRun.option(DownloadCommand.init))

    let master: MasterList
    let dir: String
    let isVerbose, usesPublicURL: Bool
    let format: OutputFormat
    let fids: [String]

    init(_ flags: FlagReader) {
        master = MasterList(flags)
        dir = flags.local {
            $0.path("dir", default: ".", "Destination directory; created if it is missing.")
        }
        isVerbose = flags.isOn("debug", "Log every request to standard error.")
        usesPublicURL = flags.usesPublicURL
        format = OutputFormat(flags)
        fids = flags.arguments("fids", isRequired: true, "File ids.")
    }

    /// The maximum number of concurrent downloads.
    static let parallelFiles = 4

    private typealias Outcome = (fid: String, result: Result<String, ClusterError>)

    var makesCopies: Bool { true }

    func preview(_ preview: Preview) throws {
        try OutputPath.checkWritable(directory: dir)
        try ClusterClient.with(
            masters: master, console: .terminal, isVerbose: isVerbose, usesPublicURL: usesPublicURL
        ) {
            client async throws(CommandFailure) in
            let downloader = Downloader(
                cluster: client, directory: dir.isEmpty ? "." : dir, progress: nil)
            for fid in fids {
                await preview.ask(fid) {
                    let path = try await downloader.path(for: fid)
                    return "would \(PosixDisk().exists(path) ? "replace" : "be saved as") \(path)"
                }
            }
        }
    }

    func run() throws {
        InterruptCleanup.install()
        let (directory, fids) = (dir.isEmpty ? "." : dir, fids)
        do throws(ClusterError) {
            try TargetFile.prepare(directory)
        } catch {
            throw CommandFailure(error.description)
        }
        // A file's size is known only once its download begins, so show progress in bytes only if
        // all downloads begin at once.
        let countsBytes = fids.count <= DownloadCommand.parallelFiles
        let bar =
            countsBytes
            ? ProgressBar("download")
            : ProgressBar("download", total: UInt64(fids.count), unit: .items("files"))
        defer { bar.finish() }
        let outcomes = try ClusterClient.with(
            masters: master, console: .terminal, isVerbose: isVerbose, usesPublicURL: usesPublicURL
        ) {
            client async throws(CommandFailure) in
            let downloader = Downloader(
                cluster: client, directory: directory, progress: countsBytes ? bar : nil)
            var outcomes: [Outcome] = []
            await OrderedWork.run(fids, parallel: DownloadCommand.parallelFiles) { fid -> Outcome in
                let result = await downloader.fetch(fid)
                return (fid, result)
            } deliver: { outcome in
                if !countsBytes { bar.advance() }
                if case .failure(let error) = outcome.result { Terminal.error("weed: \(error)") }
                outcomes.append(outcome)
            }
            return outcomes
        }
        if format == .json { Terminal.out(DownloadCommand.json(outcomes)) }
        let failed = outcomes.count { if case .failure = $0.result { true } else { false } }
        guard failed == 0 else {
            throw CommandFailure("\(failed) of \(fids.count) files were not downloaded; see above")
        }
    }

    private static func json(_ outcomes: [Outcome]) -> String {
        var json = JSONWriter()
        json.array { list in
            for outcome in outcomes {
                list.object {
                    $0.field("fid", outcome.fid)
                    switch outcome.result {
                    case .success(let path): $0.field("path", path)
                    case .failure(let error): $0.field("error", error.description)
                    }
                }
            }
        }
        return json.text
    }
}
