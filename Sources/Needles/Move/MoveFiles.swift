import Model
import Platform

/// The file operations with which a replica changes its directory, and their recovery.
///
/// Two directories share no atomic rename. So the old data file is set aside before the new one
/// gets its name, and no start ever finds both. Setting it aside needs no free space.
enum MoveFiles {
    /// A usable data directory at startup.
    struct Directory {
        let id: DirectoryID
        let path: String
        let indexPath: String

        func paths(_ name: VolumeName) -> VolumePaths {
            VolumePaths(directory: path, indexDirectory: indexPath, name: name)
        }
    }

    /// The name ends like that of an incoming file, so a start removes a leftover copy.
    fileprivate static let copySuffix = ".move" + VolumePaths.incomingSuffix
    fileprivate static let asideExtension = ".moved-"

    /// Returns the volume and the target that the name of a data file shows while it is set aside.
    static func parse(aside file: String) -> (name: VolumeName, target: DirectoryID)? {
        guard let dot = file.lastIndex(of: "."), file[dot...].hasPrefix(asideExtension),
            let bits = UInt64(file[dot...].dropFirst(asideExtension.count), radix: 16),
            let name = VolumeName(baseName: String(file[..<dot]))
        else { return nil }
        return (name, DirectoryID(bits: bits))
    }

    /// Completes or undoes the interrupted moves of one directory, before any volume is opened.
    ///
    /// `files` lists the directory, and gains the data files that are put back. Returns the volumes
    /// that must stay closed, each with the reason.
    static func recover(
        _ directory: Directory, files: inout [String], among all: [Directory], on disk: any Disk
    ) -> [(name: VolumeName, reason: String)] {
        let sharesIndexes = all.count { $0.indexPath == directory.indexPath } > 1
        // The directory that shares the indexes may be unavailable now.
        let keepsIndexes = sharesIndexes || directory.indexPath != directory.path
        var closed: [(name: VolumeName, reason: String)] = []
        for file in files {
            if file.hasSuffix(copySuffix),
                let name = VolumeName(baseName: String(file.dropLast(copySuffix.count)))
            {
                let paths = directory.paths(name)
                try? paths.removeRemains(paths.moveCopy, keepingIndexes: keepsIndexes, on: disk)
            }
            guard let (name, id) = parse(aside: file) else { continue }
            let paths = directory.paths(name)
            let aside = paths.setAside(for: id)
            guard let target = all.first(where: { $0.id == id }) else {
                let reason =
                    "it was being moved to a directory that is unavailable, and may have changed "
                    + "there: bring that directory back and restart, or if it is lost, rename "
                    + "\(aside) to \(name).dat and restart"
                closed.append((name, reason))
                continue
            }
            do throws(DiskError) {
                // A process that was killed may have left its last change of the target unsynced.
                try disk.syncDirectory(target.path)
                if disk.exists(target.paths(name).data) {
                    try paths.removeRemains(aside, keepingIndexes: sharesIndexes, on: disk)
                } else if !disk.exists(paths.data) {
                    try disk.rename(aside, to: paths.data)
                    files.append("\(name).dat")
                }
            } catch {
                closed.append(
                    (name, "its move was interrupted (\(error)): restart after checking the disk"))
            }
        }
        return closed
    }
}

extension VolumePaths {
    /// The data file while it is being copied from another directory.
    var moveCopy: String { "\(directory)/\(name)\(MoveFiles.copySuffix)" }

    /// Returns the path of the data file from the moment when its copy in `target` may be in use.
    func setAside(for target: DirectoryID) -> String {
        "\(directory)/\(name)\(MoveFiles.asideExtension)\(hex(target.bits))"
    }

    /// Removes the data file that a move did not keep, and the files that went with it.
    ///
    /// The data file goes last, so that the next start repeats an interrupted call.
    func removeRemains(_ file: String, keepingIndexes: Bool, on disk: any Disk) throws(DiskError) {
        // The other files may belong to a replica that has arrived since.
        if !disk.exists(data) {
            for path in [held, replica, unavailable, unfinishedCopyNote] { try disk.remove(path) }
            if !sharesInfoWithShards(disk) { try disk.remove(info) }
            for number in keepingIndexes ? [] : indexGenerations() { removeIndex(number) }
            try disk.syncDirectory(directory)
        }
        try disk.remove(file)
        try disk.syncDirectory(directory)
    }

    /// Removes the data file of a volume that stayed closed after an interrupted move.
    func removeSetAside(_ disk: any Disk) throws(NeedleError) {
        try Needles.disk { () throws(DiskError) in
            for file in try disk.list(directory) where MoveFiles.parse(aside: file)?.name == name {
                try disk.remove("\(directory)/\(file)")
            }
        }
    }
}
