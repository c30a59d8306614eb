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
        absent = Self.mountPoints(in: wanted).filter { !present.contains($0) }.map(Self.resolved)
            .filter { !present.contains($0) }
    }

    /// Returns an error message if `path` is missing, and belongs on a disk that is not mounted.
    package static func refusal(toCreate path: String) -> String? {
        guard !PosixDisk().exists(path), let wanted = StreamedFile.text("/etc/fstab"),
            let mounted = StreamedFile.text("/proc/self/mounts"),
            let point = MountTable(wanted: wanted, mounted: mounted).bareMountPoint(above: path)
        else { return nil }
        return
            "\(path) is missing, and \(point) of /etc/fstab is not mounted: mount it, "
            + "or create the directory to do without that disk"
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
    private static func resolved(_ path: String) -> String {
        let parts = PathText.components(path)
        for count in (0...parts.count).reversed() {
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
