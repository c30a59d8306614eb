import Cluster
import Model
import ReplicaControl
import Locks

@testable import Master

/// A volume server that keeps its volumes in memory and does as the test says.
///
/// It behaves as SeaweedFS does until it is told to take directives.
final class FakeServer: VolumeServerPeer {
    struct State {
        var volumes: [VolumeID: VolumeInfo] = [:]
        var garbage: [VolumeID: Double] = [:]
        var calls: [String] = []
        var refusal: PeerError?
        var compactFailure: PeerError?
        var copyFailure: PeerError?
        /// Called while a volume is compacted, and while one is copied here.
        var onCompact, onCopy: (@Sendable () async -> Void)?
        /// Whether a volume stays unmounted after a change of its setting, until the test adds it again.
        var delaysMount = false
        var running = 0
        var mostRunning = 0
        var space: [String: DiskSpace] = [:]
        var takesDirectives = false
        var statuses: [VolumeID: ReplicaStatus] = [:]
        var absences: [VolumeID: Absence] = [:]
        var shards = ShardTable()
        var lastOpenID: OpenID = 0
        /// The servers that it can read from.
        var others: [FakeServer] = []
        /// Sends a heartbeat; called after each call that changed something.
        var heartbeat: (@Sendable () -> Void)?

        mutating func open(_ volume: VolumeInfo, isJoining: Bool = false) {
            volumes[volume.id] = volume
            lastOpenID += 1
            var status = ReplicaStatus(openID: lastOpenID)
            status.phase = volume.replication.copies == 1 && !isJoining ? .single : .inactive
            status.hasFingerprints = true
            statuses[volume.id] = status
            absences[volume.id] = nil
        }
    }

    let id: String
    let url: String
    let dataCenter: String
    let rack: String
    let slots: [String: Int]
    let state = Mutex(State())
    /// Called in every allocation, before it takes effect.
    let onAllocate: (@Sendable (VolumeInfo) async -> Void)?

    init(
        _ url: String, dataCenter: String = "", rack: String = "", slots: [String: Int] = ["": 8],
        onAllocate: (@Sendable (VolumeInfo) async -> Void)? = nil
    ) {
        id = "id-\(url)"
        self.url = url
        self.dataCenter = dataCenter
        self.rack = rack
        self.slots = slots
        self.onAllocate = onAllocate
    }

    var report: ServerReport {
        let state = state.withLock { $0 }
        var report = ServerReport(
            id: id, url: url, publicURL: url, grpcPort: 18080, dataCenter: dataCenter, rack: rack,
            directorySlots: slots.sorted { $0.key < $1.key }.map {
                DirectorySlots(diskType: $0, maxVolumes: $1)
            },
            volumes: state.volumes.values.sorted { $0.id < $1.id })
        report.directoryPaths = slots.keys.sorted().map { "/data\($0)" }
        report.directoryIDs = slots.keys.sorted().map { "\(id)\($0)" }
        report.diskSpace = state.space
        if state.takesDirectives {
            for (id, status) in state.statuses { report.replicas[id]?.status = status }
            report.absences = state.absences
            report.shards = state.shards
            report.level = .current
        }
        return report
    }

    var calls: [String] { state.withLock { $0.calls } }
    var ids: [VolumeID] { state.withLock { $0.volumes.keys.sorted() } }

    func add(_ volume: VolumeInfo) { state.withLock { $0.open(volume) } }

    func change(_ id: VolumeID, _ body: (inout VolumeInfo) -> Void) {
        state.withLock { state in
            guard var volume = state.volumes[id] else { return }
            body(&volume)
            state.volumes[id] = volume
        }
    }

    /// Changes its state, and reports that if it is connected.
    @discardableResult
    func update<R: Sendable>(_ body: (inout State) -> R) -> R {
        let (result, heartbeat) = state.withLock { (body(&$0), $0.heartbeat) }
        heartbeat?()
        return result
    }

    func call(
        _ call: ServerOperation, progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(PeerError) -> CallResult {
        var result = CallResult()
        switch call {
        case .create(let info, _, _): try await allocateVolume(info)
        case .copy(let id, let source, _, let isJoining):
            try await copyVolume(id, from: source, isJoining: isJoining, progress: progress)
        case .delete(let id, .emptyReplica): try await deleteEmptyVolume(id)
        case .delete(let id, _): try await deleteVolume(id)
        case .configure(let id, let replication):
            update { state in
                state.volumes[id]?.replication = replication
                if state.delaysMount { state.volumes[id] = nil }
            }
        case .countUniqueFiles(let comparison):
            result.files = try await countUniqueFiles(comparison)
        case .measureGarbage(let id): result.garbage = state.withLock { $0.garbage[id] ?? 0 }
        case .compact(let id, _): try await vacuumCompact(id)
        case .commitCompaction(let id):
            // As in SeaweedFS, no heartbeat follows.
            state.withLock { state in
                state.calls.append("commit \(id)")
                state.garbage[id] = 0
                state.volumes[id]?.size = 100
            }
            result.size = 100
        case .discardCompaction(let id): state.withLock { $0.calls.append("cleanup \(id)") }
        case .shards: throw PeerError(.failed, "shard operations are sent with perform")
        }
        return result
    }

    /// Verifies and removes shards; writing them is left to the simulator and the real server.
    func perform(_ operation: ShardOperation, progress: @escaping @Sendable (UInt64) -> Void)
        async throws(StepError) -> ShardReply
    {
        var reply = ShardReply()
        switch operation {
        case .verify(let id): reply.shards = state.withLock { $0.shards[id].map { [$0] } ?? [] }
        case .remove(let id, _): update { $0.shards[id] = nil }
        case .locate, .findObjects, .describeUpload: break
        case .write, .extract, .freeze: throw StepError(.failed, "no space left on device")
        }
        return reply
    }

    func allocateVolume(_ request: VolumeInfo) async throws(PeerError) {
        await onAllocate?(request)
        let refusal = update { state -> PeerError? in
            state.calls.append("allocate \(request.id)")
            if let refusal = state.refusal { return refusal }
            state.open(
                VolumeInfo(
                    id: request.id, collection: request.collection,
                    replication: request.replication, ttl: request.ttl, diskType: request.diskType))
            return nil
        }
        if let refusal { throw refusal }
    }

    func deleteVolume(_ id: VolumeID) async throws(PeerError) {
        update {
            $0.calls.append("delete \(id)")
            $0.volumes[id] = nil
        }
    }

    func deleteEmptyVolume(_ id: VolumeID) async throws(PeerError) {
        let isEmpty = update { state in
            let isEmpty = state.volumes[id].map { $0.fileCount <= $0.deleteCount } ?? true
            state.calls.append(isEmpty ? "delete \(id)" : "keep \(id)")
            if isEmpty { state.volumes[id] = nil }
            return isEmpty
        }
        if !isEmpty { throw PeerError(.refused, "volume not empty") }
    }

    func deleteCollection(_ name: String) async throws(PeerError) {
        update { state in
            state.calls.append("deleteCollection \(name)")
            state.volumes = state.volumes.filter { $0.value.collection != name }
        }
    }

    func vacuumCompact(_ id: VolumeID) async throws(PeerError) {
        state.withLock {
            $0.calls.append("compact \(id)")
            $0.running += 1
            $0.mostRunning = max($0.mostRunning, $0.running)
        }
        await state.withLock { $0.onCompact }?()
        for _ in 0..<10 { await Task.yield() }
        let failure = state.withLock { state in
            state.running -= 1
            return state.compactFailure
        }
        if let failure { throw failure }
    }

    private func volume(_ id: VolumeID, on address: PeerAddress) -> VolumeInfo? {
        state.withLock { $0.others }.first { $0.url == address.http }?.state
            .withLock { $0.volumes[id] }
    }

    func copyVolume(
        _ id: VolumeID, from source: PeerAddress, isJoining: Bool,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(PeerError) {
        state.withLock { $0.calls.append("copy \(id) from \(source.http)") }
        guard let volume = volume(id, on: source) else { throw PeerError(.notFound, "no source") }
        await state.withLock { $0.onCopy }?()
        if let failure = state.withLock({ $0.copyFailure }) { throw failure }
        progress(volume.size)
        update { $0.open(volume, isJoining: isJoining) }
    }

    /// Files are numbered from 1, so a replica has those of any with fewer.
    func countUniqueFiles(_ comparison: LegacyComparison) async throws(PeerError) -> UInt64 {
        let id = comparison.volume.id
        let others = comparison.others
        let own = state.withLock { $0.volumes[id]?.files ?? 0 }
        return own - min(own, others.compactMap { volume(id, on: $0)?.files }.max() ?? 0)
    }

    func direct(
        _ directives: [Directive], timeout: Duration,
        progress: @escaping @Sendable (UInt64) -> Void,
        receive: @escaping @Sendable (Int, DirectiveResult) -> Void
    ) async throws(PeerError) {
        for (index, directive) in directives.enumerated() {
            var sources: [VolumeInfo] = []
            switch directive.action {
            case .reconcile(let how):
                sources = how.sources.compactMap { volume(directive.volume, on: $0.address) }
            case .compare(let peers, _):
                sources = peers.compactMap { volume(directive.volume, on: $0.address) }
            default: break
            }
            receive(index, update { FakeServer.perform(directive, sources, &$0) })
        }
    }

    private static func perform(
        _ directive: Directive, _ sources: [VolumeInfo], _ state: inout State
    ) -> DirectiveResult {
        let id = directive.volume
        guard var status = state.statuses[id], var volume = state.volumes[id],
            status.openID == directive.openID
        else { return .failure(StepError(.stale, "volume \(id) was reopened")) }
        var files: UInt64 = 0
        switch directive.action {
        case .fence:
            status.epoch = directive.epoch
            status.phase = .fenced
        case .activate(let activation):
            let phases: [VolumeMode: ReplicaPhase] = [.single: .single, .epochs: .active]
            status.phase = phases[activation.mode] ?? .compatibility
            status.epoch = directive.epoch
            status.isWitness = true
            status.standby = 0
            status.goal = activation.goal
            volume.replication = activation.replication ?? volume.replication
        case .standBy(let notice):
            status.phase = .inactive
            status.standby = notice.id
        case .reconcile: volume.fileCount = sources.first?.fileCount ?? volume.fileCount
        case .compare: files = volume.files - min(volume.files, sources.map(\.files).max() ?? 0)
        case .remove: state.calls.append("delete \(id)")
        case .prepare, .heal, .audit, .storeEpoch, .rebase, .moveToDirectory: break
        }
        state.statuses[id] = status
        state.volumes[id] = directive.action == .remove ? nil : volume
        var reply = DirectiveReply(status: status)
        reply.digest = ReplicaDigest(files: volume.files)
        reply.files = files
        return .success(reply)
    }
}
