import Glibc
import Model
import Platform
import Locks

/// Uploads the files of a tree that are new, changed or lost, and adds them to a list.
package final class TreeUpload: Sendable {
    /// What a local file needs.
    private enum Need {
        /// The file is stored under this id.
        case nothing(FileID)
        /// The file has to be uploaded.
        ///
        /// `earlier` is the id of an older version that stays stored, and `loss` says why the
        /// listed copy is unusable.
        case upload(earlier: FileID? = nil, loss: ClusterError? = nil)
    }

    private let tree: FileTree
    private let uploader: Uploader
    private let checker: FileChecker
    private let list: ListFile?
    private let index: ListIndex?
    private let isDryRun: Bool
    private let report: @Sendable (UploadResult) -> Void
    private let totals = Mutex(TreeTotals())

    /// Reads the list.
    ///
    /// `report` gets each file that is stored, would be stored in a dry run, or fails, one at a
    /// time.
    package init(
        _ tree: FileTree, list path: String, _ uploader: Uploader, isDryRun: Bool,
        report: @escaping @Sendable (UploadResult) -> Void
    ) throws(ClusterError) {
        var tree = tree
        var uploader = uploader
        // Directories are listed only without `-include`, or downloading a selection of files would
        // create them all.
        tree.listsDirectories = tree.included.isEmpty
        uploader.isExact = true
        self.tree = tree
        self.uploader = uploader
        // The checks get a patience of their own, so that uploads still wait for an election after
        // the checks have given up on a volume.
        var checking = uploader.cluster
        checking.patience = Patience(within: checking.patience)
        checker = FileChecker(checking)
        self.isDryRun = isDryRun
        self.report = report
        list =
            isDryRun && !PosixDisk().exists(path) ? nil : try ListFile(path, isWritable: !isDryRun)
        index = try list?.readIndex(prepares: !isDryRun)
    }

    private var patience: Patience { uploader.cluster.patience }

    package func run(parallel: Int) async throws(ClusterError) -> TreeTotals {
        func mayGoOn() -> Bool { !patience.isStopped && totals.withLock { $0.obstacle == nil } }
        await Window.run(tree, width: parallel, while: mayGoOn) { await self.take($0) }
        if !isDryRun { try list?.sync() }
        return totals.withLock { $0 }
    }

    private func take(_ entry: FileTree.Entry) async {
        switch entry {
        case .unreadable(let path, let why): fail(path, .local(path: path, why: why))
        case .file(let path), .directory(let path):
            do {
                try await update(path)
            } catch {
                fail(path, error)
            }
        }
    }

    /// Uploads one file if necessary, and brings the line of a file or directory up to date.
    private func update(_ path: String) async throws(ClusterError) {
        var status = stat()
        guard unsafe stat(PathText.path(path), &status) == 0 else {
            throw .local(path, code: errno)
        }
        guard list?.isSameFile(as: status) != true else { return }
        let attributes = FileAttributes(status)
        let name = PathText.bytes(tree.relative(path))
        let listed = index?[name]
        var entry = ListEntry(
            path: name, version: (listed?.version ?? 0) + 1, attributes: attributes)
        if status.st_mode & S_IFMT != S_IFDIR {
            switch try await need(of: path, attributes, listed: listed) {
            case .upload(let earlier, let loss):
                return try await store(path, entry, replacing: earlier, loss: loss)
            case .nothing(let id):
                entry.id = id
                uploader.progress.advance(attributes.size)
                totals.withLock {
                    $0.unchanged += 1
                    $0.unchangedByVolume[id.volume, default: 0] += 1
                }
            }
        } else if let id = listed?.id {
            uploader.cluster.console?.notice(
                "\(path) is a directory now; its earlier id \(id) stays stored")
        }
        // The list keeps the exact time, which a copy of the tree may have rounded.
        if let exact = listed?.attributes, exact.isSaved(as: attributes) {
            entry.attributes?.nanoseconds = exact.nanoseconds
        }
        if listed?.attributes != entry.attributes || listed?.id != entry.id { try record(entry) }
    }

    /// Compares a file with its line and its stored copy; throws if that cannot be checked.
    private func need(of path: String, _ local: FileAttributes, listed: ListIndex.Row?)
        async throws(ClusterError) -> Need
    {
        guard let listed, let id = listed.id else { return .upload() }
        // A line of `-o text` has no attributes, so the file is compared with the size and time
        // that the server has.
        let hasAttributes = listed.attributes.mode != nil
        let isChanged = hasAttributes && !listed.attributes.isSaved(as: local)
        do {
            if isChanged {
                _ = try await checker.head(id.description)
                return .upload(earlier: id)
            }
            let stored = FileDetails(try await checker.check(id.description))
            let isSame =
                stored.size == local.size
                && (hasAttributes || stored.modified == Int64(local.seconds))
            return isSame ? .nothing(id) : .upload(earlier: id)
        } catch {
            guard !patience.isStopped else { throw .interrupted }
            let earlier = error.status == 404 ? nil : id
            if isChanged { return .upload(earlier: earlier) }
            if error.provesLoss { return .upload(earlier: earlier, loss: error) }
            if error.concernsAllFiles { throw error }
            throw .local(path: path, why: "its stored copy could not be checked: \(error)")
        }
    }

    /// Uploads a file, adds its line to the list, and reports it.
    private func store(
        _ path: String, _ entry: ListEntry, replacing earlier: FileID?, loss: ClusterError?
    ) async throws(ClusterError) {
        var entry = entry
        var result = UploadResult(fileName: path, size: entry.attributes?.size ?? 0)
        if !isDryRun { result = await uploader.store(file: path) }
        if let failure = result.failure { throw failure }
        entry.id = try? FileID(result.fid)
        guard entry.id != nil || isDryRun else { throw .badFileID(result.fid) }
        // The copy of a changing file may be a mix of two versions, and must not replace a good one.
        if !isDryRun, let now = try? SourceFile.status(path),
            entry.attributes?.hasContent(of: FileAttributes(now)) == false
        {
            await uploader.discard(result)
            throw .local(path: path, why: "changed during its upload, so it was not stored")
        }
        entry.attributes?.size = result.size
        try record(entry)
        result.path = tree.relative(path)
        result.earlierFid = earlier?.description
        result.loss = loss?.description
        totals.withLock { [result] totals in
            totals.transferred += 1
            totals.bytes += result.size
            report(result)
        }
    }

    /// Appends a line to the list; a failure ends the run, because later uploads could not be
    /// listed either.
    private func record(_ entry: ListEntry) throws(ClusterError) {
        guard !isDryRun else { return }
        do {
            try list?.append(entry)
        } catch {
            totals.withLock { $0.obstacle = error }
            uploader.cluster.console?.notice("the list may lack this line: \(entry.line)")
            throw error
        }
    }

    /// Reports a failed file, or ends the run if all further files would fail too.
    private func fail(_ path: String, _ error: ClusterError) {
        guard error != .interrupted else { return }
        let isGeneral =
            error.concernsAllFiles || error.status == 503
            || (error.isRetryable && patience.hasRunOut)
        totals.withLock { totals in
            totals.failed += 1
            guard !isGeneral else {
                totals.obstacle = totals.obstacle ?? error
                return
            }
            report(
                UploadResult(
                    fileName: ChunkReader.name(of: path), error: "\(error)",
                    path: tree.relative(path)))
        }
    }
}
