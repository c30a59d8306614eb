import Allocation
import Glibc
import Model
import Platform
import ReplicaControl
import Locks

@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// A computer with one or more data directories, on which volume servers run one after the other.
final class Machine: @unchecked Sendable {
    // Only the world's thread uses it.

    /// A data directory.
    struct Directory {
        let path: String
        let name: String
        let id: DirectoryID
        let diskType: String

        init(path: String, name: String, diskType: String) {
            self.path = path
            self.name = name
            id = DirectoryID(name)
            self.diskType = diskType
        }
    }

    /// The files of a machine at one instant.
    struct Backup {
        var files: [String: [UInt8]]
        var indexes: String
        var names: [String]
        var records: [VolumeID: [Ledger.Record]]
        /// The masters' state at the same instant.
        var masters: MasterState
        var takenAt: Ticks
    }

    /// A disk that is not mounted, while the server runs on the empty directories beneath it.
    struct RemovedDisk {
        let number: Ledger.DiskNumber
        let directories: [Directory]
        let content: Backup
    }

    unowned let world: World
    let number: Int
    let address: PeerAddress
    /// A change takes effect at the next start.
    var location: Location
    /// The `-hostId` of its servers.
    var hostID = ""
    /// Whether its server reports an ``OwnDisk``.
    var isDiskServer = false
    /// The size of each directory, if they are small enough to matter.
    var sizes: [UInt64] = [] { didSet { applySizes() } }
    private(set) var disk = SimulatedDisk()
    private(set) var diskNumber: Ledger.DiskNumber
    private(set) var removedDisk: RemovedDisk?
    /// When its token key differs from the cluster's.
    var wrongKey: (since: Ticks, until: Ticks) = (0, 0)
    /// LMDB needs real files, so indexes lie in a temporary directory.
    private(set) var indexes: String
    /// They share one simulated disk, and the directory of the indexes.
    private(set) var directories: [Directory]
    /// Which of them each volume was last put into.
    private var slots: [VolumeID: Int] = [:]
    /// The number of volumes that the leader may put into a directory, by disk type.
    var slotLimits: [String: Int] = [:]
    private(set) var server: Server?
    private(set) var hasPower = true
    var endedAt: Ticks = 0
    var clockOffset: Ticks = 0
    var backup: Backup?
    /// The role in a mirror that its `cluster.json` has.
    var storedSite = SiteState()
    /// The last directives that arrived, which the network may deliver again.
    var directives: [(directive: Directive, permit: Permit?)] = []
    var shardOperations: [(ShardOperation, Permit)] = []
    private var startAt: Ticks = 0

    init(_ world: World, number: Int, location: Location, diskTypes: [String]) {
        self.world = world
        self.number = number
        address = PeerAddress(host: "s\(number)", port: 8080)
        self.location = location
        indexes = world.makeDirectory()
        diskNumber = world.nextNumber()
        directories = diskTypes.enumerated().map {
            Directory(path: "/disk\($0)", name: "s\(number)d\($0)", diskType: $1)
        }
    }

    /// The first directory, which stands for both in the oracle: see ``World/folded(_:)``.
    var directory: DirectoryID { directories[0].id }
    var diskTypes: [String] { Set(directories.map(\.diskType)).sorted() }
    var hasWrongKey: Bool { world.now < wrongKey.until }
    var wallClock: UInt64 { UInt64(World.origin + world.now + clockOffset) * 1000 }

    func paths(_ id: VolumeID) -> VolumePaths {
        VolumePaths(
            directory: directory(of: id).path, indexDirectory: indexes,
            name: world.name(of: id))
    }

    func has(_ id: VolumeID) -> Bool {
        disk.exists("\(directory(of: id).path)/\(world.name(of: id)).dat")
    }

    /// Where a volume is, or is being made.
    func directory(of id: VolumeID) -> Directory {
        guard directories.count > 1 else { return directories[0] }
        return directories.first { disk.exists("\($0.path)/\(world.name(of: id)).dat") }
            ?? directories[slots[id] ?? 0]
    }

    /// Chooses a directory that is not being drained for a new replica; returns whether it has room.
    @discardableResult
    func place(_ id: VolumeID, bytes: UInt64 = 0, diskType: String? = nil) -> Bool {
        world.oracle.volumes[id]?.beforeRebuild[number] = nil
        let fitting = directories.indices.filter {
            (diskType ?? directories[$0].diskType) == directories[$0].diskType
        }
        if fitting.isEmpty {
            world.fail(17, "\(address.host) gets volume \(id), but has no disk of its type")
        }
        let roomy = fitting.filter { room(in: $0).usableBytes >= bytes }
        guard directories.count > 1 else { return !roomy.isEmpty }
        let chosen = world.pick(from: roomy.filter { !world.isDrained(directories[$0]) })
        slots[id] = chosen ?? fitting.first
        return chosen != nil || sizes.isEmpty
    }

    /// The `-minFreeSpace` of directories that have a size.
    static let minFreeSpace: UInt64 = 48 << 10

    func room(in slot: Int) -> DirectoryRoom {
        let free =
            sizes.isEmpty ? 1 << 24 : (try? disk.space(at: directories[slot].path).available) ?? 0
        return DirectoryRoom(
            fileSystem: UInt32(slot), freeBytes: free,
            usableBytes: free - min(free, Machine.minFreeSpace),
            isOpen: server?.space.reason == nil)
    }

    private func applySizes() {
        let byPath = Dictionary(uniqueKeysWithValues: zip(directories.map(\.path), sizes))
        disk.state.withLock { $0.sizes = byPath }
    }

    // MARK: Starts and stops

    func start() {
        guard server == nil, !world.isOver else { return }
        world.tell("\(address.host) starts")
        hasPower = true
        applySizes()
        recoverMoves()
        if world.plant == .moveSync {
            disk.lie.withLock { $0 = { $0 == .sync && $1.contains(".move") } }
        }
        if world.plant == .durability { disk.lie.withLock { $0 = { kind, _ in kind == .sync } } }
        let server = Server(self)
        self.server = server
        server.start()
    }

    func start(after delay: Ticks) {
        startAt = world.now + delay
        world.timeline.after(delay) { [self] in if startAt <= world.now { start() } }
    }

    /// Closes every volume first.
    func stop() {
        guard let server else { return }
        for volume in server.openVolumes { volume.close() }
        crash()
    }

    /// Ends the process; what it has written stays in the system's memory.
    func crash() {
        server?.end(closesConnections: true)
        server = nil
        revive()
        recoverMoves()
    }

    /// Does at once what the next start would, so that the oracle finds every data file by its name.
    private func recoverMoves() {
        let all = directories.map {
            MoveFiles.Directory(id: $0.id, path: $0.path, indexPath: indexes)
        }
        for directory in all where all.count > 1 {
            var files = (try? disk.list(directory.path)) ?? []
            _ = MoveFiles.recover(directory, files: &files, among: all, on: disk)
        }
    }

    func cutPower() {
        server?.end(closesConnections: false)
        server = nil
        hasPower = false
        var losses = SimulatedDisk.Losses()
        disk = disk.afterPowerCut(&world.generator, counting: &losses)
        recoverMoves()
        world.shards.noteFault()
        if world.syncMode != .always { world.noteRollback(of: self) }
    }

    /// Has the process die in the middle of one of its next disk operations, or else after `delay`.
    func die(within delay: Ticks, _ end: @escaping Action) {
        guard let server, server.isAlive else { return }
        let disk = disk
        disk.whenCut.withLock { handler in
            handler = { [self] in
                // What the engine does to its index after the error never happened.
                let frozen = world.copyDirectory(indexes)
                server.isAlive = false
                world.timeline.after(0) { [self] in
                    guard self.server === server else { return }
                    server.closeIndexes()
                    disk.call(indexes, frozen)
                    replaceIndexes(frozen)
                    end()
                }
            }
        }
        disk.cut(after: world.pick(1...4))
        world.timeline.after(delay) { [self] in
            if self.server === server, server.isAlive { end() }
        }
    }

    private func revive() {
        disk.whenCut.withLock { $0 = nil }
        disk.revive()
    }

    /// Zeroes the first sector of a replica's data file while the server is down.
    func loseFirstBlock(of id: VolumeID) {
        let path = paths(id).data
        guard let inode = disk.state.withLock({ $0.names[path] }) else { return }
        inode.write([UInt8](repeating: 0, count: min(inode.length, SimulatedDisk.sector)), at: 0)
        inode.sync()
        world.losses.ledger.observe(nil, on: diskNumber, of: id, .outside)
        world.noteRollback(of: self, only: id)
    }

    // MARK: Other disks

    func takeBackup() {
        backup.map { World.removeTree($0.indexes) }
        backup = snapshot()
    }

    private func snapshot() -> Backup {
        Backup(
            files: disk.state.withLock { $0.names }.mapValues(\.content),
            indexes: world.copyDirectory(indexes), names: directories.map(\.name),
            records: world.losses.ledger.records(on: diskNumber), masters: world.register,
            takenAt: world.now)
    }

    /// Its backup, unless that is of another disk.
    var usableBackup: Backup? { backup?.names == directories.map(\.name) ? backup : nil }

    func restore(_ backup: Backup) {
        crash()
        world.noteRollback(of: self)
        world.losses.noteNewContent(backup, on: self)
        load(backup)
    }

    private func load(_ backup: Backup) {
        disk = SimulatedDisk()
        disk.state.withLock { state in
            state.names = backup.files.mapValues { Inode(durable: $0) }
            state.durableNames = state.names
        }
        replaceIndexes(world.copyDirectory(backup.indexes))
        world.shards.noteFault()
        world.noteRollback(of: self)
    }

    func wipe() {
        crash()
        world.losses.noteNewContent(nil, on: self)
        insertEmptyDisk()
    }

    func removeDisk() {
        crash()
        removedDisk = RemovedDisk(number: diskNumber, directories: directories, content: snapshot())
        insertEmptyDisk()
    }

    /// Mounts the removed disk over whatever the server has stored meanwhile, and restarts it.
    func returnDisk() {
        guard let removed = removedDisk, !world.isOver else { return }
        world.tell("the disk of \(address.host) returns")
        wipe()
        removedDisk = nil
        diskNumber = removed.number
        directories = removed.directories
        refreshRows()
        load(removed.content)
        start()
    }

    private func insertEmptyDisk() {
        disk = SimulatedDisk()
        diskNumber = world.nextNumber()
        replaceIndexes(world.makeDirectory())
        world.shards.noteFault()
        for slot in directories.indices { rename(slot) }
    }

    /// Empties only the second directory.
    func wipeSecondDirectory() {
        crash()
        let path = directories[1].path
        for id in world.oracle.ids where has(id) && directory(of: id).path == path {
            for number in paths(id).indexGenerations() { paths(id).removeIndex(number) }
            world.losses.noteFault(of: id, on: self)
        }
        editNames { $0 = $0.filter { !$0.key.hasPrefix(path + "/") } }
        rename(1)
    }

    /// Moves the files of a volume to the other directory, as an operator may while the server is stopped.
    func moveByHand(_ id: VolumeID) {
        stop()
        let old = directory(of: id).path
        guard let slot = directories.firstIndex(where: { $0.path != old }) else { return }
        slots[id] = slot
        editNames { [new = directories[slot].path] names in
            for name in Array(names.keys) where name.hasPrefix("\(old)/\(world.name(of: id)).") {
                names[new + name.dropFirst(old.count)] = names.removeValue(forKey: name)
            }
        }
    }

    /// Moves all volumes to the first directory, and replaces the second one with an empty disk.
    func retireSecondDirectory() {
        stop()
        for id in world.oracle.ids where has(id) && directory(of: id).path == directories[1].path {
            moveByHand(id)
        }
        rename(1)
    }

    /// Stops the server, and copies the files of a volume here from another machine; the index stays behind.
    func receiveFiles(of id: VolumeID, from source: Machine) {
        stop()
        place(id)
        try? paths(id).removeFiles(disk)
        let old = source.directory(of: id).path
        let files = source.disk.state.withLock { $0.names }.filter {
            $0.key.hasPrefix("\(old)/\(world.name(of: id)).") && !$0.key.contains(".displaced-")
        }
        editNames { [new = directory(of: id).path] names in
            for (name, inode) in files {
                names[new + name.dropFirst(old.count)] = Inode(durable: inode.content)
            }
        }
        world.noteRollback(of: self, only: id)
    }

    func editNames(_ edit: (inout [String: Inode]) -> Void) {
        for directory in directories { try? disk.syncDirectory(directory.path) }
        disk.state.withLock { state in
            edit(&state.names)
            state.durableNames = state.names
        }
        world.shards.noteFault()
    }

    /// An empty directory gets a new id.
    private func rename(_ slot: Int) {
        directories[slot] = Directory(
            path: directories[slot].path, name: "s\(number)n\(world.nextNumber())",
            diskType: directories[slot].diskType)
        refreshRows()
    }

    private func refreshRows() {
        for id in world.oracle.ids {
            world.oracle.volumes[id]?.row = world.register.catalog[id].map(world.folded)
        }
        world.touchAll()
    }

    func loseIndex(of id: VolumeID) {
        for number in paths(id).indexGenerations() { paths(id).removeIndex(number) }
        world.noteRollback(of: self, only: id)
    }

    private func replaceIndexes(_ directory: String) {
        World.removeTree(indexes)
        indexes = directory
    }
}

extension World {
    func makeDirectory() -> String {
        let path = "\(root)/\(nextNumber())"
        precondition(unsafe mkdir(path, 0o755) == 0, "cannot create \(path): errno \(errno)")
        return path
    }

    /// Copies the indexes of a directory to a new one.
    func copyDirectory(_ source: String) -> String {
        let target = makeDirectory()
        let files = PosixDisk()
        for name in (try? files.list(source)) ?? [] where name.hasSuffix(".lmdb") {
            guard let file = try? files.open("\(source)/\(name)", .read),
                let copy = try? files.open("\(target)/\(name)", .createOrTruncate)
            else { continue }
            try? copy.copy(from: file, at: 0, to: 0, length: file.length())
        }
        return target
    }

    static func removeTree(_ path: String) {
        for name in (try? PosixDisk().list(path)) ?? [] {
            let entry = "\(path)/\(name)"
            if unsafe unlink(entry) != 0 { removeTree(entry) }
        }
        unsafe rmdir(path)
    }
}
