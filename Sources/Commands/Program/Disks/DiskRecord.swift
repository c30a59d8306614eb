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
    /// The content of the record's file.
    private struct Stored: Codable, Equatable {
        private enum Key: CodingKey { case hasCopy }

        var place: DirectorySite.Record
        /// Whether the directory is given a copy of the record, which release 0.7 did not do.
        var hasCopy = true

        init(_ place: DirectorySite.Record) { self.place = place }

        init(from decoder: any Decoder) throws {
            place = try DirectorySite.Record(from: decoder)
            let container = try decoder.container(keyedBy: Key.self)
            hasCopy = try container.decodeIfPresent(Bool.self, forKey: .hasCopy) ?? false
        }

        func encode(to encoder: any Encoder) throws {
            try place.encode(to: encoder)
            var container = encoder.container(keyedBy: Key.self)
            try container.encode(hasCopy, forKey: .hasCopy)
        }
    }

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
            for record in examined where Self.read(in: record.stateDirectory) == nil {
                // If one process has served all directories so far, the others remember each one.
                // They forget it once each has a server of its own.
                if let known = earlier[record.path], known.mountPoint != nil {
                    try Self.save(Stored(known), in: record.stateDirectory)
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
                    try Self.save(Stored(.init(path: record.path)), in: record.stateDirectory)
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

    /// Returns the record in a directory, or `nil` if it is missing or unreadable.
    private static func read(in directory: String) -> Stored? {
        let bytes = try? PosixDisk().readFile("\(directory)/\(fileName)", limit: fileLimit)
        return bytes.flatMap { try? JSONDecoder().decode(Stored.self, from: Data($0)) }
    }

    private static func save(_ content: Stored, in directory: String) throws(DiskError) {
        guard read(in: directory) != content, let data = try? JSONEncoder().encode(content) else {
            return
        }
        try PosixDisk().replaceFile("\(directory)/\(fileName)", in: directory, with: Array(data))
    }

    /// Where the directory's own disk was last mounted; reading this does not touch that disk.
    var mountPoint: String? { Self.read(in: stateDirectory)?.place.mountPoint }

    /// The id of the directory that is at the path now.
    var presentID: String? { VolumeStore.directoryID(at: path) }

    private var site: DirectorySite { DirectorySite(path, .data, apartFrom: masterDirectory) }

    /// What the disk's server reports about a usable directory.
    var ownDisk: OwnDisk {
        let device = BlockDevice.name(under: path) ?? ""
        return OwnDisk(
            device: device, holdsMaster: device == BlockDevice.name(under: masterDirectory))
    }

    /// Why the directory must not be used, or `nil`.
    private var absence: String? {
        let site = site
        guard let known = Self.read(in: stateDirectory) else { return site.absence(after: nil) }
        // A directory that was moved has its id and the newest record. The original that a move
        // has left under a mount point has the id too, but an older record.
        let isNewest = !known.hasCopy || Self.read(in: path) == known
        if isNewest, site.content == .used(id: known.place.id) { return nil }
        return site.absence(after: known.place)
    }

    /// Makes the directory ready for its server, or returns why it cannot be used.
    ///
    /// This call blocks for as long as the disk does.
    func claim() -> String? {
        if let absence { return absence }
        do {
            _ = try VolumeStore.claim(directory: path)
            let claimed = site
            try Self.save(Stored(claimed.record), in: stateDirectory)
            // A full or read-only disk serves without the copy, but then needs consent to be moved.
            try? Self.save(Stored(claimed.record), in: path)
            claimed.spendConsent()
            try DiskMark.set(in: path)
            return nil
        } catch {
            return "\(error)"
        }
    }
}
