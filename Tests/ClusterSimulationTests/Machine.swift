import Allocation
import Glibc
import Model
import Platform
import ReplicaControl
import Synchronization

@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// A computer with one data directory, on which volume servers run one after the other.
final class Machine: @unchecked Sendable {
    // Only the world's thread uses it.
    static let dataDirectory = "/disk"

    /// The files of a machine at one instant.
    struct Backup {
        var files: [String: [UInt8]]
        var indexes: String
        var diskNumber: Int
    }

    unowned let world: World
    let number: Int
    let address: PeerAddress
    let location: Location
    private(set) var disk = SimulatedDisk()
    /// LMDB needs real files, so indexes lie in a temporary directory.
    private(set) var indexes: String
    /// Counts the disks that it has had.
    private(set) var diskNumber = 0
    private(set) var directory = PlaceID(bits: 0)
    private(set) var server: Server?
    private(set) var hasPower = true
    var clockOffset: Ticks = 0
    var backup: Backup?
    /// The last directives that arrived, which the network may deliver again.
    var directives: [(directive: Directive, permit: Permit?)] = []
    private var startAt: Ticks = 0

    init(_ world: World, number: Int, location: Location) {
        self.world = world
        self.number = number
        address = PeerAddress(host: "s\(number)", port: 8080)
        self.location = location
        indexes = world.makeDirectory()
        directory = PlaceID(directoryName)
    }

    var directoryName: String { "s\(number)d\(diskNumber)" }
    var wallClock: UInt64 { UInt64(World.origin + world.now + clockOffset) * 1000 }

    func paths(_ id: VolumeID) -> VolumePaths {
        VolumePaths(
            directory: Machine.dataDirectory, indexDirectory: indexes,
            name: VolumeName(collection: "", id: id))
    }

    func has(_ id: VolumeID) -> Bool { disk.exists("\(Machine.dataDirectory)/\(id).dat") }

    // MARK: Starts and stops

    func start() {
        guard server == nil, !world.isOver else { return }
        world.tell("\(address.host) starts")
        hasPower = true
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
    }

    func cutPower() {
        server?.end(closesConnections: false)
        (server, hasPower) = (nil, false)
        var losses = SimulatedDisk.Losses()
        disk = disk.afterPowerCut(&world.generator, counting: &losses)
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

    // MARK: Other disks

    func takeBackup() {
        backup.map { World.removeTree($0.indexes) }
        let files = disk.state.withLock { $0.names }.mapValues(\.content)
        backup = Backup(files: files, indexes: world.copyDirectory(indexes), diskNumber: diskNumber)
    }

    func restore(_ backup: Backup) {
        crash()
        world.noteRollback(of: self)
        disk = SimulatedDisk()
        disk.state.withLock { state in
            state.names = backup.files.mapValues { Inode(durable: $0) }
            state.durableNames = state.names
        }
        replaceIndexes(world.copyDirectory(backup.indexes))
        (diskNumber, directory) = (backup.diskNumber, PlaceID("s\(number)d\(backup.diskNumber)"))
        world.noteRollback(of: self)
    }

    func wipe() {
        crash()
        disk = SimulatedDisk()
        replaceIndexes(world.makeDirectory())
        diskNumber = world.nextNumber()
        directory = PlaceID(directoryName)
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
        let (target, files) = (makeDirectory(), PosixDisk())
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
