import Glibc
import Platform

/// The files below a directory, in the order of their names, as SeaweedFS walks them.
///
/// Each symbolic link is followed once, unless it leads to an ancestor directory and so would form
/// a cycle. Only the listings of the directories on the current path are held in memory.
package struct FileTree: Sequence, IteratorProtocol, Sendable {
    package enum Entry: Sendable, Equatable {
        /// Anything but a directory.
        case file(String)
        /// A directory before its content, if ``FileTree/listsDirectories`` is set.
        case directory(String)
        /// A directory that is not entered, and why.
        case unreadable(String, why: String)
    }

    /// The device and inode of a directory, which are the same by whichever path it is reached.
    private struct Identity: Hashable {
        let device: dev_t
        let inode: ino_t

        /// Identifies the directory at `path`, or returns `nil` if it is not a directory.
        init?(_ path: String) {
            var status = stat()
            guard unsafe stat(PathText.path(path), &status) == 0,
                status.st_mode & S_IFMT == S_IFDIR
            else { return nil }
            device = status.st_dev
            inode = status.st_ino
        }

        /// Returns the directories above the one at `prefix`, which ends in a slash.
        static func ancestors(of prefix: String) -> [Identity] {
            var found: [Identity] = []
            var parent = prefix + ".."
            while let id = Identity(parent), id != found.last {
                found.append(id)
                parent += "/.."
            }
            return found
        }
    }

    /// A directory on the current path.
    private struct Level {
        let prefix: String
        /// The directory's identity.
        let id: Identity
        /// The entries that have yet to be visited.
        var names: ArraySlice<String>
        /// Whether the path from the root has a symbolic link.
        var isBehindLink = false
        /// Whether this directory or one above it matches ``FileTree/included``.
        var isIncluded: Bool
    }

    /// A symbolic link, by the directory that contains it and its name.
    private struct Link: Hashable {
        let directory: Identity
        let name: [UInt8]
    }

    /// How deep directories may be nested.
    package static let depthLimit = 1000

    /// The common prefix of all entry paths.
    private let prefix: String
    private var stack: [Level] = []
    /// The directories above the root, for detecting symbolic link cycles.
    private var ancestors: [Identity] = []
    /// The links outside the root that have been followed.
    private var outerLinks: Set<Link> = []
    /// The only entry, if the root is a file.
    private var first: Entry?
    /// The files to list; empty for all.
    let included: PathPatterns
    private let excluded: PathPatterns
    var listsDirectories = false

    /// Opens the tree below `root`; if `root` is a file, it is the only entry.
    package init(
        _ root: String, included: PathPatterns = PathPatterns(),
        excluded: PathPatterns = PathPatterns()
    ) throws(ClusterError) {
        self.included = included
        self.excluded = excluded
        guard let id = Identity(root) else {
            guard unsafe access(PathText.path(root), F_OK) == 0 else {
                throw .local(root, code: errno)
            }
            let name = PathText.components(root).last ?? root
            prefix = String(decoding: root.utf8.dropLast(name.utf8.count), as: UTF8.self)
            let isIncluded = included.isEmpty || included.matches(name, isDirectory: false)
            if isIncluded, !excluded.matches(name, isDirectory: false) { first = .file(root) }
            return
        }
        prefix = root.utf8.last == UInt8(ascii: "/") ? root : root + "/"
        do {
            let names = try PosixDisk().list(root)
            stack = [Level(prefix: prefix, id: id, names: names[...], isIncluded: included.isEmpty)]
        } catch {
            throw .local(root, code: error.code)
        }
        ancestors = Identity.ancestors(of: prefix)
    }

    /// Returns an entry's path relative to the root.
    package func relative(_ path: String) -> String {
        String(decoding: path.utf8.dropFirst(prefix.utf8.count), as: UTF8.self)
    }

    package mutating func next() -> Entry? {
        if let entry = first.take() { return entry }
        while !stack.isEmpty {
            guard let name = stack[stack.count - 1].names.popFirst() else {
                stack.removeLast()
                continue
            }
            let parent = stack[stack.count - 1]
            let path = parent.prefix + name
            let id = Identity(path)
            if excluded.matches(relative(path), isDirectory: id != nil) { continue }
            let isIncluded =
                parent.isIncluded || included.matches(relative(path), isDirectory: id != nil)
            guard let id else {
                if isIncluded { return .file(path) }
                continue
            }
            guard !ancestors.contains(id), !stack.contains(where: { $0.id == id }) else {
                return .unreadable(path, why: "a link to one of its parent directories; skipped")
            }
            let isLink = FileTree.isLink(path)
            guard !isLink || claimLink(name, in: parent) else {
                return .unreadable(
                    path, why: "a second path to a link, which is followed only once; skipped")
            }
            guard stack.count < FileTree.depthLimit else {
                return .unreadable(
                    path, why: "more than \(FileTree.depthLimit) directories deep; skipped")
            }
            do {
                stack.append(
                    Level(
                        prefix: path + "/", id: id, names: try PosixDisk().list(path)[...],
                        isBehindLink: isLink || parent.isBehindLink, isIncluded: isIncluded))
                if listsDirectories { return .directory(path) }
            } catch {
                return .unreadable(
                    path, why: ClusterError.local(path, code: error.code).description)
            }
        }
        return nil
    }

    /// Returns whether a link to a directory should be followed on the current path.
    ///
    /// Each link is followed only once, because links between directories would otherwise multiply
    /// a tree exponentially. A link within the root is followed at its own place, and one outside
    /// the root where it is met first.
    private mutating func claimLink(_ name: String, in parent: Level) -> Bool {
        guard parent.isBehindLink else { return true }
        guard !Identity.ancestors(of: parent.prefix).contains(stack[0].id) else { return false }
        return outerLinks.insert(Link(directory: parent.id, name: PathText.bytes(name))).inserted
    }

    private static func isLink(_ path: String) -> Bool {
        var status = stat()
        return unsafe lstat(PathText.path(path), &status) == 0 && status.st_mode & S_IFMT == S_IFLNK
    }
}
