import Model
import Needles
import Platform
import ReplicaControl
import Locks

/// Lists the `.displaced-*` files, and the `.torn-*` files whose replica is no longer in their directory.
///
/// Such files hold records that were set aside after a crash or by a merge. They may have the only
/// version of a file, so they are never deleted automatically. The leader reports what merges
/// have set aside, and the files of deleted volumes, whose content would otherwise stay unnoticed.
final class SavedRecords: Sendable {
    /// The files, by directory.
    private let found = Mutex<[String: [(path: String, volume: VolumeID)]]>([:])

    /// The paths of the files with their volumes, for a heartbeat.
    ///
    /// Those beyond its limit appear once others have been removed.
    var reported: [String: VolumeID] {
        let all = found.withLock { $0 }.sorted { $0.key < $1.key }.flatMap(\.value)
        return Dictionary(all.prefix(ServerCondition.savedRecordLimit).map { ($0, $1) }) { $1 }
    }

    /// Lists a directory again, and returns whether the result has changed; blocks.
    func update(_ directory: String, on disk: any Disk) -> Bool {
        guard let names = try? Set(disk.list(directory)) else { return false }
        let files = names.compactMap { file -> (path: String, volume: VolumeID)? in
            guard let name = VolumeName(savedRecords: file),
                !names.contains("\(name).dat") || VolumeName(displacedRecords: file) != nil
            else { return nil }
            return ("\(directory)/\(file)", name.id)
        }.sorted { $0.path < $1.path }
        let old = found.withLock { $0.updateValue(files, forKey: directory) } ?? []
        return old.map(\.path) != files.map(\.path)
    }
}
