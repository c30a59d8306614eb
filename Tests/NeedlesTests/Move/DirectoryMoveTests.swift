import Glibc
import Model
import Platform
import Locks
import Testing

@testable import DiskSupport
@testable import Needles

/// Two disks that share their power, so that a sync of one makes nothing durable on the other.
private final class DiskPair: Disk {
    let disks: [SimulatedDisk]
    let readOnly = Mutex("")
    /// The number of renames and directory syncs that succeed before one fails.
    let failsAfter = Atomic(-1)

    init(_ disks: [SimulatedDisk] = [SimulatedDisk(), SimulatedDisk()]) {
        self.disks = disks
        for (disk, other) in zip(disks, disks.reversed()) {
            disk.whenCut.withLock {
                $0 = { [weak other] in other?.state.withLock { $0.isCut = true } }
            }
        }
    }

    private subscript(path: String) -> SimulatedDisk {
        disks[path.split(separator: "/").contains("disk1") ? 1 : 0]
    }

    private func count(_ path: String) throws(DiskError) {
        guard failsAfter.subtract(1, ordering: .relaxed).oldValue == 0 else { return }
        throw DiskError(call: "change", path: path, code: EIO)
    }

    func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> any DiskFile {
        try self[path].open(path, mode)
    }
    func openNameless(in directory: String) throws(DiskError) -> any DiskFile {
        try self[directory].openNameless(in: directory)
    }
    func rename(_ path: String, to newPath: String) throws(DiskError) {
        try count(path)
        try self[path].rename(path, to: newPath)
    }
    func syncDirectory(_ path: String) throws(DiskError) {
        try count(path)
        if !path.hasSuffix("/index") { try self[path].syncDirectory(path) }
    }
    func remove(_ path: String) throws(DiskError) { try self[path].remove(path) }
    func list(_ path: String) throws(DiskError) -> [String] { try self[path].list(path) }
    func exists(_ path: String) -> Bool { self[path].exists(path) }
    func isReadOnly(at path: String) -> Bool { readOnly.withLock { $0 == path } }
    func space(at path: String) -> (total: UInt64, available: UInt64) {
        (1 << 40, self[path].state.withLock { $0.isFull } ? 100 : 1 << 40)
    }
}

/// A store with two directories, the first of which has volume 7.
private final class MovingStore {
    let scratch = Scratch()
    let bases = MemoryBases()
    var pair = DiskPair()
    var store: VolumeStore
    /// The acknowledged content of every file.
    var files: [NeedleKey: [UInt8]] = [:]
    private var configuration: StoreConfiguration
    private var lastKey: NeedleKey = 0

    init(isThin: Bool = false, sharesIndex: Bool = false, rate: Int = 0) throws {
        let root = scratch.path
        configuration = StoreConfiguration(
            directories: (0...1).map {
                .init(
                    path: "\(root)/disk\($0)", maxVolumes: 1,
                    indexPath: sharesIndex ? root + "/index" : nil)
            })
        configuration.disk = pair
        configuration.bases = bases.provider
        configuration.freeSpaceFloor = .bytes(0)
        configuration.maintenanceBytesPerSecond = rate
        store = try VolumeStore(configuration, logger: quiet)
        let volume = try store.create(
            7, collection: "", replication: ReplicaPlacement(parsing: "001"), ttl: .none,
            diskType: "")
        for _ in 1...3 { try write() }
        if isThin { try volume.rebase(to: bases.encode(volume)) }
        try volume.drop(1)
        files[1] = nil
        try volume.checkpoint()
        try volume.configure(ReplicaPlacement(parsing: "002"))
        try volume.updateReplicaFile { file in
            file = ReplicaFile(directory: id(0).bits, wasActive: true)
            file?.epoch = 9
            return true
        }
    }

    deinit { kill() }

    var volume: Volume {
        get throws { try #require(store.volume(7)) }
    }

    func id(_ number: Int) -> DirectoryID { DirectoryID(store.directoryIDs[number]) }

    func path(_ number: Int) -> String { configuration.directories[number].path }

    func names(in number: Int) throws -> [String] {
        try (pair.list(path(number)) + PosixDisk().list(path(number))).filter { $0.hasPrefix("7.") }
    }

    func write(bytes: Int = 700) throws {
        lastKey += 1
        try volume.put(lastKey, pattern(lastKey, bytes))
        files[lastKey] = pattern(lastKey, bytes)
    }

    /// Moves the volume, and calls `meanwhile` during the copy and between the steps.
    func move(to number: Int = 1, meanwhile: () throws -> Void = {}) throws {
        let move = try store.beginMove(of: volume, to: id(number))
        defer { move.finish() }
        try move.copy { (try? meanwhile()) == nil }
        try meanwhile()
        try move.commit()
        try meanwhile()
    }

    func moveWhileWriting() throws {
        try move {
            try write()
            if lastKey % 2 == 0 { try volume.checkpoint() }
        }
    }

    /// Ends the store's threads in the background, since that takes as long as one of their pauses.
    private func kill() {
        for disk in pair.disks { disk.state.withLock { $0.isCut = true } }
        store.volume(7)?.release()
        for number in 0...1 { try? PosixDisk().remove(path(number) + "/volume.lock") }
        store.table.state.withLock { $0.slots[7] = nil }
        SystemThread.detach(name: "close") { [store] in store.close() }
    }

    /// Cuts the power, and starts again, perhaps without one directory.
    func restart(seed: Int = 0, without absent: Int? = nil) throws {
        kill()
        var generator = SeededGenerator(seed: UInt64(seed))
        var losses = SimulatedDisk.Losses()
        pair = DiskPair(pair.disks.map { $0.afterPowerCut(&generator, counting: &losses) })
        var configuration = configuration
        configuration.disk = pair
        if let absent { configuration.directories[absent].path = "/dev/null/absent" }
        store = try VolumeStore(configuration, logger: quiet)
    }

    func check(_ comment: Comment = "") throws {
        let volume = try #require(store.volume(7), comment)
        for (key, bytes) in files { try #require(try volume.get(key) == bytes, comment) }
        try #require(try volume.get(1) == nil && volume.isKnown(1), comment)
        try #require(volume.replicaFile?.epoch == 9 && volume.replication.copies == 3, comment)
        try #require(volume.digest != nil && store.duplicateProblems.isEmpty, comment)
    }

    func refusal() -> String {
        do { try move() } catch { return "\(error)" }
        return ""
    }
}

@Suite struct DirectoryMoveTests {
    @Test(
        "A power cut at any operation loses no write, even if a directory comes back late",
        arguments: [(false, false), (true, false), (false, true)], [nil, 0, 1] as [Int?])
    func powerCuts(kind: (isThin: Bool, sharesIndex: Bool), absent: Int?) throws {
        var places = Set<Int>()
        var wasClosed = false
        for disk in 0...1 {
            for cut in 1... {
                let comment: Comment = "operation \(cut) of disk \(disk)"
                let rig = try MovingStore(isThin: kind.isThin, sharesIndex: kind.sharesIndex)
                rig.pair.disks[disk].cut(after: cut)
                let result = Result { try rig.moveWhileWriting() }
                let wasCut = rig.pair.disks[disk].isCut
                if !wasCut { try result.get() }
                try rig.restart(
                    seed: cut + 100 * (absent ?? 2) + (kind.isThin ? 1000 : 0), without: absent)
                if rig.store.volume(7) != nil {
                    try rig.check(comment)
                    try rig.write()
                } else if let reason = rig.store.failedVolumes[7] {
                    #expect(reason.contains("moved to a directory that is unavailable"), comment)
                    wasClosed = true
                }
                if absent != nil { try rig.restart(seed: cut) }
                try rig.check(comment)
                let volume = try rig.volume
                places.insert(volume.directory)
                try #require(volume.replicaFile?.directory == rig.id(0).bits, comment)
                try #require(try rig.names(in: 1 - volume.directory) == [], comment)
                if !wasCut { break }
            }
        }
        #expect(places == [0, 1] && wasClosed == (absent == 1))
    }

    @Test("The volume keeps serving if any rename or directory sync fails")
    func failures() throws {
        for count in 0... {
            let rig = try MovingStore()
            rig.pair.failsAfter.store(count, ordering: .relaxed)
            let hasMoved = rig.refusal().isEmpty
            if rig.pair.failsAfter.load(ordering: .relaxed) >= 0 { break }
            if !hasMoved { #expect(try rig.names(in: 1) == []) }
            try rig.write()
            try rig.restart(seed: count)
            try rig.check()
            #expect(try rig.volume.directory == (hasMoved ? 1 : 0))
        }
    }

    @Test(
        "A replica leaves a full disk with all its state", arguments: [false, true], [false, true])
    func state(isThin: Bool, sharesIndex: Bool) throws {
        let rig = try MovingStore(isThin: isThin, sharesIndex: sharesIndex)
        let old = try rig.volume
        try old.put(99, pattern(99, 700))
        rig.pair.disks[0].state.withLock { $0.names[old.paths.data] }?.rot(
            at: Int(old.ownDataBytes) - 300)
        #expect(throws: NeedleError.self) { try old.get(99) }
        try old.checkpoint()
        try rig.write()
        try old.sealAtNextOpen()
        old.setReadOnly("marked")
        rig.pair.disks[0].state.withLock { $0.isFull = true }
        let digest = old.digest
        let reads = rig.bases.reads
        try rig.move()
        #expect(try rig.bases.reads == reads && rig.volume.readOnlyReason == "marked")
        #expect(try old.get(2) == rig.files[2] && rig.names(in: 0) == [])
        #expect(throws: NeedleError.self) { try old.put(50, [1]) }
        #expect(throws: NeedleError.self) { try old.rememberReadOnly(true, canDelete: true) }
        old.close()
        rig.pair.disks[0].state.withLock { $0.isFull = false }
        try rig.move(to: 0)
        for _ in 0...1 {
            try rig.check()
            let new = try rig.volume
            #expect(
                new.digest?.sum == digest?.sum && new.damagedFileCount == 1 && new.hold == .sealed)
            #expect(new.replicaFile?.directory == rig.id(1).bits)
            try rig.restart()
        }
    }

    @Test("An index of several pages is copied with the changes behind the copy")
    func largeIndex() throws {
        let rig = try MovingStore()
        let index = try rig.volume.state.withLock { $0.generation.index }
        let entry = IndexEntry(offset: 8, size: 1)
        try index.commit((NeedleKey(100)...17_000).map { ($0, entry) }, nil)
        let mirror = try IndexMirror(of: index, at: rig.scratch.file("copy.lmdb"))
        try mirror.copy { (_) throws(NeedleError) in try index.commit([(50, entry)], nil) }
        try mirror.catchUp()
        #expect(try mirror.target.lookup(50) == entry && mirror.target.lookup(17_000) == entry)
    }

    @Test("A move that cannot succeed is refused with the reason")
    func refusals() throws {
        let rig = try MovingStore()
        rig.pair.disks[1].state.withLock { $0.isFull = true }
        #expect(rig.refusal().contains("disk1: 100 of "))
        rig.pair.disks[1].state.withLock { $0.isFull = false }
        rig.store.closedDirectories = [rig.store.directoryIDs[1]]
        #expect(rig.refusal().contains("is being drained"))
        rig.store.closedDirectories = []
        rig.pair.readOnly.withLock { [path = rig.path(0)] in $0 = path }
        #expect(rig.refusal().contains("read-only file system): move it to another server"))
        _ = try rig.store.create(8, collection: "", replication: .single, ttl: .none, diskType: "")
        #expect(rig.refusal().contains("holds 1 volumes"))
    }

    @Test("A copy that the target disk has changed is discarded")
    func wrongCopy() throws {
        let rig = try MovingStore()
        let path = rig.path(1) + "/7.move.incoming"
        let error = #expect(throws: NeedleError.self) {
            try rig.move { rig.pair.disks[1].state.withLock { $0.names[path] }?.rot(at: 900) }
        }
        #expect(error?.description.contains("does not return what was written") == true)
        #expect(try rig.names(in: 1) == [])
        try rig.move()
        try rig.check()
    }

    @Test("A slow move holds its slot, and ends when it is cancelled or its volume is deleted")
    func cancellation() throws {
        let rig = try MovingStore(rate: 1000)
        try rig.write(bytes: 300_000)
        var polls = 0
        let move = try rig.store.beginMove(of: rig.volume, to: rig.id(1))
        #expect(throws: NeedleError.self) { try rig.store.chooseDirectory("", 0) }
        // Only the pauses of the rate limit make the copy ask this often.
        #expect(throws: NeedleError.self) {
            try move.copy {
                polls += 1
                return polls > 3
            }
        }
        move.finish()
        try rig.check()
        #expect(throws: NeedleError.self) { try rig.move { try? rig.store.delete(7) } }
        #expect(try rig.names(in: 0) + rig.names(in: 1) == [])
    }
}
