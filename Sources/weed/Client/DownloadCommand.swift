internal import Flags
internal import HTTPClient
internal import Model
internal import Platform
internal import Synchronization

/// `weed download`: fetches files by their ids.
struct DownloadCommand: Runnable {
    static let command = Command(
        "download", "Download files by id, under their stored names.",
        details: """
            weed download -master=localhost:9333 -dir=./fetched 3,01637037d6 4,02deadbeef

            A file without a stored name, or with the name of an earlier file, is named after its \
            id. Chunked files are reassembled.
            """, DownloadCommand.init)

    let master: MasterList
    let dir: String
    let isVerbose: Bool
    let fids: [String]

    init(_ flags: FlagReader) {
        master = MasterList(flags)
        dir = flags.local { $0.value("dir", default: ".", "Destination directory.") }
        isVerbose = flags.isOn("debug", "Log every request to standard error.")
        fids = flags.arguments("fids", isRequired: true, "File ids.")
    }

    /// Files under way at once.
    static let parallelFiles = 4

    func run() throws {
        let command = self
        let failed = try ClusterClient.with(masters: master, isVerbose: isVerbose) {
            client async throws(CommandFailure) in
            let downloader = Downloader(cluster: client, directory: command.dir)
            var failed = 0
            await Work.inOrder(command.fids, parallel: DownloadCommand.parallelFiles) { fid in
                await downloader.fetch(fid)
            } deliver: { error in
                guard let error else { return }
                failed += 1
                Terminal.error("weed: \(error)")
            }
            return failed
        }
        guard failed == 0 else {
            throw CommandFailure("\(failed) of \(fids.count) files were not downloaded; see above")
        }
    }
}

/// Fetches files into a directory.
final class Downloader: Sendable {
    private let cluster: ClusterClient
    private let directory: String
    /// Names given in this run.
    private let names = Mutex<Set<String>>([])

    /// Files go to `directory`.
    init(cluster: ClusterClient, directory: String) {
        self.cluster = cluster
        self.directory =
            directory.count > 1 && directory.hasSuffix("/")
            ? String(directory.dropLast()) : directory
    }

    /// Fetches one file; returns why it is not there.
    func fetch(_ fid: String) async -> ClusterError? {
        do throws(ClusterError) {
            do { _ = try FileID(fid) } catch { throw ClusterError.badFileID(fid) }
            let places = try await cluster.locate(fid, forReading: true)
            var failure = ClusterError.badFileID(fid)
            for url in places.urls {
                do throws(ClusterError) {
                    try await fetch(fid, from: url, token: places.token)
                    return nil
                } catch {
                    if case .local = error { throw error }
                    failure = error
                }
            }
            throw failure
        } catch {
            return error
        }
    }

    private func fetch(_ fid: String, from url: String, token: String?) async throws(ClusterError) {
        let what = "downloading \(fid)"
        var request = ClusterRequest(url, "/\(fid)")
        request.authorize(token)
        let file = try TargetFile(in: directory)
        let answer = try await cluster.save(what, request, in: file)
        guard answer.status == 200 else {
            throw .refused(
                what: what, address: url, status: answer.status,
                text: answer.status == 404 ? "no such file" : answer.text)
        }
        let disposition = answer.head.header("content-disposition") ?? ""
        try file.finish(as: claim(DispositionName.parse(disposition) ?? fid, fid))
    }

    /// Whether a server that keeps its data in the directory could mistake a file for its own.
    private func isReserved(_ name: String) -> Bool {
        let disk = PosixDisk()
        guard disk.exists("\(directory)/vol_dir.uuid") else { return false }
        let extensions = "dat|idx|vif|cp[cdx]|held|note|incoming|ec[0-9a-z]+|\\d+\\.lmdb(-lock)?"
        let own = "(.*_)?\\d+\\.(\(extensions))|cluster\\.json|state\\.pb|copies\\..*|security\\..*"
        let pattern = try? Regex(own).matchingSemantics(.unicodeScalar)
        return disk.exists("\(directory)/\(name)")
            || pattern.flatMap { name.wholeMatch(of: $0) } != nil
    }

    /// A name that no other file of this run has, and no file of a server.
    private func claim(_ name: String, _ fid: String) -> String {
        let isReserved = isReserved(name)
        return names.withLock { names in
            let chosen = isReserved || names.contains(name) ? "\(name)-\(fid)" : name
            names.insert(chosen)
            return chosen
        }
    }
}
