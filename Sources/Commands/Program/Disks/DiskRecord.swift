import ClusterClient
import CommandSupport
import FoundationEssentials
import Model
import Needles
import Platform

/// The record of one data directory, which is stored beside the master's state.
///
/// An empty directory can be a new disk, or the mount point of a disk that is not mounted. The record
/// tells the two apart, so that no data goes to the file system under a mount point.
struct DiskRecord: Sendable {
    private static let fileName = "disk.json"
    private static let fileLimit = 64 << 10

    private struct Content: Codable, Equatable {
        var path: String
        /// The directory's id, or an empty string if the directory was missing when it was recorded.
        var id = ""
        /// Where the directory's file system was mounted.
        ///
        /// It is `nil` if that file system also held the root directory or the master's state.
        var mountPoint: String?
    }

    /// The data directory.
    let path: String
    /// The directory for this record, and for the files of the disk's server while it has no disk.
    let stateDirectory: String
    private let masterDirectory: String

    init(_ path: String, masterDirectory: String) {
        self.path = path
        self.masterDirectory = masterDirectory
        let name = MountTable.resolved(path, followsLinks: false).stableHash
        stateDirectory = "\(masterDirectory)/disks/\(String(name, radix: 16))"
    }

    /// Records the layout's missing directories, and removes the records of those that have left it.
    ///
    /// A directory without a record counts as new, and is created. So a directory that only lacks
    /// its disk needs a record before its server starts. `responsive` lists the paths that can be
    /// examined without blocking.
    static func prepare(_ layout: DiskLayout, responsive: [String]) throws(CommandFailure) {
        let disk = PosixDisk()
        let records = layout.paths.map { DiskRecord($0, masterDirectory: layout.masterDirectory) }
        let examined = records.filter { responsive.contains($0.path) }
        var store = StoreConfiguration(layout.whole)
        store.directories.removeAll { !responsive.contains($0.path) }
        let usesOwnFileSystems = examined.contains { $0.presentID != nil && $0.mountPoint != nil }
        do throws(DiskError) {
            for record in records { try disk.makeDirectories(record.stateDirectory) }
            for record in examined where record.content == nil {
                // If the records were lost, the only sign of a missing disk is that the directories
                // in use have file systems of their own, and this one has none.
                let lacksDisk =
                    usesOwnFileSystems && record.mountPoint == nil && !disk.exists(record.path)
                // If one process has served all directories so far, the others remember the missing
                // one. They forget it once each has a server of its own.
                if lacksDisk || VolumeStore.hasUsed(missing: record.path, store) {
                    try record.save(Content(path: record.path))
                }
            }
            let root = "\(layout.masterDirectory)/disks"
            let kept = Set(records.map(\.stateDirectory))
            for name in try disk.list(root) where !kept.contains("\(root)/\(name)") {
                try? disk.remove("\(root)/\(name)")
            }
        } catch {
            throw .state("cannot record the disks in -master.dir: \(error)")
        }
    }

    /// The stored record, or `nil` if it is missing or unreadable.
    private var content: Content? {
        let bytes = try? PosixDisk().readFile(
            "\(stateDirectory)/\(Self.fileName)", limit: Self.fileLimit)
        return bytes.flatMap { try? JSONDecoder().decode(Content.self, from: Data($0)) }
    }

    private func save(_ content: Content) throws(DiskError) {
        guard let data = try? JSONEncoder().encode(content) else { return }
        try PosixDisk().replaceFile(
            "\(stateDirectory)/\(Self.fileName)", in: stateDirectory, with: Array(data))
    }

    /// The id of the directory that is at the path now.
    var presentID: String? { VolumeStore.directoryID(at: path) }

    private var mountPoint: String? { MountTable.mountPoint(of: path, apartFrom: masterDirectory) }

    /// What the disk's server reports about a usable directory.
    var ownDisk: OwnDisk {
        let device = BlockDevice.name(under: path) ?? ""
        return OwnDisk(
            device: device, holdsMaster: device == BlockDevice.name(under: masterDirectory))
    }

    /// Makes the directory ready for its server, or returns why it cannot be used.
    ///
    /// This call blocks for as long as the disk does.
    func claim() -> String? {
        let known = content
        let point = mountPoint
        if let reason = missingDisk(known, mountedAt: point) { return reason }
        do {
            let id = try VolumeStore.claim(directory: path)
            let found = Content(path: path, id: id, mountPoint: point)
            if found != known { try save(found) }
            try DiskMark.set(in: path)
            return nil
        } catch {
            return "\(error)"
        }
    }

    /// Returns a message if the directory's disk is missing.
    ///
    /// The result is `nil` for the recorded directory, for a new one, and for a replacement disk.
    private func missingDisk(_ known: Content?, mountedAt point: String?) -> String? {
        let id = presentID
        guard let known else {
            // Without a record, only /etc/fstab can show that a disk belongs here.
            guard id == nil, let expected = MountTable.bareMountPoint(above: path) else {
                return nil
            }
            return "no disk is mounted at \(expected), which is in /etc/fstab"
        }
        if id == known.id { return nil }
        guard let expected = known.mountPoint else {
            // The directory had no disk of its own, so any directory at its path replaces it.
            return PosixDisk().exists(path)
                ? nil : "the directory is missing: mount its disk, or create it empty"
        }
        // While the disk is not mounted, the path belongs to a file system further up.
        guard let point, !expected.hasPrefix(point + "/") else {
            return "no disk is mounted at \(expected)"
        }
        return nil
    }
}
