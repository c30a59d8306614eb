import Erasure
import Model
import Needles
import Platform
import ReplicaControl
import Locks

/// This server's files of one volume that SeaweedFS has erasure-coded; methods that throw block.
final class UnconvertedShardFiles: Sendable {
    /// The conversion for which the shards are frozen, and the nonce that a removal must name.
    typealias Freeze = (encoding: EncodingID, nonce: UInt64)

    private struct State {
        var shards: [Int: UnconvertedFile] = [:]
        var freeze: Freeze?
        /// Whether the deletes have been read from disk, which waits until they are needed.
        var isLoaded = false
        var deleted: Set<NeedleKey> = []
        /// The deleted keys in a stable order, so that other holders can read on from a position.
        var journal: [NeedleKey] = []
    }

    let name: VolumeName
    let settings: UnconvertedSettings
    let shardSize: UInt64
    private let settingsBytes: [UInt8]
    private let index: (file: UnconvertedFile, shape: UnconvertedIndex)?
    private let initialDeletes: UInt64
    private let environment: any UnconvertedEnvironment
    private let state: Mutex<State>
    /// All files.
    ///
    /// The lock is held while they change, so that no delete can overtake a freeze.
    private let files: Mutex<[UnconvertedFile]>

    /// Opens the files that were found of a volume; returns `nil` if none is a usable shard.
    init?(_ found: [UnconvertedFile], _ environment: any UnconvertedEnvironment) {
        let freeze = found.compactMap(\.kind.freeze).first
        // After the freeze, a `.vif` belongs to the replica that the conversion has made.
        var files = found.filter { freeze == nil || $0.kind != .settings }
        let described = files.filter(\.isSettings).compactMap { file in
            (try? file.disk.readFile(file.path)).map {
                (folder: file.folder, bytes: $0, time: UnconvertedSettings($0).encodedAt)
            }
        }
        let newest = described.max { ($0.time, $0.bytes.count) < ($1.time, $1.bytes.count) }
        // Another directory may have the remains of an earlier encoding.
        let outdated = described.filter { $0.time != 0 && $0.time != newest?.time }.map(\.folder)
        files.removeAll { outdated.contains($0.folder) }
        var state = State(freeze: freeze.map { ($0, environment.random()) })
        for place in files.indices {
            files[place].size = (try? files[place].open().length()) ?? 0
            if let number = files[place].kind.shard,
                files[place].size > (state.shards[number]?.size ?? 0)
            {
                state.shards[number] = files[place]
            }
        }
        guard let size = state.shards.values.map(\.size).max() else { return nil }
        name = files[0].name.volume
        shardSize = size
        settingsBytes = newest?.bytes ?? []
        settings = UnconvertedSettings(settingsBytes)
        index = files.filter(\.isIndex).max { $0.size < $1.size }.flatMap { file in
            try? (file, UnconvertedIndex(file.open()))
        }
        let journalSize = files.filter { $0.kind == .journal }.map(\.size).max() ?? 0
        initialDeletes = journalSize / UInt64(UnconvertedJournal.keyBytes)
        self.environment = environment
        self.state = Mutex(state)
        self.files = Mutex(files)
    }

    // MARK: Reports

    var hasIndex: Bool { index != nil }
    /// The width of the offsets in the index; `nil` if no row shows it.
    var offsetWidth: OffsetWidth? {
        guard let shape = index?.shape, shape.rowCount > 0 else { return nil }
        return shape.rowBytes == 16 ? .four : .five
    }
    var freeze: Freeze? { state.withLock { $0.freeze } }
    var numbers: [Int] { state.withLock { $0.shards.keys.sorted() } }

    private var shards: [(key: Int, value: UnconvertedFile)] {
        state.withLock { $0.shards }.sorted { $0.key < $1.key }
    }

    /// Returns the position of the directory that has a shard, or else the index.
    func directory(ofShard number: Int?) -> Int? {
        let shard = state.withLock { state in number.flatMap { state.shards[$0] } }
        return (shard ?? index?.file)?.directory.number
    }

    var entries: [UnconvertedShardEntry] {
        let deletes = state.withLock { $0.isLoaded ? UInt64($0.journal.count) : initialDeletes }
        var entries: [Int: UnconvertedShardEntry] = [:]
        for (number, file) in shards {
            let place = file.directory.number
            let type = file.directory.diskType
            var entry = entries[place] ?? .init(name, diskID: UInt32(place), diskType: type)
            entry.numbers |= 1 << number
            entry.sizes.append(file.size)
            entry.expiresAt = settings.expiresAt
            entry.encodedAt = settings.encodedAt
            entry.ratio = settings.ratio
            entry.fileCount = index?.shape.rowCount ?? 0
            // Every holder records every delete, so only one of them may count it.
            if number == 0 { entry.deleteCount = deletes }
            entries[place] = entry
        }
        return entries.values.sorted { $0.diskID < $1.diskID }
    }

    /// The shards as those of the conversion's encoding; empty unless they are frozen.
    var statuses: [ShardStatus] {
        guard let freeze else { return [] }
        return shards.map { number, file in
            var status = ShardStatus(
                ShardID(volume: name.id, encoding: freeze.encoding, number: number))
            status.collection = name.collection
            status.diskID = UInt32(file.directory.number)
            status.ratio = settings.ratio
            status.size = file.size
            status.nonce = freeze.nonce
            return status
        }
    }

    // MARK: Reading

    /// Returns the row of a key, whether or not its file has been deleted.
    func row(of key: NeedleKey) throws(StepError) -> IndexRow? {
        guard let index else { return nil }
        return try access(index.file) { try index.shape.find(key, in: $0.open()) }
    }

    /// Returns a page of the index, which is empty after the last row.
    func indexPage(_ number: UInt64) throws(StepError) -> [UInt8] {
        guard let index, index.file.size == index.shape.rowCount * UInt64(index.shape.rowBytes)
        else { throw StepError(.failed, "\(name).ecx is missing or truncated") }
        let first = number * UInt64(UnconvertedIndex.pageRows)
        return try access(index.file) { try index.shape.page(at: first, of: $0.open()) }
    }

    func isDeleted(_ row: IndexRow) throws(StepError) -> Bool {
        try isInJournal(row.key) || row.isDelete
    }

    func answer(_ query: UnconvertedRequest.Query) throws(StepError) -> UnconvertedReply {
        var reply = UnconvertedReply()
        reply.encodedAt = settings.encodedAt
        switch query {
        case .shard(let number, let offset, let length, let key):
            guard let file = state.withLock({ $0.shards[number] }) else {
                throw StepError(.notFound, "not found ec shard \(name.id).\(number)")
            }
            if key != 0, try isInJournal(key) { reply.isDeleted = true }
            if key != 0, try row(of: key)?.isDelete == true { reply.isDeleted = true }
            guard !reply.isDeleted, offset < file.size else { break }
            let count = min(length, UnconvertedRequest.lengthLimit)
            reply.bytes = try access(file) { try $0.open().bytes(at: offset, count: count) }
        case .delete(let key, _):
            if hasIndex, try row(of: key) == nil {
                throw StepError(.notFound, "volume \(name.id): needle not found")
            }
            // An earlier attempt may have ended between the journal and the index.
            if try isInJournal(key) {
                try files.withLock { files throws(StepError) in try markDeleted([key], in: files) }
            }
            try record([key])
        case .journal(let first):
            try load()
            reply.bytes = UnconvertedJournal.bytes(
                of: state.withLock {
                    Array($0.journal.dropFirst(first).prefix(UnconvertedJournal.pageKeys))
                })
        case .index(let encoding, let first):
            guard freeze?.encoding == encoding else {
                throw StepError(.stale, "volume \(name.id) is not frozen for this conversion")
            }
            reply.settings = settingsBytes
            reply.shardSize = shardSize
            guard let index else { break }
            reply.rowBytes = index.shape.rowBytes
            reply.rowCount = index.shape.rowCount
            reply.bytes = try access(index.file) { try index.shape.page(at: first, of: $0.open()) }
        }
        return reply
    }

    /// Runs a disk operation; only an error that suggests lost data has the kind `.failed`.
    private func access<R>(
        _ file: UnconvertedFile, _ body: (UnconvertedFile) throws -> R
    ) throws(StepError) -> R {
        guard !environment.isStalled(file.directory.number) else {
            throw StepError(.unreachable, "the disk of \(file.path) has stalled")
        }
        do {
            return try body(file)
        } catch let error as DiskError
            where error.isNotFound || error.code == DiskError.deviceFailed
        {
            throw StepError(.failed, "\(error)")
        } catch {
            throw StepError(.unreachable, "\(error)")
        }
    }

    // MARK: Deleting files

    private func isInJournal(_ key: NeedleKey) throws(StepError) -> Bool {
        try load()
        return state.withLock { $0.deleted.contains(key) }
    }

    /// Reads the deletes of all directories; SeaweedFS records a delete in only one of them.
    private func load() throws(StepError) {
        guard !state.withLock({ $0.isLoaded }) else { return }
        try files.withLock { files throws(StepError) in
            guard !state.withLock({ $0.isLoaded }) else { return }
            for file in files
            where file.kind == .journal || (file.isIndex && file.folder != index?.file.folder) {
                note(try access(file) { try $0.deletedKeys() })
            }
            state.withLock { $0.isLoaded = true }
        }
    }

    /// Treats files as deleted until the server stops.
    func note(_ keys: [NeedleKey]) {
        for key in keys {
            state.withLock { if $0.deleted.insert(key).inserted { $0.journal.append(key) } }
        }
    }

    /// Durably deletes files on this server; frozen shards accept only the deletes that they have.
    func record(_ keys: [NeedleKey]) throws(StepError) {
        try load()
        try files.withLock { files throws(StepError) in
            let new = keys.filter { key in !state.withLock { $0.deleted.contains(key) } }
            guard !new.isEmpty else { return }
            guard freeze == nil, let shard = shards.first?.value else { throw frozenRefusal }
            // SeaweedFS reads only the journal beside the index that it has chosen.
            let places = hasIndex ? files.filter(\.isIndex) : [shard]
            for journal in places.map({ $0.sibling(.journal) }) {
                try access(journal) { _ in
                    let disk = journal.disk
                    let path = journal.path
                    let file = try disk.open(path, disk.exists(path) ? .readWrite : .create)
                    if try file.length() == 0 { try disk.syncDirectory(journal.folder) }
                    if !files.contains(where: { $0.path == path }) { files.append(journal) }
                    try UnconvertedJournal.append(new, to: file)
                }
            }
            note(new)
            try markDeleted(new, in: files)
        }
    }

    /// Repeats deletes in the index for SeaweedFS 4.18, whose reads ignore the journal.
    ///
    /// Shards with a time of encoding come from a later release, and need no marks.
    private func markDeleted(_ keys: [NeedleKey], in files: [UnconvertedFile]) throws(StepError) {
        for index in files where index.kind == .index && settings.encodedAt == 0 {
            try access(index) {
                let file = try $0.disk.open($0.path, .readWrite)
                try UnconvertedIndex(file).markDeleted(keys, in: file)
            }
        }
    }

    var frozenRefusal: StepError {
        StepError(.refused, "volume \(name.id) is being converted, try again")
    }

    // MARK: Freezing and removing

    /// Durably stops deletes, and hides the shards from SeaweedFS.
    func freeze(as encoding: EncodingID) throws(StepError) {
        let nonce = environment.random()
        try files.withLock { files throws(StepError) in
            guard freeze?.encoding != encoding, let shard = shards.first?.value else { return }
            for place in files.indices {
                files[place] = try access(files[place]) { try frozen($0, as: encoding) }
            }
            // The marker comes last, so that a crash makes the leader repeat the whole operation.
            if !files.contains(where: { $0.kind.freeze != nil }) {
                let marker = shard.sibling(.freeze(encoding))
                try access(marker) { try $0.disk.open($0.path, .createOrTruncate).sync() }
                files.append(marker)
                try access(marker) { try $0.disk.syncDirectory($0.folder) }
            }
            state.withLock { $0.freeze = (encoding, nonce) }
        }
    }

    /// Gives a file the name that it has in frozen shards; the call can be repeated after a failure.
    private func frozen(_ file: UnconvertedFile, as id: EncodingID) throws -> UnconvertedFile {
        switch file.kind {
        case .settings:
            let copy = file.sibling(.frozenSettings)
            try file.disk.replaceFile(copy.path, in: file.folder, with: settingsBytes)
            try file.remove()
            return copy
        case .index, .freeze:
            let moved = file.sibling(file.isIndex ? .frozenIndex : .freeze(id))
            if moved.path != file.path, file.disk.exists(file.path) {
                try file.disk.rename(file.path, to: moved.path)
            }
            try file.disk.syncDirectory(file.folder)
            return moved
        default: return file
        }
    }

    /// Removes shards, and the other files with the last of them.
    func remove(_ doomed: [Int]) throws(StepError) {
        try files.withLock { files throws(StepError) in
            let isLast = numbers.allSatisfy(doomed.contains)
            // After a crash, no index may lack its journal and no shard its freeze. A shard must
            // remain as long as possible, because it makes the leader repeat the removal.
            func rank(_ file: UnconvertedFile) -> Int {
                file.isIndex ? 0 : file.kind.freeze != nil ? 3 : file.kind.shard != nil ? 2 : 1
            }
            for file in files.sorted(by: { rank($0) < rank($1) })
            where isLast || file.kind.shard.map(doomed.contains) == true {
                try access(file) { try $0.remove() }
                files.removeAll { $0.path == file.path }
            }
            state.withLock { for number in doomed { $0.shards[number] = nil } }
        }
    }
}
