import Replication
package import Erasure
package import Log
package import Model
package import Needles
package import Platform
package import ReplicaControl
import Locks

/// The totals of a ``ShardHost`` since its server started.
package struct ShardCounters: Sendable, Equatable {
    /// The bytes that reads and rebuilds computed from other shards.
    package var reconstructedBytes: UInt64 = 0
    package var scrubbedBytes: UInt64 = 0
    /// The reads from other servers that failed or were late.
    package var failedFetches: UInt64 = 0
}

/// Stores and serves the shards of one volume server, and reads the bases of its thin replicas.
///
/// The host has no thread. Its methods block unless they say otherwise, and may run concurrently.
package final class ShardHost: Sendable {
    private let geometry: ShardGeometry
    private let objectWriter: TierWriter
    private let scrubPeriod: UInt64
    private let maintenance: MaintenanceBudget?
    private let store: ShardStore
    private let intake: ShardIntake
    private let access: ShardAccess
    private let locator = ShardLocationUpdater()
    private let directories = Mutex<[Int: (keeper: ShardKeeper, scrubber: ShardScrubber)]>([:])
    private let locationFiles = Mutex<[Int: LocationFile]>([:])
    private let stopFlag = Atomic(false)

    /// Creates a host without directories; `scrubPeriod` is in seconds, and 0 disables the scrub.
    package init(
        _ environment: any ShardEnvironment, geometry: ShardGeometry = ShardGeometry(),
        objectWriter: TierWriter = TierWriter(),
        scrubPeriod: UInt64 = 0, maintenance: MaintenanceBudget? = nil, logger: Logger
    ) {
        self.geometry = geometry
        self.objectWriter = objectWriter
        self.scrubPeriod = scrubPeriod
        self.maintenance = maintenance
        store = ShardStore(environment, logger: logger)
        intake = ShardIntake(store)
        access = ShardAccess(store)
    }

    private var environment: any ShardEnvironment { store.environment }
    private var isStopped: Bool { stopFlag.load(ordering: .relaxed) }

    /// The shards that heartbeats report; never blocks.
    package var shards: ShardTable { store.table }
    package var counters: ShardCounters { access.counters.withLock { $0 } }

    /// Finds the shards of a directory, and lets it take new ones.
    package func open(_ directory: ShardDirectory) {
        let file = LocationFile(in: directory, logger: store.logger)
        locator.recall(file.load())
        locationFiles.withLock { $0[directory.number] = file }
        let keeper = ShardKeeper(directory, of: store, scrubPeriod: scrubPeriod)
        store.open(directory: directory.number)
        do {
            try keeper.discover()
        } catch {
            return store.logger.error("cannot look for shards until the next start: \(error)")
        }
        let scrubber = ShardScrubber(directory: directory.number, of: store, period: scrubPeriod)
        directories.withLock { $0[directory.number] = (keeper, scrubber) }
    }

    /// Stops reporting and using the shards of a failed directory, and leaves its files alone.
    package func close(directory: Int) {
        directories.withLock { $0[directory] = nil }
        locationFiles.withLock { $0[directory] = nil }
        store.close(directory: directory)
    }

    /// Returns the paths of up to `limit` shards in a directory; never blocks.
    package func paths(inDirectory number: Int, limit: Int) -> [String] {
        store.paths(in: number, limit: limit)
    }

    /// Stops all operations and scrubs for a shutdown, without waiting for them.
    package func interrupt() { stopFlag.store(true, ordering: .relaxed) }

    // MARK: Requests from the leader

    /// Carries out an operation; `progress` gets the bytes of the base done, and throws to cancel.
    package func perform(
        _ operation: ShardOperation,
        progress report: @escaping @Sendable (UInt64) throws(StepError) -> Void = { _ in }
    ) throws(StepError) -> ShardReply {
        let progress = ShardProgress(maintenance) { [self] (bytes) throws(StepError) in
            guard !isStopped else { throw StepError(.failed, "the server is stopping") }
            try report(bytes)
        }
        var reply = ShardReply()
        do {
            switch operation {
            case .write(let request): reply.encoding = try write(request, progress)
            case .verify(let id):
                let copy = try verify(id, progress)
                reply.shards = [copy.status]
                reply.encoding = copy.header?.encoding
            case .remove(let id, let nonce): try store.remove(id, nonce: nonce)
            case .extract(let extraction): reply.lostFiles = try extract(extraction, progress)
            case .locate(let id): _ = try locator.retainedLocations(of: id)?.refresh(environment)
            case .findObjects(let id, let encoding, let openID, let seconds):
                try find(
                    encoding, for: environment.volume(id, openedAs: openID),
                    JobPatience(.seconds(seconds)) { progress.isCancelled })
            case .describeUpload(let id, let encoding, let openID):
                guard let store = environment.objectStore else { throw TierError.unconfigured }
                reply.encoding = try objectWriter.describe(
                    environment.volume(id, openedAs: openID), openedAs: openID, as: encoding,
                    for: store, progress)
            case .freeze(let volume, _):
                throw StepError(.notFound, "volume \(volume.id) has no SeaweedFS shards here")
            }
        } catch BaseError.damaged(let text), NeedleError.invalid(let text) {
            throw progress.stop ?? StepError(.refused, text)
        } catch {
            throw progress.stop ?? StepError(error)
        }
        return reply
    }

    private func write(_ write: ShardWrite, _ progress: ShardProgress) throws -> Encoding {
        let writer = ShardWriter(write: write, progress: progress) {
            [self] (upload, server) throws(StepError) in
            try environment.isLocal(server) ? receive(upload) : environment.send(upload, to: server)
        }
        switch write.source {
        case .replica(let openID) where write.encoding.kind == .objects:
            guard let store = environment.objectStore else { throw TierError.unconfigured }
            return try objectWriter.upload(
                environment.volume(write.volume.id, openedAs: openID), openedAs: openID,
                as: write.encoding,
                to: store, progress)
        case .replica(let openID):
            return try writer.encode(
                environment.volume(write.volume.id, openedAs: openID), geometry)
        case .shards(let sources): return try writer.rebuild(from: sources, access)
        }
    }

    private func find(_ encoding: Encoding, for volume: Volume, _ patience: JobPatience) throws {
        guard volume.base == encoding, let check = TierCheck(of: volume) else {
            return try base(encoding, of: volume.id).waiting(patience).verify(
                isCancelled: patience.isCancelled)
        }
        check.run(patience)
        if let fault = check.fault { throw StepError(.failed, fault.description) }
    }

    private func verify(_ id: ShardID, _ progress: ShardProgress) throws -> ShardCopy {
        let copy = try store.listedCopy(of: id)
        let disk = copy.directory.disk
        let path = copy.directory.path
        do {
            var check = try copy.makeCheck(fillsCache: copy.awaitsRebase(at: environment.wallClock))
            while check.isIntact == nil {
                let bytes = try check.advance()
                try progress.advance(to: check.baseBytes, cost: bytes)
            }
            store.record(check, of: copy)
            // The leader may now delete another copy, and a process that was killed after its
            // rename has not made this one durable.
            if check.isIntact == true, !disk.isReadOnly(at: path) { try disk.syncDirectory(path) }
        } catch let error as DiskError {
            throw store.failure(error, of: copy)
        }
        return try store.renewNonce(of: copy)
    }

    private func extract(_ extraction: ShardExtraction, _ progress: ShardProgress) throws -> UInt64
    {
        let format = try ShardFormat(checking: extraction.encoding, of: extraction.volume.id)
        var base = ShardBase(format: format, origin: .listed(extraction.sources, access))
        // A cancellation must not fail a read, because the extraction may accept that as a loss.
        base.willRead = { try? progress.advance(to: $0) }
        return try environment.buildReplica(extraction, from: base) { progress.stop != nil }
    }

    // MARK: Requests from other servers

    /// Returns pages as they are stored, including damaged ones, which the reader detects too.
    package func read(_ read: ShardRead) throws(StepError) -> [UInt8] {
        let (format, pages) = try read.validated()
        return try store.read(pages, of: read.number, format).bytes
    }

    /// Returns the result of ``read(_:)`` if that is possible without blocking.
    package func readCached(_ read: ShardRead) -> [UInt8]? {
        guard let (format, pages) = try? read.validated() else { return nil }
        return store.readCached(pages, of: read.number, format)?.bytes
    }

    /// Returns the number of the directory that holds a shard; never blocks.
    package func directory(of id: ShardID) -> Int? { store.copies(of: id).first?.directory.number }

    /// Reserves space for a shard; the caller must finish or cancel the returned sink.
    package func receive(_ upload: ShardUpload) throws(StepError) -> any ShardSink {
        let all = directories.withLock { $0.values.map(\.keeper.directory) }
        return try IncomingShard(upload, among: all.sorted { $0.number < $1.number }, store, intake)
    }

    // MARK: Bases

    /// Returns the source of a base, whose holders are tracked while it is retained; never blocks.
    package func base(_ encoding: Encoding, of volume: VolumeID) -> any BaseSource {
        if encoding.kind == .objects, encoding.isComplete, let store = environment.objectStore {
            return TierBase(encoding, of: volume, in: store, firstTurn: environment.random())
        }
        return Self.base(encoding, of: volume, maintenance) {
            .leader(locator.locations(of: $0), access)
        }
    }

    /// Returns a source that reads only the given files, and records no damage.
    package static func base(
        _ encoding: Encoding, of volume: VolumeID, files: [(number: Int, file: any DiskFile)]
    ) -> any BaseSource {
        base(encoding, of: volume, nil) { .files(FilePages($0, files: files)) }
    }

    private static func base(
        _ encoding: Encoding, of volume: VolumeID, _ maintenance: MaintenanceBudget?,
        origin: (ShardFormat) -> ShardBase.Origin
    ) -> any BaseSource {
        do {
            let format = try ShardFormat(checking: encoding, of: volume)
            return ShardBase(format: format, origin: origin(format), maintenance: maintenance)
        } catch {
            return UnreadableBase(reason: error.description)
        }
    }

    // MARK: Periodic work

    /// Asks the leader for the holders of some bases; call it once a second.
    package func refreshLocations() { locator.refresh(environment) { isStopped } }

    /// Notices lost files and overdue scrubs, and saves marks and locations; call it once a second.
    package func tick(directory: Int) {
        directories.withLock { $0[directory]?.keeper }?.tick(isLast: isStopped)
        guard !environment.isStalled(directory), let locations = locator.toSave else {
            return
        }
        locationFiles.withLock { $0[directory] }?.save(locations)
    }

    /// Scrubs a bounded amount of data, and returns how long to wait before the next call.
    package func scrub(directory: Int) -> Duration {
        guard !isStopped, let scrubber = directories.withLock({ $0[directory]?.scrubber }) else {
            return ShardScrubber.idlePause
        }
        var pacer = Pacer(maintenance)
        return scrubber.step { bytes in
            access.counters.withLock { $0.scrubbedBytes += UInt64(bytes) }
            pacer.pay(bytes) { isStopped }
            return !isStopped
        }
    }
}
