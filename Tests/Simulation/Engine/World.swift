import Bytes
import Glibc
import Log
import Model
import Platform
import Locks

@testable import DiskSupport
@testable import Needles

/// A planted bug that the invariants must notice.
enum Mutant: String, CaseIterable, Sendable {
    /// Answers come before the sync.
    case noSyncBeforeAnswer
    /// Batches of deletes are not synced.
    case deletesNotSynced
    /// The index says "covered" before the data is on disk.
    case watermarkBeforeData
    /// The copy of a compaction is not synced before it takes over.
    case switchWithoutSync
    /// The rename at the end of a compaction is not made durable.
    case switchWithoutDirectorySync
    /// A failed sync of that rename is given up, and changes go on.
    case switchNotSyncedAgain
    /// A compaction drops the deleted files that it was to keep.
    case cutoffIgnored
    /// A tail is cut at the first damage, although whole needles follow.
    case cutAtFirstDamage
    /// A tail is cut below the last whole needle.
    case cutTooLow
    /// What a killed process left unsynced is taken as durable.
    case noSyncAtOpen
    /// What a failed sync left in the cache is taken as durable after a restart.
    case cacheTrustedAtOpen
    /// The library's calls return before their sync.
    case batchNotSynced, conditionalPutNotSynced, streamNotSynced, explicitSyncSkipped

    /// The call of the library that has this bug.
    var libraryPhase: Phase? {
        switch self {
        case .batchNotSynced: .libraryBatch
        case .conditionalPutNotSynced: .conditionalPut
        case .streamNotSynced: .streamedPut
        case .explicitSyncSkipped: .librarySync
        default: nil
        }
    }
}

/// What is going on when the disk is called.
enum Phase: Sendable {
    case idle, batch, deletes, checkpoint, compaction, switching, recovery, healing
    case libraryBatch, conditionalPut, streamedPut, librarySync
}

/// One volume on a simulated disk, what it must hold, and the means to cut its power.
final class World {
    static let volume = VolumeName(collection: "", id: 1)
    static let directory = "/disk"
    /// The library's pieces are short, so that batches have several and streams are spooled.
    static let pieceBytes = 700

    let seed: UInt64
    let mutant: Mutant?
    let mode: SyncMode
    /// Whether the volume gets fingerprints and reconciled changes, and its digest is checked.
    let checksDigest: Bool
    /// Whether the digest must be ready: it was, and the index has not been rebuilt since.
    var expectsDigest = false
    /// Sends larger bodies past the page cache; `nil` if all writes are cached.
    let bypass: CacheBypass?
    /// The bases, in a run that also rebases the volume.
    var bases: MemoryBases?
    /// Whether some steps are calls of the embedded library.
    var usesLibrary = false
    /// Whether synced ranges are recorded, compactions may keep deleted files, and switches may fail.
    var isLikeServer = false
    var generator: SeededGenerator
    var disk = SimulatedDisk()
    var oracle = Oracle()
    var coverage = Coverage()
    var open: Volume?
    /// Folds the traces of all disks.
    var trace: UInt64 = 0
    let phase = Shared(Phase.idle)
    /// A rebuild of the index found damage, and no compaction has removed it since.
    ///
    /// An operator's wish to write all the same is durable with the next checkpoint only.
    var damageIsKnown = false
    private let root: String
    private var indexNumber = 0
    private let clock = Shared<UInt64>(1_780_000_000_000_000_000)
    private let inline = WorkerPool(name: "inline", count: 0)

    init(seed: UInt64, mutant: Mutant? = nil, checksDigest: Bool = false, isDirect: Bool = false) {
        bypass = isDirect ? World.makeBypass() : nil
        self.checksDigest = checksDigest
        self.seed = seed
        self.mutant = mutant
        generator = SeededGenerator(seed: seed)
        let modes: [SyncMode] = [
            .always, .always, .always, .always, .none, .interval(milliseconds: 5),
        ]
        switch mutant {
        case .watermarkBeforeData, .explicitSyncSkipped: mode = .none
        case nil: mode = modes.randomElement(using: &generator) ?? .always
        default: mode = .always
        }
        let base = unsafe access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp"
        root = "\(base)/simulation-\(getpid())-\(seed)-\(UInt64.random(in: .min ... .max))"
        precondition(unsafe mkdir(root, 0o755) == 0, "no directory \(root): errno \(errno)")
        precondition(unsafe mkdir(indexDirectory, 0o755) == 0, "no directory for indexes")
    }

    deinit { World.removeTree(root) }

    /// Returns a bypass whose rate is exceeded for good, scaled to bodies of a few sectors.
    private static func makeBypass() -> CacheBypass? {
        var sizes = CacheBypass.Sizes(minimumBytes: 400, cachedSpoolBytes: 1000)
        sizes.geometry.pageBytes = SimulatedDisk.sector
        sizes.geometry.pieceBytes = 2 * SimulatedDisk.sector
        let bypass = CacheBypass(bytesPerSecond: 1, sizes: sizes)
        _ = bypass?.shouldBypass(1 << 30)
        return bypass
    }

    var indexDirectory: String { "\(root)/index-\(indexNumber)" }
    private var shadow: String { "\(root)/shadow" }

    func paths(index: String? = nil) -> VolumePaths {
        VolumePaths(
            directory: World.directory, indexDirectory: index ?? indexDirectory,
            name: World.volume)
    }

    func environment(_ disk: SimulatedDisk) -> VolumeEnvironment {
        let clock = clock
        return VolumeEnvironment(
            disk: disk, sync: mode, committers: inline, maintainers: inline,
            logger: Logger.silent,
            compactionBytesPerSecond: 0, bypass: bypass,
            // short, so that runs of a few writes begin it, outgrow it and end on it
            preallocation: Preallocation.Policy(bytes: 8 << 10, groupsBefore: 2),
            gatheredBytes: 600, bases: bases?.provider, pieceBytes: World.pieceBytes,
            syncedRanges: isLikeServer
                ? SyncedRanges(in: World.directory, on: disk) { _ in 1 } : nil,
            onChange: {},
            now: {
                clock.change { $0 += 1_000_003 }
                return clock.value
            })
    }

    /// Tells what happens, when asked to.
    func tell(_ text: @autoclosure () throws -> String) rethrows {
        if World.isTelling { print(try text()) }
    }

    static let isTelling = unsafe getenv("SIMULATION_TELL") != nil

    func chance(_ percent: Int) -> Bool { Int.random(in: 0..<100, using: &generator) < percent }
    func pick(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &generator) }

    func during<R>(_ phase: Phase, _ body: () throws -> R) rethrows -> R {
        let before = self.phase.value
        self.phase.value = phase
        defer { self.phase.value = before }
        // Batches and recoveries must work without the base.
        bases?.isUnreachable = true
        defer { bases?.isUnreachable = false }
        return try body()
    }

    /// Makes the disk lie as the mutant has it, and keeps the index as of the cut.
    func arm(cutAfter count: Int?) {
        let phase = phase
        switch mutant {
        case .noSyncBeforeAnswer:
            disk.lie.withLock {
                $0 = { kind, _ in
                    kind == .sync && (phase.value == .batch || phase.value == .deletes)
                }
            }
        case .deletesNotSynced:
            disk.lie.withLock { $0 = { kind, _ in kind == .sync && phase.value == .deletes } }
        case .watermarkBeforeData:
            disk.lie.withLock { $0 = { kind, _ in kind == .sync && phase.value == .checkpoint } }
        case .switchWithoutSync:
            disk.lie.withLock {
                $0 = { kind, path in
                    kind == .sync && path.hasSuffix(".cpd")
                        && (phase.value == .compaction || phase.value == .switching)
                }
            }
        case .switchWithoutDirectorySync:
            disk.lie.withLock {
                $0 = { kind, _ in kind == .syncDirectory && phase.value == .switching }
            }
        case .switchNotSyncedAgain:
            disk.lie.withLock {
                $0 = { kind, _ in kind == .syncDirectory && phase.value == .healing }
            }
        case .cutTooLow:
            disk.lie.withLock { $0 = { kind, path in kind == .truncateFurther } }
        case .noSyncAtOpen:
            disk.lie.withLock { $0 = { kind, _ in kind == .sync && phase.value == .recovery } }
        case .cacheTrustedAtOpen:
            disk.lie.withLock { $0 = { kind, _ in kind == .eviction } }
        case .batchNotSynced, .conditionalPutNotSynced, .streamNotSynced, .explicitSyncSkipped:
            let faulty = mutant?.libraryPhase
            disk.lie.withLock { $0 = { kind, _ in kind == .sync && phase.value == faulty } }
        case .cutAtFirstDamage, .cutoffIgnored, nil: break
        }
        let from = indexDirectory
        let to = "\(root)/index-\(indexNumber + 1)"
        disk.whenCut.withLock { $0 = { World.copyIndexes(from, to) } }
        disk.cut(after: count)
    }

    /// Remembers index files, so that a removal that a cut undoes can be played.
    func shadowIndexes() {
        unsafe mkdir(shadow, 0o755)
        for name in (try? PosixDisk().list(indexDirectory)) ?? [] where name.hasSuffix(".lmdb") {
            unsafe link("\(indexDirectory)/\(name)", "\(shadow)/\(name)")
        }
    }

    /// The power comes back: the disk has what survived, the index directory what it had at the
    /// cut, and by chance index files whose removal was not durable.
    func powerCut() {
        if !disk.isCut {
            // between two operations
            disk.cut(after: 1)
            try? disk.remove("/disk/nothing")
        }
        trace = trace &* 31 &+ disk.trace
        open?.state.withLock { $0.generation }.index.close()
        open = nil
        var losses = SimulatedDisk.Losses()
        disk = disk.afterPowerCut(&generator, counting: &losses)
        coverage.lostDirectoryChanges += losses.directoryChanges
        coverage.tornFiles += losses.tornFiles
        coverage.lostFiles += losses.files
        let old = indexDirectory
        indexNumber += 1
        for name in (try? PosixDisk().list(shadow)) ?? []
        where chance(30) {
            // fails where the file is there
            unsafe link("\(shadow)/\(name)", "\(indexDirectory)/\(name)")
        }
        World.removeTree(shadow)
        disk.call(old, indexDirectory)
        World.removeTree(old)
        coverage.powerCuts += 1
    }

    /// The process is killed in the middle of an operation: its index is as of then, the disk as it
    /// was left.
    func killInOperation() {
        open?.state.withLock { $0.generation }.index.close()
        open = nil
        disk.revive()
        let old = indexDirectory
        indexNumber += 1
        disk.call(old, indexDirectory)
        World.removeTree(old)
        coverage.killsInOperation += 1
    }

    /// Damages the data of a needle on the disk; from then on it may be anything but wrong bytes.
    func rot() throws {
        guard let volume = open else { return }
        let candidates = oracle.names.filter { (oracle.visible($0)?.size ?? 0) > 0 }
        guard let key = candidates.randomElement(using: &generator),
            let (generation, entry) = try volume.locate(key),
            !generation.data.isInBase(entry),
            let file = (generation.data.thin?.local ?? generation.data.file) as? SimulatedFile
        else { return }
        let offset = generation.data.thin?.localOffset(entry.offset) ?? entry.offset
        file.inode.rot(at: Int(offset) + RecordHeader.length + 4)
        oracle.forget(key)
        coverage.rottenNeedles += 1
        tell("needle \(key) rots at offset \(entry.offset)")
    }

    /// The process dies, the machine goes on: memory of the system is kept.
    func kill() {
        open?.state.withLock { $0.generation }.index.close()
        open = nil
        coverage.kills += 1
    }

    func removeIndexes() {
        for number in paths().indexGenerations() { paths().removeIndex(number) }
        // numbers begin anew, so a removed index that came back would replace the one with the digest
        if checksDigest { World.removeTree(shadow) }
    }

    private static func copyIndexes(_ from: String, _ to: String) {
        unsafe mkdir(to, 0o755)
        let files = PosixDisk()
        for name in (try? files.list(from)) ?? [] where name.hasSuffix(".lmdb") {
            guard let bytes = try? files.readFile("\(from)/\(name)", limit: 1 << 28),
                let copy = try? files.open("\(to)/\(name)", .createOrTruncate)
            else { continue }
            try? unsafe copy.write(bytes.span.bytes, at: 0)
        }
    }

    static func removeTree(_ path: String) {
        for name in (try? PosixDisk().list(path)) ?? [] {
            let entry = "\(path)/\(name)"
            if unsafe unlink(entry) != 0 { removeTree(entry) }
        }
        unsafe rmdir(path)
    }
}

/// A value that closures on other threads may read.
final class Shared<Value: Sendable>: Sendable {
    private let stored: Mutex<Value>

    init(_ value: Value) { stored = Mutex(value) }

    var value: Value {
        get { stored.withLock { $0 } }
        set { stored.withLock { $0 = newValue } }
    }

    func change(_ body: (inout Value) -> Void) { stored.withLock { body(&$0) } }
}
