import Glibc
import Model
import Platform
import Locks

/// Downloads the files of a list that a directory lacks, or has with another size or time.
package final class TreeDownload: Sendable {
    /// The report about a file that was saved, would be saved in a dry run, or has failed.
    package struct Outcome: Sendable {
        package let fid: String
        package let path: String
        /// Whether a local file of that name existed.
        package var replaces = false
        package var error: String?
    }

    private let list: ListFile
    private let index: ListIndex
    private let directory: String
    /// The directory, which is `nil` in a dry run if it does not exist.
    private let root: OpenDirectory?
    private let reader: FileReader
    private let checker: FileChecker
    private let progress: (any ProgressMeter)?
    private let isDryRun: Bool
    private let report: @Sendable (Outcome) -> Void
    private let totals = Mutex(TreeTotals())
    /// The directory that was opened last, because consecutive files of a list are mostly in the
    /// same one.
    private let recent = Mutex<(names: [ArraySlice<UInt8>], directory: OpenDirectory)?>(nil)

    /// Checks the whole list before anything is written; `report` gets one outcome at a time.
    package init(
        list path: String, to directory: String, _ cluster: ClusterClient,
        progress: (any ProgressMeter)?,
        isDryRun: Bool, report: @escaping @Sendable (Outcome) -> Void
    ) throws(ClusterError) {
        list = try ListFile(path, isWritable: false)
        index = try list.readIndex()
        self.directory = directory
        reader = FileReader(cluster)
        self.progress = progress
        checker = FileChecker(cluster)
        self.isDryRun = isDryRun
        self.report = report
        if !isDryRun { try TargetFile.prepare(directory) }
        do {
            root = isDryRun && !PosixDisk().exists(directory) ? nil : try OpenDirectory(directory)
        } catch {
            throw .local(directory, code: error.code)
        }
        guard root?.holdsVolumes != true, !StoreFiles.holdsMaster(directory) else {
            throw .local(path: directory, why: "a server keeps its data here; choose another -dir")
        }
    }

    /// Downloads the files, at most `parallel` at a time, and syncs the file system at the end.
    package func run(parallel: Int) async throws(ClusterError) -> TreeTotals {
        progress?.addToTotal(index.bytes)
        var cursor = try list.makeCursor()
        // An error in the list lets the downloads that are under way finish.
        var failure: ClusterError?
        let files = AnyIterator { [self] () -> (FileID, ListEntry, Int)? in
            do throws(ClusterError) {
                while totals.withLock({ $0.obstacle == nil }), let (entry, line) = try cursor.next()
                {
                    if let id = entry.id, index.isCurrent(entry, line: line) {
                        return (id, entry, line)
                    }
                }
            } catch {
                failure = error
            }
            return nil
        }
        await Window.run(files, width: parallel) { id, entry, line in
            do throws(ClusterError) {
                try await self.restore(id, entry)
            } catch {
                self.fail(entry, line: line, error)
            }
        }
        if let failure { throw failure }
        if let root, !isDryRun {
            try finishDirectories()
            guard Descriptor.syncFileSystem(of: root.descriptor) else {
                throw .local(directory, code: errno)
            }
        }
        return totals.withLock { $0 }
    }

    /// Downloads one file, unless the directory already has it; then only its mode is corrected.
    private func restore(_ id: FileID, _ entry: ListEntry) async throws(ClusterError) {
        var names = entry.components
        let name = PathText.text(Array(names.removeLast()))
        let attributes = try await attributes(of: id, entry)
        let parent = try open(names)
        let existing = parent?.status(of: name)
        if let parent, let existing, existing.st_mode & S_IFMT == S_IFREG {
            guard !list.isSameFile(as: existing) else {
                throw .local(path: list.path, why: "it would replace the list")
            }
            if attributes.isSaved(as: FileAttributes(existing)) {
                if let mode = attributes.mode, mode & 0o777 != existing.st_mode & 0o777, !isDryRun {
                    _ = unsafe fchmodat(
                        parent.descriptor, PathText.path(name), mode_t(mode & 0o777),
                        AT_SYMLINK_NOFOLLOW)
                    withExtendedLifetime(parent) {}
                }
                progress?.advance(attributes.size)
                return totals.withLock { $0.unchanged += 1 }
            }
        }
        if let parent, !isDryRun {
            try await save(id, as: name, in: parent, attributes)
        } else {
            _ = try await checker.check(id.description)
        }
        totals.withLock { totals in
            totals.transferred += 1
            totals.bytes &+= attributes.size
            report(Outcome(fid: id.description, path: path(of: entry), replaces: existing != nil))
        }
    }

    /// Returns an entry's attributes, and asks the server for them if the line has none.
    private func attributes(of id: FileID, _ entry: ListEntry) async throws(ClusterError)
        -> FileAttributes
    {
        if let attributes = entry.attributes { return attributes }
        let stored = FileDetails(try await reader.head(id.description).head)
        progress?.addToTotal(stored.size)
        return FileAttributes(size: stored.size, seconds: Int(stored.modified ?? 0))
    }

    /// Downloads a file under a temporary name, applies its attributes, and renames it.
    private func save(
        _ id: FileID, as name: String, in parent: OpenDirectory, _ attributes: FileAttributes
    ) async throws(ClusterError) {
        defer { withExtendedLifetime(parent) {} }
        let file = try TargetFile(in: parent.path, at: parent.descriptor, progress: progress)
        file.markCounted()
        _ = try await reader.download(id.description, into: file)
        guard file.length == attributes.size else {
            throw .local(
                path: id.description,
                why:
                    "has \(file.length) bytes, but the list says \(attributes.size): was it overwritten?"
            )
        }
        if let code = attributes.apply(to: file.descriptor, isDirectory: false) {
            throw .local(parent.path, code: code)
        }
        try file.finish(as: name, keepsPermissions: attributes.mode == nil)
    }

    /// Opens a directory below the root; it is `nil` only in a dry run, which creates none.
    private func open(_ names: [ArraySlice<UInt8>], forWriting: Bool = true) throws(ClusterError)
        -> OpenDirectory?
    {
        if let known = recent.withLock({ $0 }), known.names == names { return known.directory }
        guard var parent = root else { return nil }
        for depth in names.indices {
            let name = PathText.text(Array(names[depth]))
            // A directory gets its listed mode at once, so that a private one is never open to
            // others. It stays writable for its owner until the end.
            let mode = index[names[...depth].joined(separator: [UInt8(ascii: "/")])]?.attributes
                .mode
            let child: OpenDirectory?
            do {
                child = try parent.enter(name, creating: isDryRun ? nil : (mode ?? 0o777) | 0o700)
            } catch {
                if isDryRun, error.code == ENOENT { return nil }
                throw .local(error.path, code: error.code)
            }
            guard let child else {
                throw .local(
                    path: "\(parent.path)/\(name)",
                    why: "is a file, a symbolic link or a server's directory; move it away")
            }
            if let mode, forWriting, !isDryRun {
                _ = fchmod(child.descriptor, mode_t(mode | 0o700))
            }
            parent = child
        }
        recent.withLock { [parent] in $0 = (names, parent) }
        return parent
    }

    /// Creates the empty directories, and then sets the modes and times of all.
    ///
    /// That takes two passes, because creating a directory changes the time of its parent.
    private func finishDirectories() throws(ClusterError) {
        for isCreating in [true, false] {
            var cursor = try list.makeCursor()
            while let (entry, line) = try cursor.next(onlyDirectories: true) {
                guard index.isCurrent(entry, line: line) else { continue }
                do throws(ClusterError) {
                    guard let opened = try open(entry.components, forWriting: isCreating),
                        !isCreating,
                        let code = entry.attributes?.apply(to: opened.descriptor, isDirectory: true)
                    else { continue }
                    throw .local(opened.path, code: code)
                } catch {
                    if !isCreating { fail(entry, line: line, error) }
                }
            }
        }
    }

    private func path(of entry: ListEntry) -> String { "\(directory)/\(PathText.text(entry.path))" }

    /// Reports a failed file, or ends the run if all further files would fail too.
    private func fail(_ entry: ListEntry, line: Int, _ error: ClusterError) {
        totals.withLock { totals in
            totals.failed += 1
            guard !error.concernsAllFiles else {
                totals.obstacle = totals.obstacle ?? error
                return
            }
            report(
                Outcome(
                    fid: entry.id?.description ?? "", path: path(of: entry),
                    error: "\(list.path), line \(line): \(error)"))
        }
    }
}
