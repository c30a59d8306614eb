package import ClusterClient
import Glibc
package import Model
import Needles
package import Platform

/// The layout and the locks of a backup directory.
///
/// Each backup run creates a numbered ``Generation`` in the subfolder `generations`. The newest
/// data file of each volume is also hard-linked at the top level, so that a volume server can serve
/// the directory.
package struct BackupDirectory: Sendable {
    /// How long a restore or verification waits while a backup prunes one volume.
    private static let lockTimeout = Duration.seconds(300)

    package let path: String
    let disk: any BackupDisk
    let console: any Console

    var folder: String { path + "/generations" }
    private var volumesFolder: String { folder + "/volumes" }
    /// A file that is locked along with `folder`, because NFS does not share folder locks between
    /// hosts.
    ///
    /// A directory with only the oldest kind of backup lacks the file.
    private var readersFile: String { folder + "/readers.lock" }

    package init(_ path: String, console: any Console, disk: any BackupDisk = PosixDisk()) {
        self.path = path
        self.console = console
        self.disk = disk
    }

    /// The user who owns the backups, and the folder from which the owner was read.
    package var owner: (user: FileOwner, of: String)? {
        for path in [folder, path] {
            if let user = FileOwner(of: path) { return (user, path) }
        }
        return nil
    }

    /// Whether root owns any backup file, which the oldest backups allow even in a user's directory.
    package var hasRootOwnedFiles: Bool {
        ((try? volumes()) ?? []).map(history).contains { history in
            let files = ((try? disk.list(history.folder)) ?? []).map(history.path)
            return ([history.folder] + files).contains { FileOwner(of: $0)?.user == 0 }
        }
    }

    /// Creates the directory if necessary, and locks it against other backups and against servers.
    func lock() throws -> OfflineDirectory {
        try disk.makeDirectories(path)
        try checkHasOnlyBackups()
        let lock = try OfflineDirectory(path)
        try disk.makeDirectories(volumesFolder)
        if !disk.exists(readersFile) { _ = try disk.open(readersFile, .create) }
        return lock
    }

    /// Throws if the directory holds volumes that are not backups, since a run would replace them.
    func checkHasOnlyBackups() throws {
        if disk.exists(path), !disk.exists(folder), try !VolumeContents.volumes(in: path).isEmpty {
            throw ClientFailure.state(
                "\(path) has volumes that `weed backup` did not put there: choose an empty -dir")
        }
    }

    /// Takes a shared lock that prevents pruning until the returned value is released.
    func lockForReading() throws -> any Sendable {
        let deadline = ContinuousClock.now + BackupDirectory.lockTimeout
        while true {
            do throws(DirectoryLock.Failure) {
                return try lockGenerations(isShared: true)
            } catch .held {
                guard ContinuousClock.now < deadline else {
                    throw ClientFailure("a backup is still pruning \(path): try again")
                }
                usleep(20_000)
            } catch .disk(let error) {
                // Continue without the lock. If the file system does not support locks, a backup
                // cannot run on it either, so nothing is pruned.
                console.notice("\(error); do not run a backup in \(path) meanwhile")
                return ()
            }
        }
    }

    /// Runs `body` under the pruning lock, or returns `nil` if a reader holds that lock.
    func unlessBeingRead<Value>(_ body: () throws -> Value) throws -> Value? {
        let lock: any Sendable
        do throws(DirectoryLock.Failure) {
            lock = try lockGenerations(isShared: false)
        } catch {
            guard case .disk(let cause) = error else { return nil }
            throw cause
        }
        return try withExtendedLifetime(lock, body)
    }

    private func lockGenerations(isShared: Bool) throws(DirectoryLock.Failure) -> any Sendable {
        try [folder, readersFile].filter(disk.exists).map { path throws(DirectoryLock.Failure) in
            try disk.lock(path, isShared: isShared)
        }
    }

    /// The numbers of the generations, ascending.
    func generations() throws -> [Int] { try RecordFile.numbers(in: folder, on: disk) }

    func generation(_ number: Int) throws -> Generation {
        try RecordFile.read(Generation.self, at: "\(folder)/\(number).json", on: disk)
    }

    /// Returns the newest generation whose JSON file is intact.
    func newestGeneration() throws -> Generation? {
        var damage: (any Error)?
        for number in try generations().reversed() {
            do {
                return try generation(number)
            } catch let error as ClientFailure where !error.isPermanent {
                console.notice("\(error)")
                damage = error
            }
        }
        if let damage { throw damage }
        return nil
    }

    /// Returns the newest generation that has a complete backup of every volume in `scope`.
    func lastCompleteGeneration(of scope: VolumeScope) throws -> Generation? {
        try generations().reversed().lazy.compactMap { try? generation($0) }
            .first { $0.isComplete && $0.scope?.covers(scope) == true }
    }

    func save(_ generation: Generation) throws {
        try RecordFile.write(generation, to: "\(generation.number).json", in: folder, on: disk)
    }

    /// The volumes that have generations, ascending.
    func volumes() throws -> [VolumeID] {
        try disk.listIfPresent(volumesFolder).compactMap { VolumeID($0) }.sorted()
    }

    /// The largest id of a volume that has a backup here; `nil` if there is none, or on an error.
    package var maxVolumeID: VolumeID? {
        try? volumes().last { try !history(of: $0).generations().isEmpty }
    }

    func history(of id: VolumeID) -> VolumeHistory {
        VolumeHistory(volume: id, folder: "\(volumesFolder)/\(id)", root: path, disk: disk)
    }

    /// Removes the JSON files of generations that no volume uses, except the generations in `kept`.
    func pruneGenerations(except kept: [Int]) throws {
        var unused = Set(try generations()).subtracting(kept)
        for id in try volumes() where !unused.isEmpty {
            unused.subtract(try history(of: id).generations())
        }
        for number in unused.sorted() { try disk.remove("\(folder)/\(number).json") }
    }
}

extension Disk {
    /// The names in a folder; none if it does not exist, but an error if it cannot be read.
    func listIfPresent(_ path: String) throws(DiskError) -> [String] {
        do {
            return try list(path)
        } catch  where error.isNotFound {
            return []
        }
    }
}
