import Log
package import Model
import Platform
import Locks

/// A volume that disappeared because its directory was replaced or is not mounted.
struct MissingVolume: Sendable {
    let directory: Int
    let volume: DirectoryRecord.Volume
    /// When it was found missing, in unix seconds.
    let since: UInt64
}

/// Detects volumes that disappeared because a disk was replaced or is not mounted.
///
/// Every directory stores the id and volume list of all directories, so one surviving disk is
/// enough. If the directory at a path has a new id, the volumes recorded for the old id are
/// missing.
final class Inventory: Sendable {
    /// The name of the inventory file, which holds a ``DirectoryRecord`` for every directory.
    static let name = "volume-inventory"
    /// The file that lists a directory's missing volumes; operators remove it to accept the loss.
    static let missingName = DirectoryRecord.missingListName
    /// The maximum number of replaced directories that are remembered per path.
    private static let replacedLimit = 16

    private struct State {
        /// The last known id of each directory, and its volumes until they move to ``lists``.
        var records: [DirectoryRecord?]
        /// The current volumes of each directory; empty before the first update.
        var lists: [InventoryList] = []
        var feed: ChangeFeed?
        /// The volumes that were missing or being received at the last update.
        var watched: Set<VolumeID> = []
        var isSaved = false
        /// The content of each directory's `missing-volumes`.
        var listed: [Int: Set<VolumeID>] = [:]
        /// The last failure to write, which is logged once.
        var failure: String?
    }

    private let configuration: StoreConfiguration
    private let logger: Logger
    private let state: Mutex<State>
    /// Whether the set of volumes may have changed since the last update.
    let isStale = Atomic(false)

    /// Loads each directory's newest ``DirectoryRecord``, ignoring unreadable inventory files.
    init(_ configuration: StoreConfiguration, logger: Logger) {
        self.configuration = configuration
        self.logger = logger
        let found = configuration.directories.flatMap {
            Inventory.read("\($0.path)/\(Inventory.name)", configuration.disk)
        }
        let records = configuration.directories.map { directory in
            let path = absolutePath(directory.path)
            return found.filter { $0.path == path }.max { $0.time < $1.time }
        }
        state = Mutex(State(records: records))
    }

    private static func read(_ path: String, _ disk: any Disk) -> [DirectoryRecord] {
        DirectoryRecord.parse((try? disk.readFile(path, limit: DirectoryRecord.textLimit)) ?? [])
    }

    /// Returns whether a directory last held a volume with one replica; call it before ``begin(_:ids:now:)``.
    func hasUnreplicatedVolumes(in number: Int) -> Bool {
        state.withLock { $0.records[number]?.volumes.contains { $0.replicas == 1 } == true }
    }

    /// The volumes that each remembered directory last held; read it before ``begin(_:ids:now:)``.
    fileprivate var lastVolumes: [String: [VolumeID]] {
        var found: [String: [VolumeID]] = [:]
        for (directory, own) in zip(configuration.directories, state.withLock { $0.records }) {
            let recalled = configuration.recalledDirectories.filter { $0.path == directory.path }
            found[directory.path] = (own ?? recalled.max { $0.time < $1.time })?.volumes.map(\.id)
        }
        return found
    }

    /// Loads the known missing volumes at startup, and detects newly missing ones.
    ///
    /// `ids` has the id of each directory, empty for one that cannot be used.
    func begin(_ table: VolumeStore.Table, ids: [String], now: TrustedTime) {
        state.withLock { state in
            for (number, directory) in configuration.directories.enumerated()
            where !ids[number].isEmpty {
                let path = "\(directory.path)/\(Inventory.missingName)"
                for record in Inventory.read(path, configuration.disk) {
                    state.listed[number, default: []].formUnion(record.volumes.map(\.id))
                    add(record.volumes, in: number, since: record.time, to: table)
                }
                let earlier = state.records[number]
                guard earlier?.id != ids[number] else { continue }
                var record = DirectoryRecord(
                    id: ids[number], time: earlier?.time ?? 0, path: absolutePath(directory.path),
                    volumes: [])
                record.replaced = (earlier?.replaced ?? []).filter {
                    !$0.hasPrefix(ids[number] + "@")
                }
                state.records[number] = record
                if let earlier { compare(earlier, with: number, ids: ids, table, &state) }
            }
        }
        recall(configuration.recalledDirectories, table, ids: ids, now: now)
    }

    /// Detects replaced directories, given the ids and volume lists that the master remembers.
    func recall(
        _ records: [DirectoryRecord], _ table: VolumeStore.Table, ids: [String], now: TrustedTime
    ) {
        state.withLock { state in
            for record in records.sorted(by: { $0.time > $1.time }) {
                let number = configuration.directories.firstIndex { $0.path == record.path }
                guard let number, !ids[number].isEmpty else { continue }
                compare(record, with: number, ids: ids, table, &state)
            }
        }
        update(table, ids: ids, now: now)
    }

    /// Marks the volumes of the directory `earlier` as missing if that directory has disappeared.
    ///
    /// `number` is the position, in the configuration, of the directory that is now at its path.
    private func compare(
        _ earlier: DirectoryRecord, with number: Int, ids: [String], _ table: VolumeStore.Table,
        _ state: inout State
    ) {
        // A directory that is now mounted at another of the store's paths is not lost.
        guard !ids.contains(earlier.id), let replaced = state.records[number]?.replaced else {
            return
        }
        // Report each loss only once. If `earlier` was saved after the last reported loss, the disk
        // came back and was lost again.
        let prefix = earlier.id + "@"
        let handled = replaced.last { $0.hasPrefix(prefix) }.flatMap {
            UInt64($0.dropFirst(prefix.count))
        }
        guard handled.map({ earlier.time > $0 }) ?? true else { return }
        let others = replaced.filter { !$0.hasPrefix(prefix) }
        state.records[number]?.replaced =
            (others + ["\(prefix)\(earlier.time)"]).suffix(Inventory.replacedLimit)
        state.isSaved = false
        add(earlier.volumes, in: number, since: WallClock.seconds, to: table)
    }

    private func add(
        _ volumes: [DirectoryRecord.Volume], in number: Int, since: UInt64,
        to table: VolumeStore.Table
    ) {
        table.state.withLock { state in
            for volume in volumes where state.slots[volume.id] == nil {
                state.missing[volume.id] = MissingVolume(
                    directory: number, volume: volume, since: since)
            }
        }
    }

    /// Saves the inventory, and forgets missing volumes that are back, expired or accepted as lost.
    ///
    /// Blocks. The next call retries failed writes.
    func update(_ table: VolumeStore.Table, ids: [String], now: TrustedTime) {
        isStale.store(false, ordering: .relaxed)
        let ids = ids.enumerated().map { table.failure(of: $0) == nil ? $1 : "" }
        let isChanged = state.withLock { state in
            let isChanged = prune(table, &state, now: now)
            let missing = table.state.withLock { $0.missing }
            // Save the missing lists first. The inventory notes a loss as already reported, so a
            // crash after saving only the inventory would hide the loss.
            var failures = saveMissing(Array(missing.values), ids: ids, &state)
            if failures.isEmpty {
                refresh(table, missing, ids: ids, &state)
                if !state.isSaved { failures = save(ids: ids, state) }
                state.isSaved = failures.isEmpty
            }
            if let failure = failures.first, state.failure == nil {
                logger.warning("cannot record which volumes the directories hold: \(failure)")
            }
            state.failure = failures.first
            return isChanged
        }
        if isChanged { table.changed() }
    }

    private func prune(_ table: VolumeStore.Table, _ state: inout State, now: TrustedTime) -> Bool {
        var accepted: Set<VolumeID> = []
        for (number, volumes) in state.listed {
            let directory = configuration.directories[number].path
            // The list counts as removed by an operator only if the directory is still readable.
            guard !configuration.disk.exists("\(directory)/\(Inventory.missingName)"),
                configuration.disk.exists("\(directory)/vol_dir.uuid")
            else { continue }
            logger.notice(
                "\(directory): the loss of volumes \(volumes.sorted().listed()) is accepted")
            accepted.formUnion(volumes)
            state.listed[number] = nil
        }
        return table.state.withLock { store in
            let gone = store.missing.filter { id, missing in
                if case .open? = store.slots[id] { return true }
                let expiry = VolumeExpiry(ttl: missing.volume.ttlSeconds, lastWrite: missing.since)
                return accepted.contains(id) || expiry?.isOver(now) == true
            }
            for id in gone.keys { store.missing[id] = nil }
            return !gone.isEmpty
        }
    }

    private func isWritable(_ number: Int, _ ids: [String]) -> Bool {
        !ids[number].isEmpty
            && !configuration.disk.isReadOnly(at: configuration.directories[number].path)
    }

    private func saveMissing(
        _ missing: [MissingVolume], ids: [String], _ state: inout State
    ) -> [String] {
        let groups = Dictionary(grouping: missing, by: \.directory)
        var failures: [String] = []
        for number in Set(groups.keys).union(state.listed.keys) {
            let here = groups[number, default: []].sorted { $0.volume.id < $1.volume.id }
            let volumes = Set(here.map(\.volume.id))
            guard volumes != state.listed[number], isWritable(number, ids) else { continue }
            let directory = configuration.directories[number].path
            let path = "\(directory)/\(Inventory.missingName)"
            let record = DirectoryRecord(
                id: ids[number], time: here.map(\.since).max() ?? 0, path: absolutePath(directory),
                volumes: here.map(\.volume))
            let head =
                "# These volumes were here and are missing. Remove this file to accept that.\n"
            do throws(DiskError) {
                if here.isEmpty {
                    try configuration.disk.remove(path)
                } else {
                    try configuration.disk.replaceFile(
                        path, in: directory, with: Array(head.utf8) + DirectoryRecord.text([record])
                    )
                }
                state.listed[number] = here.isEmpty ? nil : volumes
            } catch {
                failures.append(error.description)
            }
        }
        return failures
    }

    /// Updates the volume list of each usable directory, which includes its missing volumes.
    private func refresh(
        _ table: VolumeStore.Table, _ missing: [VolumeID: MissingVolume], ids: [String],
        _ state: inout State
    ) {
        if state.feed == nil {
            state.feed = table.makeFeed()
            state.lists = state.records.map { InventoryList($0?.volumes ?? []) }
            state.watched = Set(state.lists.flatMap(\.volumes.keys))
            for number in ids.indices { state.records[number]?.volumes = [] }
        }
        let watched = table.state.withLock { $0.incoming }.union(missing.keys)
        let changed = watched.union(state.watched).union(state.feed?.take() ?? [])
        state.watched = watched
        let usable = ids.indices.filter { !ids[$0].isEmpty }
        var touched = Set(state.isSaved ? [] : usable)
        for id in changed.sorted() {
            let slot = table.state.withLock { $0.incoming.contains(id) ? nil : $0.slots[id] }
            for number in usable {
                var volume = missing[id].flatMap { $0.directory == number ? $0.volume : nil }
                if let slot, slot.directory == number {
                    let known = state.lists[number].volumes[id]
                    let current = slot.volume.map { DirectoryRecord.Volume($0.info) }
                    volume =
                        current ?? known
                        ?? DirectoryRecord.Volume(id: id, collection: slot.name.collection)
                }
                if state.lists[number].set(id, to: volume) {
                    state.isSaved = false
                    touched.insert(number)
                }
            }
        }
        for number in touched {
            guard let time = state.records[number]?.time else { continue }
            state.records[number]?.time = max(WallClock.seconds, time + 1)
        }
    }

    private func save(ids: [String], _ state: State) -> [String] {
        var text: [UInt8] = []
        for case (let record?, let list) in zip(state.records, state.lists) {
            text += DirectoryRecord.text([record])
            text += list.text
        }
        let writable = configuration.directories.indices.filter { isWritable($0, ids) }
        return writable.mapOnThreads { [configuration, text] number -> String? in
            let directory = configuration.directories[number].path
            do throws(DiskError) {
                try configuration.disk.replaceFile(
                    "\(directory)/\(Inventory.name)", in: directory, with: text)
                return nil
            } catch {
                return error.description
            }
        }.compactMap(\.self)
    }
}

extension VolumeStore {
    /// Returns the volumes that each directory last held, if the others or the masters remember it.
    package static func lastVolumes(_ configuration: StoreConfiguration) -> [String: [VolumeID]] {
        Inventory(configuration, logger: .silent).lastVolumes
    }

    /// The volumes that disappeared with a directory and are not known to be recovered.
    package var missingVolumes: [DirectoryRecord.Volume] {
        table.state.withLock { $0.missing.values.map(\.volume) }.sorted { $0.id < $1.id }
    }

    /// The messages that report ``missingVolumes``, keyed by directory.
    package var missingVolumeProblems: [String: String] {
        let missing = table.state.withLock { Array($0.missing.values) }
        var problems: [String: String] = [:]
        for (number, volumes) in Dictionary(grouping: missing, by: \.directory) {
            let path = configuration.directories[number].path
            problems[path] = DirectoryProblem.missing(
                volumes: volumes.map(\.volume.id).sorted().listed(), in: path)
        }
        return problems
    }

    /// Stops reporting missing volumes that were recovered elsewhere or deleted.
    package func forgetMissing(where isOver: @Sendable (DirectoryRecord.Volume) -> Bool) {
        let isChanged = table.state.withLock { state in
            let count = state.missing.count
            state.missing = state.missing.filter { !isOver($0.value.volume) }
            return state.missing.count != count
        }
        if isChanged { changed() }
    }

    /// Detects replaced directories, given the ids and volume lists that the master remembers.
    ///
    /// Use this when the master's response arrives after startup. Blocks.
    package func recall(_ records: [DirectoryRecord]) {
        guard !table.state.withLock({ $0.isClosed }) else { return }
        inventory?.recall(records, table, ids: directoryIDs, now: clock.time)
        changed()
    }
}
