internal import Glibc
internal import Platform

/// The files below a directory, in the order of their names, as SeaweedFS walks them.
///
/// Symbolic links are followed, unless they lead to an ancestor directory and so would form a
/// cycle. Only the listings of the directories on the current path are held in memory.
package struct FileTree: Sequence, IteratorProtocol, Sendable {
    package enum Entry: Sendable, Equatable {
        /// Anything but a directory.
        case file(String)
        /// A directory before its content, if ``FileTree/listsDirectories`` is set.
        case directory(String)
        /// A directory that is not entered, and why.
        case unreadable(String, why: String)
    }

    private struct Identity: Equatable {
        let device: dev_t
        let inode: ino_t

        /// Identifies the directory at `path`, or returns `nil` if it is not a directory.
        init?(_ path: String) {
            var status = stat()
            guard unsafe stat(PathText.path(path), &status) == 0,
                status.st_mode & S_IFMT == S_IFDIR
            else { return nil }
            (device, inode) = (status.st_dev, status.st_ino)
        }
    }

    /// How deep directories may be nested.
    package static let depthLimit = 1000

    /// The common prefix of all entry paths.
    private let prefix: String
    private var stack: [(prefix: String, id: Identity, names: ArraySlice<String>)] = []
    /// The directories above the root, for detecting symbolic link cycles.
    private var ancestors: [Identity] = []
    private var first: Entry?
    let pattern: String
    /// A glob for the names of files and directories to leave out; empty for none.
    package var excluded = ""
    var listsDirectories = false

    /// Opens the tree below `root`; a nonempty glob `pattern` filters the file names.
    ///
    /// If `root` is a file, it is the only entry.
    package init(_ root: String, pattern: String) throws(ClusterError) {
        self.pattern = pattern
        guard let id = Identity(root) else {
            guard unsafe access(PathText.path(root), F_OK) == 0 else {
                throw .local(root, code: errno)
            }
            prefix = String(
                decoding: root.utf8.dropLast(FileTree.name(root).utf8.count), as: UTF8.self)
            first = matches(root) ? .file(root) : nil
            return
        }
        prefix = root.utf8.last == UInt8(ascii: "/") ? root : root + "/"
        do {
            try stack.append((prefix, id, PosixDisk().list(root)[...]))
        } catch {
            throw .local(root, code: error.code)
        }
        var parent = prefix + ".."
        while let id = Identity(parent), id != ancestors.last {
            ancestors.append(id)
            parent += "/.."
        }
    }

    /// Returns an entry's path relative to the root.
    package func relative(_ path: String) -> String {
        String(decoding: path.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
    }

    package mutating func next() -> Entry? {
        if let entry = first {
            first = nil
            return entry
        }
        while !stack.isEmpty {
            let level = stack.count - 1
            guard let name = stack[level].names.popFirst() else {
                stack.removeLast()
                continue
            }
            if !excluded.isEmpty,
                unsafe fnmatch(PathText.path(excluded), PathText.path(name), 0) == 0
            {
                continue
            }
            let path = stack[level].prefix + name
            guard let id = Identity(path) else {
                if matches(path) { return .file(path) }
                continue
            }
            guard !ancestors.contains(id), !stack.contains(where: { $0.id == id }) else {
                return .unreadable(path, why: "a link to one of its parent directories; skipped")
            }
            guard stack.count < FileTree.depthLimit else {
                return .unreadable(
                    path, why: "more than \(FileTree.depthLimit) directories deep; skipped")
            }
            do {
                try stack.append((path + "/", id, PosixDisk().list(path)[...]))
                if listsDirectories { return .directory(path) }
            } catch {
                return .unreadable(
                    path, why: ClusterError.local(path, code: error.code).description)
            }
        }
        return nil
    }

    private func matches(_ path: String) -> Bool {
        guard !pattern.isEmpty else { return true }
        return unsafe fnmatch(PathText.path(pattern), PathText.path(FileTree.name(path)), 0) == 0
    }

    private static func name(_ path: String) -> String { PathText.components(path).last ?? path }
}
