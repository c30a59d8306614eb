import Model
import Needles
import Platform

/// The files at the top of a backup directory, from which a volume server can serve it.
///
/// Making a volume's files anew takes five syncs and a listing of the whole directory, so a run
/// keeps those that are right. Its lock keeps servers from changing them meanwhile.
struct ServedLinks {
    private let root: String
    private let disk: any BackupDisk
    /// The volumes that have any file here.
    private var present: Set<VolumeName> = []
    /// The volumes with further files, such as a server's index, which the next data may not match.
    private var used: Set<VolumeName> = []
    /// The settings file that this run has written for each replication.
    private var settings: [ReplicaPlacement: [UInt8]] = [:]

    init(in directory: BackupDirectory) throws {
        root = directory.path
        disk = directory.disk
        // An interrupted run may have left changes that are not durable, and that this one keeps.
        try disk.syncDirectory(root)
        // The records that a server has set aside are never removed.
        for file in try disk.list(root) where VolumeName(savedRecords: file) == nil {
            guard let name = Self.volume(of: file) else { continue }
            present.insert(name)
            if file != "\(name).dat", file != "\(name).vif" { used.insert(name) }
        }
    }

    /// Returns the volume of a file; its collection may have dots, but no suffix has an underscore.
    private static func volume(of file: String) -> VolumeName? {
        let bytes = file.utf8
        let start = bytes.lastIndex(of: UInt8(ascii: "_")) ?? bytes.startIndex
        return bytes[start...].firstIndex(of: UInt8(ascii: ".")).flatMap {
            VolumeName(baseName: String(decoding: bytes[..<$0], as: UTF8.self))
        }
    }

    /// Makes the data file at `path` the one that a server finds for a volume.
    mutating func link(_ path: String, as name: VolumeName, replication: ReplicaPlacement) throws {
        let settingsPath = "\(root)/\(name).vif"
        if !used.contains(name), disk.isSameFile(path, "\(root)/\(name).dat"),
            let wanted = settings[replication], (try? disk.readFile(settingsPath)) == wanted
        {
            return
        }
        present.insert(name)
        // A failure leaves the volume marked, so that the next attempt begins again.
        used.insert(name)
        let served = try DetachedCopy.makeRoom(
            for: name, in: root, replication: replication, on: disk)
        try disk.link(path, to: served)
        try disk.syncDirectory(root)
        used.remove(name)
        if settings[replication] == nil { settings[replication] = try? disk.readFile(settingsPath) }
    }

    /// Removes the files of a deleted volume.
    mutating func remove(_ name: VolumeName) throws {
        guard present.contains(name) else { return }
        try DetachedCopy.unlink(name, from: root, on: disk)
        present.remove(name)
    }
}
