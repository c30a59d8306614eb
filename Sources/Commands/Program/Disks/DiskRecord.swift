import ClusterClient
import CommandSupport
import FoundationEssentials
import Model
import Needles
import Platform

/// The record of one directory of `-eachDisk`, which is stored beside the master's state.
///
/// Each disk has a file of its own, because only its own server may touch a disk that can hang.
struct DiskRecord: Sendable {
    private static let fileName = "disk.json"
    private static let fileLimit = 64 << 10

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
        let remembered = VolumeStore.lastVolumes(store)
        let earlier = SiteRecords(in: responsive + [layout.masterDirectory])
        let own = examined.filter { $0.presentID != nil }.map(\.site.record).filter {
            $0.mountPoint != nil
        }
        do throws(DiskError) {
            for record in records { try disk.makeDirectories(record.stateDirectory) }
            for record in examined where record.content == nil {
                // If one process has served all directories so far, the others remember each one.
                // They forget it once each has a server of its own.
                if let known = earlier[record.path], known.mountPoint != nil {
                    try record.save(known)
                    continue
                }
                let site = record.site
                // If the records were lost, the only sign of a missing disk is that the directories
                // in use have file systems of their own, and this one has none. In a container, it
                // then has a subdirectory of the host's.
                let lacksDisk = own.contains {
                    site.record.mountPoint == nil
                        || ($0.boundDirectory == nil && site.record.boundDirectory != nil)
                }
                if site.content == .missing, lacksDisk || remembered[record.path] != nil {
                    try record.save(DirectorySite.Record(path: record.path))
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
    private var content: DirectorySite.Record? {
        let bytes = try? PosixDisk().readFile(
            "\(stateDirectory)/\(Self.fileName)", limit: Self.fileLimit)
        return bytes.flatMap {
            try? JSONDecoder().decode(DirectorySite.Record.self, from: Data($0))
        }
    }

    private func save(_ content: DirectorySite.Record) throws(DiskError) {
        guard let data = try? JSONEncoder().encode(content) else { return }
        try PosixDisk().replaceFile(
            "\(stateDirectory)/\(Self.fileName)", in: stateDirectory, with: Array(data))
    }

    /// The id of the directory that is at the path now.
    var presentID: String? { VolumeStore.directoryID(at: path) }

    private var site: DirectorySite { DirectorySite(path, .data, apartFrom: masterDirectory) }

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
        if let absence = site.absence(after: known) { return absence }
        do {
            _ = try VolumeStore.claim(directory: path)
            let claimed = site
            if claimed.record != known { try save(claimed.record) }
            claimed.spendConsent()
            try DiskMark.set(in: path)
            return nil
        } catch {
            return "\(error)"
        }
    }
}
