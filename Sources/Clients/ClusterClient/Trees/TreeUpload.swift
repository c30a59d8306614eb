internal import Glibc
internal import Model
internal import Platform
internal import Synchronization

/// Stores the files of a tree that a list lacks, or that have changed, and adds them to the list.
package final class TreeUpload: Sendable {
    private let tree: FileTree
    private let uploader: Uploader
    private let reader: FileReader
    private let list: ListFile?
    private let index: ListIndex?
    private let isDryRun: Bool
    private let report: @Sendable (UploadResult) -> Void
    private let totals = Mutex(TreeTotals())

    /// Reads the list; `report` gets each file that is stored, would be or fails, one at a time.
    package init(
        _ tree: FileTree, list path: String, _ uploader: Uploader, isDryRun: Bool,
        report: @escaping @Sendable (UploadResult) -> Void
    ) throws(ClusterError) {
        var (tree, uploader) = (tree, uploader)
        // A selection of files should not come back with every directory.
        (tree.listsDirectories, uploader.isExact) = (tree.pattern.isEmpty, true)
        (self.tree, self.uploader, reader) = (tree, uploader, FileReader(uploader.cluster))
        (self.isDryRun, self.report) = (isDryRun, report)
        list =
            isDryRun && !PosixDisk().exists(path) ? nil : try ListFile(path, isWritable: !isDryRun)
        index = try list?.readIndex(prepares: !isDryRun)
    }

    private var patience: Patience { uploader.cluster.patience }

    package func run(parallel: Int) async throws(ClusterError) -> TreeTotals {
        var rest = tree
        await Work.runAll(parallel: parallel) {
            guard !patience.isStopped, totals.withLock({ $0.obstacle == nil }),
                let entry = rest.next()
            else { return nil }
            return { await self.take(entry) }
        }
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

    private func update(_ path: String) async throws(ClusterError) {
        var status = stat()
        guard unsafe stat(PathText.path(path), &status) == 0 else {
            throw .local(path, code: errno)
        }
        guard list?.isSameFile(as: status) != true else { return }
        let (attributes, name) = (FileAttributes(status), PathText.bytes(tree.relative(path)))
        let listed = index?[name]
        var entry = ListEntry(
            path: name, version: (listed?.version ?? 0) + 1, attributes: attributes)
        if status.st_mode & S_IFMT != S_IFDIR {
            var earlier: FileID?
            if let listed, let id = listed.id, let stored = try await details(of: id) {
                // A line of `-o text` has no attributes, but the server has the size and the second.
                let isSame =
                    listed.attributes.mode == nil
                    ? stored.modified == Int64(attributes.seconds)
                    : listed.attributes.hasContent(of: attributes)
                if isSame, stored.size == attributes.size { entry.id = id } else { earlier = id }
            }
            guard entry.id != nil else { return try await store(path, entry, replacing: earlier) }
            uploader.progress.advance(attributes.size)
            totals.withLock { $0.unchanged += 1 }
        } else if let id = listed?.id {
            uploader.cluster.console?.notice(
                "\(path) is a directory now; its earlier id \(id) stays stored")
        }
        if listed?.attributes != attributes || listed?.id != entry.id { try record(entry) }
    }

    /// Returns `nil` if a listed file has been deleted, has expired, or is in another cluster.
    private func details(of id: FileID) async throws(ClusterError) -> FileDetails? {
        do {
            return FileDetails(try await reader.head(id.description).head)
        } catch {
            guard error.status == 404 else { throw error }
            return nil
        }
    }

    private func store(_ path: String, _ entry: ListEntry, replacing earlier: FileID?)
        async throws(ClusterError)
    {
        var (entry, result) = (
            entry, UploadResult(fileName: path, size: entry.attributes?.size ?? 0)
        )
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
        (result.path, result.earlierFid) = (tree.relative(path), earlier?.description)
        totals.withLock { [result] totals in
            (totals.transferred, totals.bytes) = (
                totals.transferred + 1, totals.bytes + result.size
            )
            report(result)
        }
    }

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

    private func fail(_ path: String, _ error: ClusterError) {
        guard error != .interrupted else { return }
        let isGeneral =
            error.concernsAllFiles || error.status == 503 || error.isRetryable && patience.hasRunOut
        totals.withLock { totals in
            totals.failed += 1
            guard !isGeneral else { return totals.obstacle = totals.obstacle ?? error }
            report(
                UploadResult(
                    fileName: ChunkReader.name(of: path), error: "\(error)",
                    path: tree.relative(path)))
        }
    }
}
