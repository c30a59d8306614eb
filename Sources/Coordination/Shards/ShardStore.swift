import Replication
import Erasure
import Log
import Model
import Needles
import Platform
import ReplicaControl
import Locks

/// Reads, installs and removes the shard files of a server, and records what is found about them.
final class ShardStore: Sendable {
    /// The number of shard files that stay open between reads.
    static let openLimit = 128

    private struct State {
        var registry = ShardRegistry()
        /// The shards that are being renamed, deleted or given a new nonce.
        var busy: Set<ShardID> = []
        /// The open files by ``ShardCopy/identity``.
        var files: [UInt64: (file: ShardFile, lastUse: Int)] = [:]
        var uses = 0
    }

    let environment: any ShardEnvironment
    let logger: Logger
    private let state = Mutex(State())

    init(_ environment: any ShardEnvironment, logger: Logger) {
        self.environment = environment
        self.logger = logger
    }

    var table: ShardTable { state.withLock { $0.registry.table } }
    var wallSeconds: UInt64 { environment.wallClock / 1_000_000_000 }

    /// Returns the copies of a shard, starting with the listed one.
    func copies(of id: ShardID) -> [ShardCopy] { state.withLock { $0.registry[id] } }

    /// Returns the files of a directory, sorted by id.
    func copies(in directory: Int) -> [ShardCopy] {
        state.withLock { $0.registry.ids(in: directory) }.sorted().flatMap(copies(of:))
            .filter { $0.directory.number == directory }
    }

    /// Returns the paths of up to `limit` files of a directory.
    func paths(in directory: Int, limit: Int) -> [String] {
        state.withLock { $0.registry.ids(in: directory) }.prefix(limit).flatMap(copies(of:))
            .filter { $0.directory.number == directory }.map(\.path)
    }

    /// Returns whether a directory has a shard of the same volume, but of another encoding.
    func hasOtherEncoding(than shard: ShardID, in directory: Int) -> Bool {
        table.shards(of: shard.volume).contains { other in
            other.id.encoding != shard.encoding
                && copies(of: other.id).contains { $0.directory.number == directory }
        }
    }

    /// Returns the present state of a file, or `nil` if it has been removed or replaced.
    func current(_ copy: ShardCopy) -> ShardCopy? {
        copies(of: copy.id).first { $0.identity == copy.identity }
    }

    func revision(of directory: Int) -> Int {
        state.withLock { $0.registry.revisions[directory] ?? 0 }
    }

    /// Returns the listed copy of a shard, unless reading it would wait for a stalled disk.
    func listedCopy(of id: ShardID) throws(StepError) -> ShardCopy {
        guard let copy = copies(of: id).first else {
            throw StepError(.notFound, "\(id) is not on this server")
        }
        guard !environment.isStalled(copy.directory.number) else {
            throw StepError(.failed, "the disk of \(copy.path) does not respond")
        }
        return copy
    }

    // MARK: Reading

    /// Reads pages, and records any damage in them.
    ///
    /// A shard with a damaged header is still read, because each page proves where it belongs.
    func read(_ pages: Range<Int>, of number: Int, _ format: ShardFormat) throws(StepError)
        -> PageRun
    {
        let copy = try listedCopy(of: format.id(of: number))
        if let header = copy.header, !header.belongs(to: format) {
            throw StepError(.notFound, "\(copy.path) is from another attempt to encode the volume")
        }
        do throws(DiskError) {
            let shard = try open(copy)
            var run = try shard.read(pages, of: number, format)
            guard !run.isIntact else { return run }
            // The reader would call its files lost, although a failing disk may return.
            try ReadProbe.requireReadable(shard.file)
            if !copy.isDamaged { update(copy) { $0.isDamaged = true } }
            run.hasUnreadCopy = copies(of: copy.id).contains { !$0.isDamaged }
            return run
        } catch {
            throw failure(error, of: copy)
        }
    }

    /// Returns intact pages if that is possible without blocking.
    func readCached(_ pages: Range<Int>, of number: Int, _ format: ShardFormat) -> PageRun? {
        guard let copy = try? listedCopy(of: format.id(of: number)),
            copy.header?.belongs(to: format) == true
        else { return nil }
        return openFile(of: copy)?.readCached(pages, of: number, format)
    }

    private func openFile(of copy: ShardCopy) -> ShardFile? {
        state.withLock { state in
            state.uses += 1
            state.files[copy.identity]?.lastUse = state.uses
            return state.files[copy.identity]?.file
        }
    }

    private func open(_ copy: ShardCopy) throws(DiskError) -> ShardFile {
        if let file = openFile(of: copy) { return file }
        let file = ShardFile(try copy.directory.disk.open(copy.path, .read))
        // The evicted file is returned, so that it is closed outside the lock.
        _ = state.withLock { state -> ShardFile? in
            guard state.registry[copy.id].first?.identity == copy.identity else { return nil }
            state.files[copy.identity] = (file, state.uses)
            guard state.files.count > Self.openLimit else { return nil }
            let oldest = state.files.min { $0.value.lastUse < $1.value.lastUse }
            return oldest.flatMap { state.files.removeValue(forKey: $0.key)?.file }
        }
        return file
    }

    // MARK: Findings

    /// Forgets the files of a failed directory, and ignores new ones until it is opened.
    func close(directory: Int) {
        state.withLock { _ = $0.registry.closed.insert(directory) }
        for copy in copies(in: directory) { forget(copy) }
    }

    func open(directory: Int) { state.withLock { _ = $0.registry.closed.remove(directory) } }

    /// Adds a file that was found at startup.
    func add(_ copy: ShardCopy) {
        if let other = copies(of: copy.id).first {
            logger.warning("\(copy.path) and \(other.path) are the same shard; only one is used")
        }
        if copy.isDamaged { logDamage(of: copy) }
        change(copy.id) { $0.append(copy) }
    }

    /// Changes what is known about a file, unless it has been removed or replaced.
    func update(_ copy: ShardCopy, _ body: (inout ShardCopy) -> Void) {
        var isNewlyDamaged = false
        change(copy.id) { copies in
            for index in copies.indices where copies[index].identity == copy.identity {
                let wasDamaged = copies[index].isDamaged
                body(&copies[index])
                isNewlyDamaged = copies[index].isDamaged && !wasDamaged
            }
        }
        if isNewlyDamaged { logDamage(of: copy) }
    }

    /// Records the verdict of a finished check; `copy` is the state from before the check.
    func record(_ check: ShardCheck, of copy: ShardCopy) {
        let now = wallSeconds
        update(copy) { current in
            // A read may have found damage in a page that the check had already passed.
            let isNewlyDamaged = current.isDamaged && !copy.isDamaged
            current.apply(check)
            if isNewlyDamaged { current.isDamaged = true }
            current.checkedAt = now
            current.isScrubOverdue = false
        }
    }

    /// Converts an error of a file, and forgets the file if it no longer exists.
    func failure(_ error: DiskError, of copy: ShardCopy) -> StepError {
        guard error.isNotFound else { return StepError(.failed, "\(error)") }
        if current(copy) != nil, !state.withLock({ $0.busy.contains(copy.id) }) {
            logger.error("\(copy.path) has disappeared, and is reported as missing")
            forget(copy)
        }
        return StepError(.notFound, "\(error)")
    }

    private func logDamage(of copy: ShardCopy) {
        logger.error("\(copy.path) is damaged; reads use other shards until it is rebuilt")
    }

    private func forget(_ copy: ShardCopy) {
        change(copy.id) { $0.removeAll { $0.identity == copy.identity } }
    }

    private func change(_ id: ShardID, _ body: (inout [ShardCopy]) -> Void) {
        // The open file is returned, because closing a deleted file can take long.
        let (isChanged, _) = state.withLock { state -> (Bool, ShardFile?) in
            let old = state.registry[id].first
            body(&state.registry[id])
            let file = old.flatMap { state.files.removeValue(forKey: $0.identity)?.file }
            return (state.registry.table[id] != old?.status, file)
        }
        if isChanged { environment.statusChanged() }
    }

    // MARK: Changes

    /// Renames a synced file into place, and deletes the server's other copies of the shard.
    func install(_ copy: ShardCopy, from temporary: String, isFirst: Bool) throws(StepError) {
        try exclusively(copy.id) {
            let old = copies(of: copy.id)
            if isFirst, let other = old.first(where: { $0.header != copy.header }) {
                throw StepError(.refused, "\(other.path) exists from another attempt to encode")
            }
            try copy.directory.disk.rename(temporary, to: copy.path)
            change(copy.id) { $0 = [copy] + $0.filter { $0.path != copy.path } }
            try copy.directory.disk.syncDirectory(copy.directory.path)
            for other in old
            where other.path != copy.path && !environment.isStalled(other.directory.number) {
                do throws(DiskError) {
                    try delete(other)
                } catch {
                    logger.warning("cannot delete a shard that has been replaced: \(error)")
                }
            }
        }
    }

    /// Gives a verified file a new nonce, which voids all removals that were decided earlier.
    func renewNonce(of copy: ShardCopy) throws(StepError) -> ShardCopy {
        let nonce = environment.random()
        return try exclusively(copy.id) {
            update(copy) { $0.nonce = nonce }
            guard let listed = copies(of: copy.id).first, listed.identity == copy.identity else {
                throw StepError(.failed, "\(copy.id) was removed or replaced during its check")
            }
            return listed
        }
    }

    /// Deletes the listed copy of a shard, if there is one.
    func remove(_ id: ShardID, nonce: UInt64) throws(StepError) {
        try exclusively(id) {
            guard !copies(of: id).isEmpty else { return }
            let copy = try listedCopy(of: id)
            guard copy.nonce == nonce else {
                throw StepError(.stale, "\(id) has been opened, written or verified meanwhile")
            }
            try delete(copy)
        }
    }

    private func delete(_ copy: ShardCopy) throws(DiskError) {
        try copy.directory.disk.remove(copy.path)
        forget(copy)
        try copy.directory.disk.syncDirectory(copy.directory.path)
    }

    /// Runs `body` unless another change of the shard is under way.
    private func exclusively<R>(_ id: ShardID, _ body: () throws -> R) throws(StepError) -> R {
        guard state.withLock({ $0.busy.insert(id).inserted }) else {
            throw StepError(.failed, "another request is changing \(id); try again")
        }
        defer { _ = state.withLock { $0.busy.remove(id) } }
        do { return try body() } catch { throw StepError(error) }
    }
}
