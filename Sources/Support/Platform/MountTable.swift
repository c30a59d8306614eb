import Glibc
import Locks

/// What is mounted on this machine, and what its configuration says should be.
package struct MountTable: Sendable {
    /// One line of `/proc/self/mountinfo`.
    package struct Mount: Sendable {
        fileprivate let id, parent: String
        /// The file system's `major:minor`, which all subvolumes of a btrfs share.
        package let device: String
        /// The components of the mount point.
        package let point: [String]
        /// The components of the mounted directory's path within its file system.
        fileprivate let root: [String]
        /// How many of those components name a btrfs subvolume.
        fileprivate let subvolumeDepth: Int
        let type: String
        let source: String

        /// The path of the mounted directory within its file system or subvolume.
        ///
        /// It is `/` for a whole disk, and longer for a directory that is bound from one.
        package var boundDirectory: String { MountTable.path(root.dropFirst(subvolumeDepth)) }
    }

    /// A mount that `/etc/fstab` or a unit of systemd declares.
    package struct Declaration: Sendable {
        /// The components of the mount point.
        package let point: [String]
        /// The file that declares the mount.
        package let file: String
        /// The components of the directory that a bind mount shows.
        fileprivate let bound: [String]?
    }

    /// The declarations, which are read only once somebody needs them.
    private final class Declarations: Sendable {
        let known: Mutex<[Declaration]?>

        init(_ known: [Declaration]?) { self.known = Mutex(known) }
    }

    private static let unitDirectory = "/etc/systemd/system"
    /// The most symbolic links or bind mounts that one path is followed through.
    private static let hopLimit = 40

    private let mounts: [Mount]
    private let declared: Declarations

    /// Takes the texts of `/proc/self/mountinfo`, `/etc/fstab`, and systemd's mount units by path.
    ///
    /// `resolve` follows the symbolic links of a declared path.
    package init(
        mountInfo: String, fstab: String = "", units: [String: String] = [:],
        resolve: (String) -> String = { $0 }
    ) {
        mounts = Self.lines(mountInfo).compactMap(Self.mount)
        declared = Declarations(Self.declarations(fstab, units, among: mounts, resolve: resolve))
    }

    private init(ofSystem mountInfo: String) {
        mounts = Self.lines(mountInfo).compactMap(Self.mount)
        declared = Declarations(nil)
    }

    private static func declarations(
        _ fstab: String, _ units: [String: String], among mounts: [Mount],
        resolve: (String) -> String
    ) -> [Declaration] {
        let points = Set(mounts.map(\.point))
        func parts(_ path: String) -> [String] {
            // Resolving a mount point that is in use could hang on a dead network file system.
            let literal = PathText.components(path)
            return points.contains(literal) ? literal : PathText.components(resolve(path))
        }
        // The fields are the device, the mount point, the type and the options.
        let listed = Self.lines(fstab).compactMap { fields -> Declaration? in
            guard fields.count > 2, !fields[0].hasPrefix("#"), fields[1].hasPrefix("/"),
                fields[2] != "swap"
            else { return nil }
            let options = fields.count > 3 ? fields[3].split(separator: ",") : []
            let isBind = options.contains("bind") || options.contains("rbind")
            return Declaration(
                point: parts(fields[1]), file: "/etc/fstab", bound: isBind ? parts(fields[0]) : nil)
        }
        let enabled = units.sorted(by: <).compactMap { file, text -> Declaration? in
            text.split(whereSeparator: \.isNewline).last { $0.hasPrefix("Where=/") }.map {
                Declaration(point: parts(String($0.dropFirst(6))), file: file, bound: nil)
            }
        }
        return (listed + enabled).filter { $0.bound != $0.point }
    }

    /// The table as this process sees it, or `nil` without `/proc`.
    ///
    /// This touches no disk. Only ``missingMount(for:)`` reads `/etc/fstab` and the units.
    package static var current: MountTable? {
        StreamedFile.text("/proc/self/mountinfo").map { MountTable(ofSystem: $0) }
    }

    private var declarations: [Declaration] {
        if let known = declared.known.withLock({ $0 }) { return known }
        let read = Self.declarations(
            StreamedFile.text("/etc/fstab") ?? "", Self.enabledUnits, among: mounts,
            resolve: { Self.resolved($0) })
        declared.known.withLock { $0 = read }
        return read
    }

    private static var enabledUnits: [String: String] {
        let disk = PosixDisk()
        // The image of a container can have units, although nothing runs them.
        guard disk.exists("/run/systemd/system") else { return [:] }
        var units: [String: String] = [:]
        for folder in (try? disk.list(unitDirectory)) ?? []
        where folder.hasSuffix(".wants") || folder.hasSuffix(".requires") {
            for name in (try? disk.list("\(unitDirectory)/\(folder)")) ?? []
            where name.hasSuffix(".mount") || name.hasSuffix(".automount") {
                let file = "\(unitDirectory)/\(folder)/\(name)"
                units[file] = StreamedFile.text(file)
            }
        }
        return units
    }

    /// Returns the mount that has a resolved path, or would have it once it is created.
    ///
    /// A sandbox binds a directory onto itself to make it writable, even a bare mount point. Such
    /// a mount changes nothing, and does not count. The result is `nil` in a bare `chroot`.
    package func mount(holding path: String) -> Mount? {
        crossed(PathText.components(path)).reduce(nil) { outer, mount in
            guard let outer, outer.device == mount.device,
                outer.root + mount.point.dropFirst(outer.point.count) == mount.root
            else { return mount }
            return outer
        }
    }

    /// Returns the declared mount that should have a resolved path, but is not mounted.
    package func missingMount(for path: String) -> Declaration? {
        let declarations = declarations
        var parts = PathText.components(path)
        for _ in 0..<Self.hopLimit {
            let above = declarations.filter { parts.starts(with: $0.point) }
            guard let nearest = above.max(by: { $0.point.count < $1.point.count }) else { break }
            // A subvolume can be mounted at the very path that it has in the mount above.
            let whole = crossed(parts).last { $0.boundDirectory == "/" }
            let depth = max(
                mount(holding: Self.path(parts))?.point.count ?? 0, whole?.point.count ?? 0)
            if depth < nearest.point.count { return nearest }
            // A bind mount succeeds even if the disk of its source is missing.
            guard depth == nearest.point.count, let bound = nearest.bound else { break }
            parts = bound + parts.dropFirst(depth)
        }
        return nil
    }

    /// Returns the mounts that a lookup of the path enters, outermost first.
    private func crossed(_ parts: [String]) -> [Mount] {
        let ids = Set(mounts.map(\.id))
        var left = mounts.filter { parts.starts(with: $0.point) }
        var found: [Mount] = []
        // Only the parents tell which mounts are hidden: the order of the lines does not.
        func isNext(_ mount: Mount) -> Bool {
            if let last = found.last { return mount.parent == last.id }
            return mount.parent == mount.id || !ids.contains(mount.parent)
        }
        while let next = left.filter(isNext).min(by: { $0.point.count < $1.point.count }) {
            found.append(next)
            left.removeAll { $0.id == next.id }
        }
        // An automounter's own mount only stands in for the disk.
        return found.filter { $0.type != "autofs" }
    }

    private static func mount(_ fields: [String]) -> Mount? {
        guard let dash = fields.firstIndex(of: "-"), dash >= 6, fields.count > dash + 2 else {
            return nil
        }
        let root = PathText.components(fields[3])
        let option = fields[fields.count - 1].split(separator: ",").last { $0.hasPrefix("subvol=") }
        let subvolume = PathText.components(String(option?.dropFirst(7) ?? ""))
        return Mount(
            id: fields[0], parent: fields[1], device: fields[2],
            point: PathText.components(fields[4]), root: root,
            subvolumeDepth: root.starts(with: subvolume) ? subvolume.count : 0,
            type: fields[dash + 1], source: fields[dash + 2])
    }

    private static func lines(_ table: String) -> [[String]] {
        table.split(whereSeparator: \.isNewline).map { line in
            line.split { $0 == " " || $0 == "\t" }.map(unescaped)
        }
    }

    /// Decodes the octal escapes of a field, such as `\040` for a space.
    private static func unescaped(_ field: Substring) -> String {
        let pieces = field.split(separator: "\\", omittingEmptySubsequences: false)
        return pieces.dropFirst().reduce(String(pieces[0])) { text, piece in
            guard piece.count >= 3, let code = UInt8(piece.prefix(3), radix: 8) else {
                return "\(text)\\\(piece)"
            }
            return "\(text)\(Unicode.Scalar(code))\(piece.dropFirst(3))"
        }
    }

    /// Returns the absolute path that has these components.
    package static func path(_ parts: some Sequence<String>) -> String {
        "/" + parts.joined(separator: "/")
    }

    /// Returns `path` as an absolute path, with its symbolic links resolved.
    ///
    /// A link to a disk that is not mounted dangles, and is followed too. Without `followsLinks`,
    /// no disk that the path leads to is touched.
    package static func resolved(_ path: String, followsLinks: Bool = true) -> String {
        var path = path
        for _ in 0..<hopLimit {
            let parts = PathText.components(path).filter { $0 != "." }
            let start = path.hasPrefix("/") ? "/" : "./"
            let existing = (0...(followsLinks ? parts.count : 0)).reversed().lazy.compactMap {
                count in real(start + parts[..<count].joined(separator: "/")).map { ($0, count) }
            }
            guard let (known, count) = existing.first(where: { _ in true }) else { break }
            guard followsLinks, count < parts.count,
                let target = target(ofLink: Self.path(known + [parts[count]]))
            else { return Self.path(known + parts[count...]) }
            let base = target.hasPrefix("/") ? [] : known
            path = Self.path(base + PathText.components(target) + parts[(count + 1)...])
        }
        return path
    }

    private static func real(_ path: String) -> [String]? {
        guard let found = unsafe realpath(path, nil) else { return nil }
        defer { unsafe free(found) }
        return PathText.components(unsafe String(cString: found))
    }

    private static func target(ofLink path: String) -> String? {
        var bytes = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = unsafe readlink(path, &bytes, Int(PATH_MAX))
        guard count > 0 else { return nil }
        return PathText.text(bytes.prefix(count).map { UInt8(truncatingIfNeeded: $0) })
    }
}
