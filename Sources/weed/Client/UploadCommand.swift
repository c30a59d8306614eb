internal import Flags
internal import Platform

/// `weed upload`: stores files and prints where.
struct UploadCommand: Runnable {
    static let command = Command(
        "upload", "Upload files or a directory tree, and print the file ids as JSON.",
        details: """
            weed upload -master=localhost:9333 file1 file2
            weed upload -master=localhost:9333 -dir=./pictures -include='*.jpg'

            Files given as arguments get ids in one volume: <fid>, <fid>_1, <fid>_2 and so on. A \
            file larger than -maxMB is split into chunks; the printed id refers to the whole file.
            """, UploadCommand.init)

    let master: MasterList
    let dir: String?
    let include: String
    let maxMB: Int
    let wish: StorageWish
    let usesPublicURL: Bool
    let isVerbose: Bool
    let files: [String]

    init(_ flags: FlagReader) {
        master = MasterList(flags)
        dir = flags.local { $0.optional("dir", "Upload all files in this directory, recursively.") }
        include = flags.value(
            "include", default: "",
            "With -dir: only files whose names match this pattern, such as *.pdf or ab?d.txt.")
        maxMB = flags.value(
            "maxMB", default: 4,
            "Split files larger than this many megabytes into chunks; 0 disables splitting.")
        wish = StorageWish(
            collection: flags.value("collection", default: "", "The collection to store in."),
            replication: flags.value(
                "replication", default: "",
                "Replication setting, such as 001. Default: the master's -defaultReplication."),
            ttl: flags.value(
                "ttl", default: "", "Time to live (TTL), such as 3m, 4h, 5d, 6w, 7M or 8y."),
            dataCenter: flags.value("dataCenter", default: "", "The data center to store in."),
            disk: flags.value(
                "disk", default: "", "The disk type to store on: hdd, ssd or a tag."))
        usesPublicURL = flags.isOn(
            "usePublicUrl", "Upload to the volume servers' public URLs.")
        isVerbose = flags.isOn("debug", "Log every request to standard error.")
        files = flags.arguments("files", isRequired: false, "Files to upload.")
    }

    /// Largest `-maxMB`: a chunk lies in one volume.
    static let chunkLimitMB = 30_000
    /// Files of a directory under way at once.
    static let parallelFiles = 4
    /// Most file ids taken at once.
    static let assignLimit = 1000

    func check() throws {
        guard dir == nil || files.isEmpty else {
            throw UsageError("specify files or -dir=<directory>, not both")
        }
        guard dir != nil || !files.isEmpty else {
            throw UsageError("nothing to upload: specify files, or a directory with -dir")
        }
        guard maxMB <= UploadCommand.chunkLimitMB else {
            throw UsageError(
                "-maxMB=\(maxMB) exceeds the limit of \(UploadCommand.chunkLimitMB)")
        }
    }

    func run() throws {
        let command = self
        let failed = try ClusterClient.with(masters: master, isVerbose: isVerbose) {
            client async throws(CommandFailure) in
            let uploader = Uploader(
                cluster: client, wish: command.wish,
                chunkBytes: command.maxMB > 0 ? UInt64(command.maxMB) << 20 : nil,
                usesPublicURL: command.usesPublicURL)
            if let dir = command.dir { return try await command.uploadTree(dir, uploader) }
            return try await command.uploadFiles(uploader)
        }
        guard failed == 0 else {
            throw CommandFailure(
                failed == 1
                    ? "1 file was not uploaded; see its \"error\" field"
                    : "\(failed) files were not uploaded; see their \"error\" fields")
        }
    }

    /// Stores the files given; nothing is stored when one of them cannot be read.
    private func uploadFiles(_ uploader: Uploader) async throws(CommandFailure) -> Int {
        var results: [UploadResult] = []
        for start in stride(from: 0, to: files.count, by: UploadCommand.assignLimit) {
            let end = min(files.count, start + UploadCommand.assignLimit)
            do throws(ClusterError) {
                for path in files[start..<end] { try SourceFile.check(path) }
                let place = try await uploader.cluster.assign(uploader.wish, count: end - start)
                let numbered = files[start..<end].enumerated()
                await Work.inOrder(numbered, parallel: UploadCommand.parallelFiles) {
                    number, path in
                    await UploadCommand.upload(path, uploader, at: place.at(number))
                } deliver: {
                    results.append($0)
                }
            } catch {
                if !results.isEmpty { Terminal.out(UploadResult.json(results)) }
                throw CommandFailure(error.description)
            }
        }
        Terminal.out(UploadResult.json(results))
        return results.count { $0.error != nil }
    }

    /// Stores what is below a directory, and prints one line for each file.
    private func uploadTree(
        _ directory: String, _ uploader: Uploader
    ) async throws(CommandFailure) -> Int {
        let tree: FileTree
        do throws(ClusterError) {
            tree = try FileTree(directory, pattern: include)
        } catch {
            throw CommandFailure(error.description)
        }
        var failed = 0
        await Work.inOrder(tree, parallel: UploadCommand.parallelFiles) { entry in
            switch entry {
            case .unreadable(let path, let why): UploadResult(fileName: path, error: why)
            case .file(let path): await UploadCommand.upload(path, uploader)
            }
        } deliver: { result in
            Terminal.out(UploadResult.json([result]))
            if result.error != nil { failed += 1 }
        }
        return failed
    }

    private static func upload(
        _ path: String, _ uploader: Uploader, at place: Assignment? = nil
    ) async -> UploadResult {
        do throws(ClusterError) {
            return await uploader.store(try SourceFile(path), at: place)
        } catch {
            let name = PathText.components(path).last ?? path
            return UploadResult(fileName: name, error: error.description)
        }
    }
}

extension Assignment {
    /// The assignment of the id with the number `index`.
    func at(_ index: Int) -> Assignment {
        Assignment(fid: fid(index), url: url, publicURL: publicURL, token: token)
    }
}
