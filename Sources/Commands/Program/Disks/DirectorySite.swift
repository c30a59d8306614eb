import ClusterClient
import Model
import Needles
import Platform
import RaftLog

/// What was observed at the path of a directory, and the decision whether it is where it belongs.
///
/// An empty or missing directory can be a new one, or lie in the mount point of a disk that is not
/// mounted. Files that went there would fill another disk, and disappear once theirs is mounted.
struct DirectorySite: Sendable {
    /// The file by which an operator accepts the file system that a directory is on now.
    static let consentName = "use-this-disk"

    /// What a directory is for.
    enum Kind: Sendable, CaseIterable { case data, indexes, master, backup }

    /// What is at the path.
    enum Content: Sendable, Equatable {
        case missing
        /// The directory has nothing of its kind.
        case unused
        /// The directory has been used; only a data directory has an id.
        case used(id: String?)
    }

    /// Where a directory was when it was last used, which is stored outside it.
    struct Record: Codable, Equatable, Sendable {
        var path: String
        /// The id of a data directory, or an empty string.
        var id = ""
        /// Where the directory's file system was mounted, if that was not the system's.
        var mountPoint: String?
        /// The directory that was bound there, or `nil` for a whole file system or subvolume.
        var boundDirectory: String?
        /// Where a directory of the system's file system was mounted to hold this one.
        var sharedMountPoint: String?
    }

    /// The path as the operator has given it.
    let path: String
    let kind: Kind
    /// The absolute path without symbolic links.
    let resolved: String
    let content: Content
    /// Whether the directory has the file ``consentName``.
    let hasConsent: Bool
    let table: MountTable?
    /// The resolved paths whose file systems count as the system's.
    var system = ["/"]

    /// Returns why the directory must not be used, or `nil` if it may be used or created.
    ///
    /// `volumes` lists what a data directory held, if other directories or the masters remember it.
    /// The result depends only on this value and the arguments.
    func absence(after record: Record?, volumes: [VolumeID]? = nil) -> String? {
        if hasConsent { return nil }
        let remedy = "mount it, or create \(path)/\(Self.consentName) to do without that disk"
        if let record, let point = lostMountPoint(of: record) {
            return "no disk is mounted at \(point): \(remedy)"
        }
        // Data alone proves nothing, because a move to a new disk often leaves the original behind.
        if case .used = content, record == self.record { return nil }
        if let declared = table?.missingMount(for: resolved) {
            return "no disk is mounted at \(MountTable.path(declared.point)), which is in "
                + "\(declared.file): \(remedy)"
        }
        guard content == .missing, kind == .data else { return nil }
        if let volumes, !volumes.isEmpty {
            return
                "the directory is missing, and held volumes \(volumes.listed()): mount its disk, "
                + "or create it empty to start without them"
        }
        // Only a disk that is mounted where the old one was shows that the old one is gone for good.
        guard volumes != nil || (record != nil && record?.mountPoint == nil) else { return nil }
        return "the directory is missing, although this server has used it: mount its disk, or "
            + "create it empty"
    }

    /// Returns whether `file` would lie under the mount point of this directory's absent disk.
    func lacksDisk(of file: String, after record: Record?) -> Bool {
        guard absence(after: record) != nil else { return false }
        let point =
            record.flatMap(lostMountPoint).map { PathText.components($0) }
            ?? table?.missingMount(for: resolved)?.point
        return point.map { PathText.components(MountTable.resolved(file)).starts(with: $0) }
            ?? false
    }

    /// Returns the recorded mount point if the path now leads to what lies under it.
    private func lostMountPoint(of record: Record) -> String? {
        guard let table, let point = record.mountPoint ?? record.sharedMountPoint else {
            return nil
        }
        guard let mount = table.mount(holding: resolved) else { return point }
        let recorded = PathText.components(point)
        if recorded.count > mount.point.count, recorded.starts(with: mount.point) { return point }
        guard record.mountPoint != nil else { return nil }
        // A container is given the bare mount point as a mount too, but of some other disk's subdirectory.
        let isDisk = ["/", record.boundDirectory].contains(mount.boundDirectory)
        return isDisk && !isSystem(mount) ? nil : point
    }

    private func isSystem(_ mount: MountTable.Mount) -> Bool {
        system.contains { table?.mount(holding: $0)?.device == mount.device }
    }

    /// The record of the directory as it is now.
    var record: Record {
        var record = Record(path: MountTable.resolved(path, followsLinks: false))
        if case .used(let id?) = content { record.id = id }
        guard let mount = table?.mount(holding: resolved), !mount.point.isEmpty else {
            return record
        }
        if isSystem(mount) {
            record.sharedMountPoint = MountTable.path(mount.point)
        } else {
            record.mountPoint = MountTable.path(mount.point)
            record.boundDirectory = mount.boundDirectory == "/" ? nil : mount.boundDirectory
        }
        return record
    }

    /// Removes the consent once the directory is in use and recorded.
    ///
    /// If it stayed under a mount point, it would also excuse the next absence of the disk. Without
    /// a record, it is the only sign that a declared mount is to be ignored.
    func spendConsent(isRecorded: Bool = true) {
        guard hasConsent, case .used = content,
            isRecorded || table?.missingMount(for: resolved) == nil
        else { return }
        try? PosixDisk().remove("\(path)/\(Self.consentName)")
    }
}

extension DirectorySite {
    /// Examines a path, which blocks for as long as its disk does.
    ///
    /// The file system of `other` counts as the system's too.
    init(_ path: String, _ kind: Kind, apartFrom other: String? = nil) {
        self.init(path, kind, in: Self.table(for: [path]), apartFrom: other)
    }

    /// Examines several paths, and reads the mount table only once.
    static func examine(_ places: [(path: String, kind: Kind)]) -> [DirectorySite] {
        let table = table(for: places.map(\.path))
        return places.map { DirectorySite($0.path, $0.kind, in: table, apartFrom: nil) }
    }

    private static func table(for paths: [String]) -> MountTable? {
        // A disk may be mounted at any moment, also by the look at its directory. If the table
        // were read last, it could vouch for what was seen in the bare mount point.
        for path in paths { _ = PosixDisk().exists(path + "/.") }
        return MountTable.current
    }

    private init(_ path: String, _ kind: Kind, in table: MountTable?, apartFrom other: String?) {
        self.init(
            path: path, kind: kind, resolved: MountTable.resolved(path),
            content: Self.content(of: path, kind),
            hasConsent: PosixDisk().exists("\(path)/\(Self.consentName)"), table: table,
            system: ["/"] + (other.map { [MountTable.resolved($0)] } ?? []))
    }

    private static func content(of path: String, _ kind: Kind) -> Content {
        guard PosixDisk().exists(path) else { return .missing }
        let id = kind == .data ? VolumeStore.directoryID(at: path) : nil
        let isUsed =
            switch kind {
            case .data: id != nil || StoreFiles.holdsVolumes(path)
            case .indexes: StoreFiles.holdsVolumes(path)
            case .master: RaftLog.hasState(in: path)
            case .backup: PosixDisk().exists(path + "/generations") || StoreFiles.holdsVolumes(path)
            }
        return isUsed ? .used(id: id) : .unused
    }
}
