import Glibc

/// Finds the mount points of `/etc/fstab` on which nothing is mounted.
///
/// A data directory that is created below such a bare mount point looks like a first start, and its
/// files disappear when the disk is mounted.
package struct MountTable {
    /// The bare mount points, without symbolic links.
    private let absent: [String]

    /// Takes the texts of `/etc/fstab` and `/proc/self/mounts`.
    init(wanted: String, mounted: String) {
        let present = Set(Self.mountPoints(in: mounted) + ["/"])
        absent = Self.mountPoints(in: wanted).filter { !present.contains($0) }.map {
            Self.resolved($0)
        }
        .filter { !present.contains($0) }
    }

    /// Returns an error message if `path` is missing, and belongs on a disk that is not mounted.
    package static func refusal(toCreate path: String) -> String? {
        guard !PosixDisk().exists(path), let point = bareMountPoint(above: path) else { return nil }
        return
            "\(path) is missing, and \(point) of /etc/fstab is not mounted: mount it, "
            + "or create the directory to do without that disk"
    }

    /// Returns the bare mount point of this machine at or below which `path` lies, if there is one.
    package static func bareMountPoint(above path: String) -> String? {
        guard let wanted = StreamedFile.text("/etc/fstab"),
            let mounted = StreamedFile.text("/proc/self/mounts")
        else { return nil }
        return MountTable(wanted: wanted, mounted: mounted).bareMountPoint(above: path)
    }

    /// Returns where the file system is mounted that has `path`, or would have it once it is created.
    ///
    /// The result is `nil` if the root or `other` is on that file system too. Devices are compared,
    /// because a container or a sandbox binds a bare mount point like any directory.
    package static func mountPoint(of path: String, apartFrom other: String) -> String? {
        let disk = PosixDisk()
        let parts = PathText.components(resolved(path))
        let places = (0...parts.count).reversed().map { "/" + parts[..<$0].joined(separator: "/") }
        let found = places.map { ($0, disk.fileSystemID(at: $0)) }.drop { $0.1 == nil }
        guard let own = found.first?.1, own != disk.fileSystemID(at: "/"),
            own != disk.fileSystemID(at: other)
        else { return nil }
        return found.prefix { $0.1 == own }.last?.0
    }

    /// Returns the bare mount point below which `path` lies, if there is one.
    func bareMountPoint(above path: String) -> String? {
        let parts = PathText.components(Self.resolved(path))
        return absent.first { parts.starts(with: PathText.components($0)) }
    }

    private static func mountPoints(in table: String) -> [String] {
        table.split(whereSeparator: \.isNewline).compactMap { line in
            let fields = line.split { $0 == " " || $0 == "\t" }
            // The fields are the device, the mount point and the type of the file system.
            guard fields.count > 2, !fields[0].hasPrefix("#"), fields[1].hasPrefix("/"),
                fields[2] != "swap"
            else { return nil }
            // The tables write a space as `\040`.
            let pieces = fields[1].split(separator: "\\")
            return pieces.dropFirst().reduce(String(pieces[0])) {
                $0 + ($1.hasPrefix("040") ? " \($1.dropFirst(3))" : "\\\($1)")
            }
        }
    }

    /// Returns `path` as an absolute path, with the symbolic links of its existing part resolved.
    ///
    /// Without `followsLinks`, no disk that the path leads to is touched.
    package static func resolved(_ path: String, followsLinks: Bool = true) -> String {
        let parts = PathText.components(path).filter { $0 != "." }
        for count in (0...(followsLinks ? parts.count : 0)).reversed() {
            let start = (path.hasPrefix("/") ? "/" : "./") + parts[..<count].joined(separator: "/")
            guard let found = unsafe realpath(start, nil) else { continue }
            defer { unsafe free(found) }
            return "/"
                + (PathText.components(unsafe String(cString: found)) + parts[count...]).joined(
                    separator: "/")
        }
        return path
    }
}
