import Replication
import Erasure
package import Log
package import Model
package import Needles
import Platform
package import ReplicaControl
import Locks

/// A server's shards in SeaweedFS's format, which are served as they are until they are converted.
///
/// ``open(_:)``, ``tick()`` and the methods that throw may block.
package final class UnconvertedHost: Sendable {
    /// The shortest interval between reports of the numbers of deletes, which list all volumes.
    private static let countTime = Duration.seconds(60)

    private struct State {
        var volumes: [VolumeID: OpenUnconvertedVolume] = [:]
        var entries: [UnconvertedShardEntry] = []
        var frozen: [ShardStatus] = []
        /// The volumes with a TTL; the next to expire comes first.
        var expiring: [UnconvertedShardFiles] = []
        /// The volumes that have been used since their deletes were last counted.
        var used: Set<VolumeID> = []
        var countAt = Duration.zero
        var onRemoval: (@Sendable (VolumeID) -> Void)?
    }

    private let environment: any UnconvertedEnvironment
    private let maintenance: MaintenanceBudget?
    private let logger: Logger
    private let state = Mutex(State())

    package init(
        _ environment: any UnconvertedEnvironment, maintenance: MaintenanceBudget? = nil,
        logger: Logger
    ) {
        self.environment = environment
        self.maintenance = maintenance
        self.logger = logger
    }

    /// Finds the shards in all usable directories; called once, before the first heartbeat.
    package func open(_ directories: [UnconvertedDirectory]) {
        var found: [VolumeName: [UnconvertedFile]] = [:]
        var seen: Set<String> = []
        let folders =
            directories.map { ($0, $0.path) } + directories.map { ($0, $0.indexPath ?? $0.path) }
        for (directory, folder) in folders where seen.insert(folder).inserted {
            for name in ((try? directory.disk.list(folder)) ?? []).compactMap({
                UnconvertedFileName($0)
            }) {
                found[name.volume, default: []].append(
                    UnconvertedFile(directory: directory, folder: folder, name: name))
            }
        }
        let encoded = found.filter { $0.value.contains { $0.kind != .settings } }
        let cache = LargeRecordCache()
        var volumes: [VolumeID: OpenUnconvertedVolume] = [:]
        for (name, files) in encoded.sorted(by: { "\($0.key)" < "\($1.key)" }) {
            if files.allSatisfy({ $0.kind.freeze != nil || $0.kind == .settings }) {
                // A removal was interrupted just before its end.
                for file in files where file.kind != .settings { try? file.remove() }
            } else if let other = volumes[name.id]?.shards.name {
                logger.warning("ignoring the shards of \(name), because \(other) has the same id")
            } else if let shards = UnconvertedShardFiles(files, environment) {
                volumes[name.id] = OpenUnconvertedVolume(shards, cache, environment, logger: logger)
                if !shards.hasIndex {
                    logger.warning("\(name).ecx is missing or unreadable: other servers must serve")
                }
            }
        }
        guard !volumes.isEmpty else { return }
        let ids = volumes.keys.sorted()
        logger.info("serving SeaweedFS's shards of volumes \(ids.listed())")
        let expiring = volumes.values.map(\.shards).filter { $0.settings.expiresAt > 0 }.sorted {
            ($0.settings.expiresAt, $0.name.id) < ($1.settings.expiresAt, $1.name.id)
        }
        state.withLock { [volumes] in
            $0.volumes = volumes
            $0.expiring = expiring
        }
        publish(Set(ids))
    }

    /// Sets the closure that is called when the last local shard of a volume is removed.
    package func onRemoval(_ body: @escaping @Sendable (VolumeID) -> Void) {
        state.withLock { $0.onRemoval = body }
    }

    /// All shards, as SeaweedFS reports them.
    package var entries: [UnconvertedShardEntry] { state.withLock { $0.entries } }

    /// The frozen shards, which are also reported as shards of their conversion's encoding.
    package var frozenShards: [ShardStatus] { state.withLock { $0.frozen } }

    /// The offset width of the SeaweedFS build that wrote the shards, if their indexes agree on it.
    package var offsetWidth: OffsetWidth? {
        let widths = Set(state.withLock { $0.volumes }.values.compactMap(\.shards.offsetWidth))
        return widths.count == 1 ? widths.first : nil
    }

    package func hasShards(of id: VolumeID) -> Bool { find(id) != nil }

    /// Returns the volume if this server has its index and a shard, and no replica of it.
    package func volume(_ id: VolumeID) -> OpenUnconvertedVolume? {
        find(id).flatMap { $0.shards.hasIndex && !environment.hasReplica(of: id) ? $0 : nil }
    }

    private func find(_ id: VolumeID) -> OpenUnconvertedVolume? {
        state.withLock { state in
            if state.volumes[id] != nil { state.used.insert(id) }
            return state.volumes[id]
        }
    }

    /// Returns the position of the directory whose disk a request needs.
    package func directory(for request: UnconvertedRequest) -> Int? {
        let number: Int? =
            if case .shard(let number, _, _, _) = request.query { number } else { nil }
        return find(request.volume.id)?.shards.directory(ofShard: number)
    }

    /// Answers another holder from the local files alone.
    package func answer(_ request: UnconvertedRequest) throws(StepError) -> UnconvertedReply {
        if let volume = find(request.volume.id) { return try volume.shards.answer(request.query) }
        throw UnconvertedHost.absence(of: request.volume.id)
    }

    static func absence(of id: VolumeID) -> StepError {
        StepError(.notFound, "not found ec volume id \(id)")
    }

    /// Returns whether an operation concerns SeaweedFS's shards.
    package func handles(_ operation: ShardOperation) -> Bool {
        switch operation {
        case .freeze: true
        case .extract(let extraction): extraction.encoding.kind == .seaweedFS
        case .verify(let id), .remove(let id, _):
            find(id.volume)?.shards.freeze?.encoding == id.encoding
        case .write, .locate, .findObjects, .describeUpload: false
        }
    }

    /// Executes a step of a conversion; `progress` gets the bytes done, and throws to cancel.
    package func perform(
        _ operation: ShardOperation,
        progress: @escaping @Sendable (UInt64) throws(StepError) -> Void = { _ in }
    ) throws(StepError) -> ShardReply {
        var reply = ShardReply()
        switch operation {
        case .freeze(let name, let encoding):
            guard let shards = find(name.id)?.shards, shards.name == name else {
                throw UnconvertedHost.absence(of: name.id)
            }
            try shards.freeze(as: encoding)
            publish([name.id])
            reply.shards = shards.statuses
        case .extract(let extraction):
            do {
                var conversion = try ShardConversion(
                    extraction, local: find(extraction.volume.id)?.shards, environment,
                    pacer: Pacer(maintenance), progress: { try progress($0) })
                reply.lostFiles = try conversion.run()
            } catch UnconvertedReader.Failure.interrupted(let error) {
                throw error
            } catch {
                throw StepError(error)
            }
        case .remove(let id, let nonce):
            guard let shards = find(id.volume)?.shards else { break }
            guard let freeze = shards.freeze, freeze == (id.encoding, nonce) else {
                throw StepError(.stale, "\(id) has been reopened")
            }
            try remove([id.number], of: shards)
        case .verify, .write, .locate, .findObjects, .describeUpload:
            throw StepError(.refused, "SeaweedFS's shards can only be converted or removed")
        }
        return reply
    }

    /// Removes the shards of a collection.
    package func deleteCollection(_ name: String) throws(StepError) {
        for entry in entries where entry.volume.collection.isExactly(name) {
            if let shards = find(entry.volume.id)?.shards { try remove(shards.numbers, of: shards) }
        }
    }

    /// Removes expired volumes and updates the numbers of deletes; called every few seconds.
    ///
    /// `second` is the Unix time by which data may be destroyed.
    package func tick(trusting second: UInt64) {
        let now = environment.now
        let (expired, used) = state.withLock { state in
            let expired = Array(state.expiring.prefix { $0.settings.expiresAt < second })
            guard state.countAt <= now else { return (expired, Set<VolumeID>()) }
            state.countAt = now + UnconvertedHost.countTime
            return (expired, exchange(&state.used, with: []))
        }
        // A conversion that has begun needs its shards; its replicas expire instead.
        for shards in expired where shards.freeze == nil {
            do {
                try remove(shards.numbers, of: shards)
                logger.info("volume \(shards.name.id) has expired, and its shards were removed")
            } catch {
                logger.error("cannot remove expired volume \(shards.name.id): \(error)")
            }
        }
        if !used.isEmpty { publish(used) }
    }

    private func remove(_ numbers: [Int], of shards: UnconvertedShardFiles) throws(StepError) {
        try shards.remove(numbers)
        if shards.numbers.isEmpty {
            state.withLock { $0.onRemoval }?(shards.name.id)
            state.withLock { state in
                state.volumes[shards.name.id] = nil
                state.expiring.removeAll { $0 === shards }
            }
        }
        publish([shards.name.id])
    }

    /// Updates what heartbeats say about some volumes.
    private func publish(_ ids: Set<VolumeID>) {
        state.withLock { state in
            let changed = ids.sorted().compactMap { state.volumes[$0]?.shards }
            let entries = changed.flatMap(\.entries)
            if entries != state.entries.filter({ ids.contains($0.volume.id) }) {
                let all = state.entries.filter { !ids.contains($0.volume.id) } + entries
                state.entries = all.sorted { ($0.volume.id, $0.diskID) < ($1.volume.id, $1.diskID) }
            }
            state.frozen.removeAll { ids.contains($0.id.volume) }
            state.frozen += changed.flatMap(\.statuses)
        }
        environment.statusChanged()
    }
}
