import BucketMessages
import LMDB
import Locks
import Model
package import Needles
import ReplicaControl
import Replication

/// Keeps an index by name beside each of a server's names volumes, which only listings use.
///
/// An index stores no position. It is compared with its volume whenever it is opened, so that no
/// crash, restore or earlier release can leave it wrong. While the volume's disk is full, the index
/// is in a temporary directory, because clients list a bucket in order to empty it.
package final class OrderedIndexes: Sendable {
    package typealias Spawn = @Sendable (@escaping @Sendable () async -> Void) -> Void

    /// The state of one volume's index; only the caller that has set `isUpdating` works on its table.
    private struct Entry {
        let volume: Volume
        var table: NameTable?
        /// The end of the changes that the table is known to have.
        var position: DataPosition?
        var isUpdating = false
        /// Why the last update has failed, and the time before which no long one is tried again.
        var failure: (error: BucketError, until: Duration)?
        /// The directory that has the table instead of a full disk, and when that disk is tried again.
        var refuge: (directory: ScratchDirectory, until: Duration)?

        var paths: (index: String, scratch: String) {
            refuge.map { ($0.directory.path + "/index", $0.directory.path + "/scratch") }
                ?? volume.orderedIndexPaths
        }

        /// The bytes of the data file that the table has yet to follow.
        var backlog: UInt64 {
            let head = volume.position
            guard let position, position.file == head.file else { return head.offset }
            return head.offset - min(head.offset, position.offset)
        }
    }

    /// The bytes of records that are left for a listing to index, so that idle buckets cost nothing.
    private static let idleBacklog: UInt64 = 1 << 20
    /// The bytes of records from which a listing does not wait, so that its gateway asks elsewhere.
    private static let longBacklog: UInt64 = 16 << 20
    private static let waitLimit = Duration.seconds(2)
    private static let retryDelay = Duration.seconds(10)
    private static let refugeTime = Duration.seconds(3600)
    /// The free space that a temporary directory needs, beside three times the size of the names volume.
    private static let refugeBytes: UInt64 = 16 << 20

    private let environment: any ReplicaEnvironment
    private let spawn: Spawn
    private let state = Mutex((entries: [VolumeID: Entry](), isClosed: false))

    init(_ environment: any ReplicaEnvironment, spawn: @escaping Spawn) {
        self.environment = environment
        self.spawn = spawn
    }

    /// Returns a page that has every change which the replica had when the call began.
    func list(_ query: ListQuery, in volume: Volume) async throws -> HostReply {
        let head = volume.position
        let deadline = environment.now + Self.waitLimit
        while true {
            let entry = entry(of: volume)
            if let table = entry.table, entry.position?.covers(head) == true {
                return try await environment.run(in: volume) {
                    try self.discardingDamage(of: volume) { try table.list(query) }
                }
            }
            // A long update runs in the background, while the gateway asks another member.
            if entry.backlog >= Self.longBacklog {
                if let failure = entry.failure, environment.now < failure.until {
                    throw failure.error
                }
                spawn { _ = try? await self.update(volume) }
                break
            }
            guard environment.now < deadline else { break }
            if try await update(volume) { continue }
            // Another listing is updating the index.
            await withCheckedContinuation { waiter in
                environment.after(.milliseconds(2)) { waiter.resume() }
            }
        }
        throw BucketError(.unavailable, "the names in volume \(volume.id) are being indexed")
    }

    /// Updates the indexes that are far behind, and closes those whose volumes are no longer open.
    package func maintain(_ volumes: [Volume]) async {
        let entries = state.withLock { Array($0.entries.values) }
        for entry in entries.filter(isObsolete).sorted(by: { $0.volume.id < $1.volume.id }) {
            _ = try? await update(entry.volume)
        }
        for volume in volumes {
            let entry = entry(of: volume)
            guard entry.backlog >= Self.idleBacklog, entry.failure == nil else { continue }
            _ = try? await update(volume)
        }
    }

    /// Stops all updates, and closes the indexes; blocks.
    package func close() {
        let entries = state.withLock { exchange(&$0, with: ([:], true)).entries }
        for entry in entries.values { entry.table?.close() }
    }

    /// Returns whether the volume was closed or reopened, or the index should return to its own disk.
    private func isObsolete(_ entry: Entry) -> Bool {
        environment.volume(entry.volume.id) !== entry.volume
            || entry.refuge.map { $0.until < environment.now } == true
    }

    private func entry(of volume: Volume) -> Entry {
        state.withLock { $0.entries[volume.id] }.flatMap { $0.volume === volume ? $0 : nil }
            ?? Entry(volume: volume)
    }

    /// Updates or retires an index, and returns `false` if another update of it is running.
    ///
    /// If the disk is full, the update starts again in a temporary directory, the *refuge*.
    private func update(_ volume: Volume) async throws -> Bool {
        let id = volume.id
        let entry = state.withLock { state -> Entry? in
            guard !state.isClosed, state.entries[id]?.isUpdating != true else { return nil }
            state.entries[id, default: Entry(volume: volume)].isUpdating = true
            return state.entries[id]
        }
        guard let entry else { return false }
        do {
            try await environment.run(in: volume) { [self] in
                guard !isObsolete(entry) else { return retire(entry) }
                do {
                    try discardingDamage(of: entry.volume) { try update(entry) }
                } catch let error as LMDBError {
                    guard case .diskFull = error, let moved = moveToRefuge(entry.volume) else {
                        throw error
                    }
                    try discardingDamage(of: entry.volume) { try update(moved) }
                }
            }
            return true
        } catch {
            let failure = (BucketError(error), environment.now + Self.retryDelay)
            state.withLock {
                $0.entries[id]?.failure = failure
                $0.entries[id]?.isUpdating = false
            }
            throw error
        }
    }

    /// Gives an entry that is being updated a new temporary directory, if one has room.
    private func moveToRefuge(_ volume: Volume) -> Entry? {
        let bytes = Self.refugeBytes + 3 * volume.position.offset
        guard let directory = try? ScratchDirectory(freeBytes: bytes) else { return nil }
        var moved = Entry(volume: volume, isUpdating: true)
        moved.refuge = (directory, environment.now + Self.refugeTime)
        state.withLock { $0.entries.updateValue(moved, forKey: volume.id) }?.table?.close()
        return moved
    }

    /// Opens the table if necessary, and brings it up to date; blocks.
    private func update(_ entry: Entry) throws {
        let volume = entry.volume
        let table = try entry.table ?? NameTable(path: entry.paths.index)
        if entry.table == nil { state.withLock { $0.entries[volume.id]?.table = table } }
        let position = try IndexUpdate(
            volume: volume, table: table, scratchPath: entry.paths.scratch
        ) { [self] in
            guard state.withLock({ $0.isClosed }) || environment.volume(volume.id) !== volume else {
                return
            }
            throw NeedleError.closed(volume.id)
        }.run(from: entry.table == nil ? nil : entry.position)
        state.withLock { state in
            // A listing may have found the table damaged meanwhile.
            let kept = state.entries[volume.id]?.table
            state.entries[volume.id] = Entry(
                volume: volume, table: kept, position: kept == nil ? nil : position,
                refuge: entry.refuge)
        }
    }

    /// Closes an obsolete index, and deletes it unless the reopened volume can use it.
    private func retire(_ entry: Entry) {
        let path = entry.volume.orderedIndexPaths.index
        entry.table?.close()
        if environment.volume(entry.volume.id)?.orderedIndexPaths.index != path {
            NameTable.remove(at: path)
        }
        state.withLock { $0.entries[entry.volume.id] = nil }
    }

    /// Runs `body`, and deletes the index if that finds it damaged, so that it is built again.
    private func discardingDamage<R>(of volume: Volume, _ body: () throws -> R) throws -> R {
        do {
            return try body()
        } catch let error as LMDBError where error.needsNewFile {
            let table = state.withLock { state in
                state.entries[volume.id]?.position = nil
                return state.entries[volume.id]?.table.take()
            }
            NameTable.remove(at: entry(of: volume).paths.index)
            table?.close()
            throw error
        }
    }
}

extension LMDBError {
    fileprivate var needsNewFile: Bool { if case .poisoned = self { true } else { isDamage } }
}
