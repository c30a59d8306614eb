import Model
import Platform

/// Preserves file ownership in volume directories when another user, such as root, runs an offline
/// command.
///
/// A replaced file gets the owner and mode of the old file. A new file gets the owner and mode of
/// its volume's data file.
package struct OwnershipKeeper {
    private let directories: [String]
    private let indexDirectory: String?
    private let prefix: String
    private var known: [String: FileOwner] = [:]
    private var missingDirectories: [String] = []

    /// Records the owners of the files whose names start with `prefix`.
    package init(directories: [String], indexDirectory: String?, prefix: String = "") {
        self.directories = directories
        self.indexDirectory = indexDirectory
        self.prefix = prefix
        for (directory, name) in files {
            let path = "\(directory)/\(name)"
            known[path] = FileOwner(of: path)
            known[Self.withoutGeneration(path)] = known[path]
        }
        var path = (indexDirectory ?? "").utf8[...]
        while !path.isEmpty, !PosixDisk().exists(String(Substring(path))) {
            missingDirectories.append(String(Substring(path)))
            path = path[..<(path.lastIndex(of: UInt8(ascii: "/")) ?? path.startIndex)]
        }
    }

    private var files: [(directory: String, name: String)] {
        (directories + [indexDirectory].compactMap(\.self)).flatMap { directory in
            ((try? PosixDisk().list(directory, prefix: prefix)) ?? []).map { (directory, $0) }
        }
    }

    /// Applies the recorded ownership to the files that the command created or replaced.
    package func restore() {
        for path in missingDirectories {
            directories.first.flatMap { FileOwner(of: $0) }?.give(path)
        }
        for (directory, name) in files {
            let path = "\(directory)/\(name)"
            let earlier = known[path] ?? known[Self.withoutGeneration(path)]
            guard let owner = earlier ?? dataOwner(name) ?? .ofVolumes(in: directory),
                FileOwner(of: path) != owner
            else { continue }
            owner.give(path)
        }
    }

    /// Maps `3.2.lmdb` to `3.lmdb`, so that a rebuilt index or lock file matches its predecessor.
    private static func withoutGeneration(_ path: String) -> String {
        var parts = path.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        guard parts.count > 2, path.hasSuffix(".lmdb") || path.hasSuffix(".lmdb-lock") else {
            return path
        }
        parts.remove(at: parts.count - 2)
        return parts.map { String(Substring($0)) }.joined(separator: ".")
    }

    /// The owner of the data file that a file such as `pics_3.2.lmdb` belongs to.
    private func dataOwner(_ name: String) -> FileOwner? {
        var base = name.utf8[...]
        while let dot = base.lastIndex(of: UInt8(ascii: ".")) {
            base = base[..<dot]
            for directory in directories {
                if let owner = known["\(directory)/\(Substring(base)).dat"] { return owner }
            }
        }
        return nil
    }
}

extension FileOwner {
    /// The owner of a directory's volumes, or of the directory if it has none.
    static func ofVolumes(in directory: String) -> FileOwner? {
        let name = (try? VolumeContents.volumes(in: directory))?.first
        return FileOwner(of: name.map { "\(directory)/\($0).dat" } ?? directory)
    }
}
