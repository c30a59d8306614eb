import ClusterClient
import CommandSupport
import FoundationEssentials
import Model
import Needles
import Platform

/// Remembers a data directory beside the master's state, and so tells a new disk from a bare mount point.
struct DiskRecord: Sendable {
    private static let fileName = "disk.json"
    private static let fileLimit = 64 << 10

    private struct Content: Codable, Equatable {
        var path: String
        /// The directory's id; empty if only other directories have remembered it.
        var id = ""
        /// Where its file system was mounted, unless that also had the root or the master's state.
        var mountPoint: String?
    }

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

    /// Prepares the records of a layout, and removes those of directories that it no longer has.
    ///
    /// A server that has had all directories in one process knows the missing ones only from the
    /// others, whose own servers are about to forget that. After the loss of the records, the only
    /// sign of a missing disk is that the used directories have file systems of their own.
    static func prepare(_ layout: DiskLayout, responsive: [String]) throws(CommandFailure) {
        let disk = PosixDisk()
        let records = layout.paths.map { DiskRecord($0, masterDirectory: layout.masterDirectory) }
        var store = StoreConfiguration(layout.whole)
        store.directories.removeAll { !responsive.contains($0.path) }
        let usesDisks = records.contains {
            responsive.contains($0.path) && $0.presentID != nil && $0.mountPoint != nil
        }
        do throws(DiskError) {
            for record in records {
                try disk.makeDirectories(record.stateDirectory)
                guard record.content == nil, responsive.contains(record.path) else { continue }
                let lacksDisk = usesDisks && record.mountPoint == nil && !disk.exists(record.path)
                guard lacksDisk || VolumeStore.hasUsed(missing: record.path, store) else {
                    continue
                }
                try record.save(Content(path: record.path))
            }
            let root = "\(layout.masterDirectory)/disks"
            for name in try disk.list(root)
            where !records.contains(where: { $0.stateDirectory == "\(root)/\(name)" }) {
                try? disk.remove("\(root)/\(name)")
            }
        } catch {
            throw .state("cannot record the disks in -master.dir: \(error)")
        }
    }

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

    /// Makes the directory ready for its server, or returns why it cannot be used; blocks.
    func claim() -> String? {
        let known = content
        let point = mountPoint
        if let obstacle = absence(known, mountedAt: point) { return obstacle }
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

    /// Returns why whatever is at the path is neither the known directory nor a replacement.
    private func absence(_ known: Content?, mountedAt point: String?) -> String? {
        let id = presentID
        guard let known else {
            return MountTable.bareMountPoint(above: path).flatMap {
                id == nil ? "no disk is mounted at \($0), which is in /etc/fstab" : nil
            }
        }
        guard id != known.id else { return nil }
        guard let wanted = known.mountPoint else {
            return PosixDisk().exists(path)
                ? nil : "the directory is missing: mount its disk, or create it empty"
        }
        let isBare = point.map { wanted.hasPrefix($0 + "/") } ?? true
        return isBare ? "no disk is mounted at \(wanted)" : nil
    }
}
