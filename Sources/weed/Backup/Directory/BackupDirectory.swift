internal import ClusterClient
internal import Glibc
internal import Model
internal import Needles
internal import Platform

/// A directory of backups: the generations in a subfolder, and the newest of each volume where a server finds it.
struct BackupDirectory: Sendable {
    let path: String

    private var folder: String { path + "/generations" }
    private var volumesFolder: String { folder + "/volumes" }

    /// Creates the directory if necessary, and locks it against other backups and against servers.
    ///
    /// Refuses one that has volumes of other origin: they would be replaced.
    func lock() throws -> OfflineDirectory {
        try BackupDirectory.makeFolder(path)
        if !PosixDisk().exists(folder), try !VolumeContents.volumes(in: path).isEmpty {
            throw CommandFailure.state(
                "\(path) has volumes that `weed backup` did not put there: choose an empty -dir")
        }
        let lock = try OfflineDirectory(path)
        try BackupDirectory.makeFolder(volumesFolder)
        return lock
    }

    /// Creates a folder and its parents, durably.
    static func makeFolder(_ path: String) throws(DiskError) {
        guard !PosixDisk().exists(path) else { return }
        let names = PathText.components(path).dropLast()
        let root = path.utf8.first == UInt8(ascii: "/") ? "/" : "./"
        let parent = root + names.joined(separator: "/")
        if !names.isEmpty { try makeFolder(parent) }
        guard unsafe mkdir(PathText.path(path), 0o755) == 0 || errno == EEXIST else {
            throw DiskError(call: "mkdir", path: path, code: errno)
        }
        try PosixDisk().syncDirectory(parent)
    }

    /// The numbers of the generations, ascending.
    func generations() throws -> [Int] { try RecordFile.numbers(in: folder) }

    func generation(_ number: Int) throws -> Generation {
        try RecordFile.read(Generation.self, at: "\(folder)/\(number).json")
    }

    /// The newest generation whose record is intact.
    func newestGeneration() throws -> Generation? {
        var damage: (any Error)?
        for number in try generations().reversed() {
            do {
                return try generation(number)
            } catch let error as CommandFailure where error.exitCode == 1 {
                Terminal.error("weed: \(error)")
                damage = error
            }
        }
        if let damage { throw damage }
        return nil
    }

    func save(_ generation: Generation) throws {
        try RecordFile.write(generation, to: "\(generation.number).json", in: folder)
    }

    /// The volumes that have generations, ascending.
    func volumes() throws -> [VolumeID] {
        guard PosixDisk().exists(volumesFolder) else { return [] }
        return try PosixDisk().list(volumesFolder).compactMap { VolumeID($0) }.sorted()
    }

    func history(of id: VolumeID) -> VolumeHistory {
        VolumeHistory(volume: id, folder: "\(volumesFolder)/\(id)", root: path)
    }

    /// Removes the records of the generations before `number` that no volume has any more.
    func pruneGenerations(before number: Int) throws {
        var unused = Set(try generations().filter { $0 < number })
        for id in try volumes() where !unused.isEmpty {
            unused.subtract(try history(of: id).generations())
        }
        for number in unused { try PosixDisk().remove("\(folder)/\(number).json") }
    }

    /// A new name for a folder in which an index is built; the backup may be read-only.
    static var scratch: String {
        let base = Weed.variable("TMPDIR").flatMap { $0.isEmpty ? nil : $0 } ?? "/var/tmp"
        return "\(base)/weed-index-\(String(UInt64.random(in: .min ... .max), radix: 16))"
    }
}
