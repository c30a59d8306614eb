import Log
import Platform

/// A volume directory that was successfully locked, identified and listed.
struct UsableDirectory {
    let path: String
    let lock: DirectoryLock
    let id: String
    let files: [String]

    /// Opens a directory, and creates a missing one unless it is marked as absent.
    init(
        _ directory: StoreConfiguration.Directory, _ disk: any Disk, inventory: Inventory?
    ) throws(NeedleError) {
        path = directory.path
        if let absence = directory.absence { throw .invalid(absence) }
        let paths = [directory.path, directory.indexPath].compactMap(\.self)
        for path in paths { try VolumeStore.makeDirectories(path) }
        try Self.checkKind(of: directory, on: disk)
        let isReadOnly = disk.isReadOnly(at: directory.path)
        lock =
            try isReadOnly
            ? UsableDirectory.lock(readOnly: directory.path) : DirectoryLock.engine(directory.path)
        id = try UsableDirectory.identity(in: directory.path, isReadOnly: isReadOnly)
        // Only a server keeps an inventory. It must start on a full disk too.
        if inventory != nil, !isReadOnly, let indexPath = directory.indexPath {
            try? IndexLocation.write(indexPath, in: directory.path)
        }
        files = try Needles.disk { () throws(DiskError) in try disk.list(directory.path) }
        if inventory != nil { try requireReadable(on: disk) }
        guard !isReadOnly || files.contains(where: UsableDirectory.holdsData) else {
            throw .invalid("\(directory.path) is on a read-only file system and holds no volumes")
        }
    }

    /// Throws if volumes and a ``BlobStore`` would share a directory.
    private static func checkKind(of directory: StoreConfiguration.Directory, on disk: any Disk)
        throws(NeedleError)
    {
        let isStore = BlobStore.exists(in: directory.path)
        guard isStore != directory.holdsBlobs else { return }
        if isStore {
            throw .invalid(
                "\(directory.path) is a BlobStore of the Swift library, and has no volumes: choose "
                    + "another directory")
        }
        guard (try? disk.list(directory.path))?.contains(where: holdsData) == true else { return }
        throw .invalid(
            "\(directory.path) has other data files, such as volumes: choose another directory")
    }

    /// Throws if the page cache hides a dead disk, whose indexes could end the process at each start.
    private func requireReadable(on disk: any Disk) throws(NeedleError) {
        let names =
            Array(files.lazy.filter(Self.holdsData).prefix(ReadProbe.fileLimit)) + ["vol_dir.uuid"]
        let probe = ReadProbe(samples: names.map { .path("\(path)/\($0)", on: disk) })
        if case .unreadable(let error) = probe.run() { throw NeedleError(error) }
    }

    /// Returns whether a name is that of a data file, a shard, or a shard that SeaweedFS wrote.
    private static func holdsData(_ name: String) -> Bool {
        let isNumbered = name.suffix(2).allSatisfy(\.isNumber)
        return name.hasSuffix(".dat")
            || (isNumbered && [".s", ".ec"].contains { name.dropLast(2).hasSuffix($0) })
    }

    /// Locks a read-only directory, in which no lock file can be created.
    private static func lock(readOnly directory: String) throws(NeedleError) -> DirectoryLock {
        let file = directory + "/volume.lock"
        do throws(DirectoryLock.Failure) {
            return try DirectoryLock(existing: PosixDisk().exists(file) ? file : directory)
        } catch {
            switch error {
            case .held(let pid): throw .inUse(directory: directory, pid: pid)
            case .disk(let error): throw NeedleError(error)
            }
        }
    }

    /// Reads or creates `vol_dir.uuid`, in SeaweedFS's format: 36 characters without a newline.
    ///
    /// A read-only directory without this file gets a new id at every start.
    private static func identity(
        in directory: String, isReadOnly: Bool
    ) throws(NeedleError) -> String {
        let path = directory + "/vol_dir.uuid"
        let disk = PosixDisk()
        do throws(DiskError) {
            if let id = try storedID(in: directory) { return id }
        } catch {
            guard error.isNotFound else { throw NeedleError(error) }
        }
        let uuid = randomUUID()
        guard !isReadOnly else { return uuid }
        try Needles.disk { () throws(DiskError) in
            try disk.replaceFile(path, in: directory, with: Array(uuid.utf8))
        }
        return uuid
    }

    /// Returns `nil` if `vol_dir.uuid` is malformed.
    fileprivate static func storedID(in directory: String) throws(DiskError) -> String? {
        let bytes = try PosixDisk().readFile(directory + "/vol_dir.uuid", limit: 4096)
        let text = String(decoding: bytes.prefix { $0 > 0x20 }, as: UTF8.self)
        return text.count == 36 ? text : nil
    }

    /// Returns a random UUID of version 4, in its text form.
    static func randomUUID() -> String {
        var bytes = (0..<16).map { _ in UInt8.random(in: .min ... .max) }
        bytes[6] = bytes[6] & 0x0f | 0x40
        bytes[8] = bytes[8] & 0x3f | 0x80
        let digits = bytes.map { ($0 < 16 ? "0" : "") + hex($0) }
        return [0..<4, 4..<6, 6..<8, 8..<10, 10..<16].map { digits[$0].joined() }
            .joined(separator: "-")
    }
}

extension VolumeStore {
    /// Returns the id of the directory at `path`, or `nil` if it has none that can be read.
    package static func directoryID(at path: String) -> String? {
        try? UsableDirectory.storedID(in: path)
    }

    /// Returns the id of a directory that a server could open now, and creates both if need be; blocks.
    package static func claim(directory path: String) throws(NeedleError) -> String {
        let configuration = StoreConfiguration(directories: [.init(path: path, maxVolumes: 0)])
        return try UsableDirectory(
            configuration.directories[0], configuration.disk,
            inventory: Inventory(configuration, logger: .silent)
        ).id
    }
}
