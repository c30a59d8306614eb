import Access
import HTTPServer
import Log
import Metrics
package import Model
import Needles
import Platform
import ReplicaControl
import Shards
import Replication
import Sockets
import Locks
import WireMessages

/// Schedules heartbeats: at startup, periodically, and whenever the server's state changes.
///
/// Changes that occur while a heartbeat is in flight are coalesced into the next one.
final class HeartbeatSender: Sendable {
    private let continuation: AsyncStream<Void>.Continuation
    private let task: Task<Void, Never>
    private let interval: Task<Void, Never>
    private let checks: Task<Void, Never>
    /// The problems found by the last periodic check, by data directory; sent with every heartbeat.
    let findings = Mutex<[String: String]>([:])

    /// Starts calling `report` and `check` every `period`; a slow check never delays a report.
    init(
        every period: Duration, _ report: @escaping @Sendable () async -> Void,
        check: (@Sendable () async -> Void)? = nil
    ) {
        checks = Task { while (try? await Task.sleep(for: period)) != nil { await check?() } }
        let (stream, continuation) = AsyncStream.makeStream(
            of: Void.self, bufferingPolicy: .bufferingNewest(1))
        self.continuation = continuation
        task = Task { for await _ in stream { await report() } }
        interval = Task {
            while (try? await Task.sleep(for: period)) != nil { continuation.yield() }
        }
        continuation.yield()
    }

    /// Schedules an extra heartbeat.
    func changed() { continuation.yield() }

    func stop() {
        interval.cancel()
        checks.cancel()
        continuation.finish()
        task.cancel()
    }
}

extension VolumeService {
    /// The number of unchanged volumes that are examined again in each heartbeat period.
    private static let sweptVolumes = 256

    /// Starts the heartbeats, and the periodic checks for expired, missing and removed volumes.
    func beginReports() {
        let period = Duration.seconds(max(1, configuration.heartbeatSeconds))
        master?.observeCatalogAuthority {
            self.replicas.follow(.init(authority: $0))
            // The response may also close a directory, which the next report takes over.
            self.reportSoon()
        }
        let dataFiles = directories.all.indices.map { RemovedDataFiles(in: $0, of: self) }
        // Capture the service strongly: a weak reference would slow its reference counting in every
        // request.
        let failures = logger.countingRepeats()
        let heartbeatSender = HeartbeatSender(every: period) {
            await self.sendReport(logger: failures)
        } check: {
            self.store.sweep(VolumeService.sweptVolumes)
            await self.compareClocks()
            await self.clockWatch.record()
            let now = self.store.clock.time
            self.unconverted.tick(trusting: now.secondsBeforeCorrections)
            await self.expiredVolumes.deleteDue(now: now)
            await self.checkMissingVolumes()
            await self.checkDataFiles(dataFiles)
        }
        state.withLock { $0.heartbeatSender = heartbeatSender }
        store.onChange { heartbeatSender.changed() }
        replicaEnvironment.observe { heartbeatSender.changed() }
    }

    /// Schedules a heartbeat in addition to the periodic ones.
    public func reportSoon() { state.withLock { $0.heartbeatSender }?.changed() }

    private func compareClocks() async {
        let before = clockWatch.status
        await clockWatch.compare()
        if clockWatch.status != before { reportSoon() }
    }

    /// Builds the content of a heartbeat as of `time`, by default the present.
    func makeReport(now time: TrustedTime? = nil) -> ServerReport {
        while true {
            // A directory in service without its volumes would tell the leader that they are gone.
            let failures = store.directoryFailures
            var report = reportOfAllDirectories(now: time)
            guard failures == store.directoryFailures else { continue }
            for number in failures.keys { report.withdraw(directory: number) }
            return report
        }
    }

    private func reportOfAllDirectories(now time: TrustedTime?) -> ServerReport {
        let port = self.port
        let now = time ?? store.clock.time
        // Read these before the volumes, so that a volume that opens meanwhile is not missed.
        let opening = store.openingVolumes
        let closed = store.closedDirectories
        // The volume limits depend on the slots that this counts.
        let storedShards = shards.report()
        let statuses = store.directoryStatuses
        let limits = store.maxVolumesByDirectory
        let volumes = reportedVolumes.withLock { volumes in
            volumes.update(now: now)
            return volumes
        }
        let types = configuration.store.directories.map(\.diskType)
        var slots = zip(types, limits).map {
            DirectorySlots(diskType: $0, maxVolumes: $1)
        }
        // Expired volumes are not listed, but count against the volume limit until they are
        // deleted.
        for number in volumes.expired.values {
            slots[number].maxVolumes = max(0, slots[number].maxVolumes - 1)
        }
        var report = ServerReport(
            id: store.serverID, url: url, publicURL: publicURL,
            grpcPort: configuration.grpcPort > 0 ? configuration.grpcPort : port + 10_000,
            dataCenter: configuration.dataCenter, rack: configuration.rack,
            directorySlots: slots, volumes: [])
        report.condition = condition(of: volumes, closed: closed)
        report.directoryIDs = store.directoryIDs
        report.directoryPaths = configuration.store.directories.map(\.path)
        report.openingVolumes = opening
        report.diskSpace = diskSpace(statuses, closed: closed)
        report.hostID = configuration.hostID
        report.networkID = NetworkIdentity.current
        report.ownDisk = configuration.ownDisk
        report.rooms = rooms(statuses, closed: closed)
        report.hasObjectStore = configuration.objectStore?.isConfigured == true
        report.replicas = volumes.replicas
        report.absences = volumes.absences
        for id in expiredVolumes.recentlyDeleted(now: now.seconds) where report.replicas[id] == nil
        {
            report.absences[id] = .expired
        }
        report.level = .current
        report.shards = storedShards
        report.unconvertedShards = unconverted.host.entries
        report.site = replicas.site.obeyed
        return report
    }

    private func condition(of volumes: ReportedVolumes, closed: Set<String>) -> ServerCondition {
        let damage = knownDamage.problems(
            of: volumes.damaged.sorted().compactMap { store.volume($0) })
        let findings = state.withLock { $0.heartbeatSender }?.findings.withLock { $0 }
        let serverState = serverState.value
        var condition = ServerCondition()
        condition.problems = store.problems
        for texts in [damage, findings ?? [:]] {
            condition.problems += [DirectoryProblem](.damaged, texts)
        }
        condition.closedDirectories = closed
        condition.heldVolumes = volumes.held
        condition.isInMaintenance = serverState.maintenance
        condition.maintenanceVersion = serverState.version
        condition.peerFailures = replicas.peerFailures
        condition.keyHashes = KeyHashes(
            write: policy.writeTokens.hashes, read: policy.readTokens.hashes)
        condition.security = SecurityStatus(
            hasFailedReload: configuration.access.hasFailedReload,
            hasExpiringCertificate: configuration.access.hasExpiringCertificate,
            takesPublicUploads: policy.takesPublicUploads,
            takesOnlyLocalUploads: !policy.takesRemoteUploads(
                servesHTTPS: TLSEndpoint.volumeHTTP.policy.context != nil))
        condition.clock = clockWatch.status
        condition.savedRecords = savedRecords.reported
        condition.tierWarnings = shards.tierWarnings
        return condition
    }

    private func rooms(_ statuses: [DirectoryStatus], closed: Set<String>) -> [DirectoryRoom] {
        statuses.enumerated().map { number, status in
            DirectoryRoom(
                fileSystem: UInt32(
                    store.fileSystems.first { $0.contains(number) }?.first ?? number),
                freeBytes: status.free, store.space(inDirectory: number),
                isOpen: status.problem == nil && !closed.contains(store.directoryIDs[number]))
        }
    }

    /// Returns the space by disk type, counting a file system once even if it has several
    /// directories.
    private func diskSpace(_ statuses: [DirectoryStatus], closed: Set<String>) -> [String:
        DiskSpace]
    {
        let types = configuration.store.directories.map(\.diskType)
        var space: [String: DiskSpace] = [:]
        for members in store.fileSystems {
            var counted: Set<String> = []
            // Skip directories that are closed to new volumes, because a move cannot use their
            // space.
            for number in members
            where !closed.contains(store.directoryIDs[number])
                && counted.insert(types[number]).inserted
            {
                let sum = space[types[number]] ?? DiskSpace()
                let status = statuses[number]
                // Status must not warn of the copy that a vacuum writes to free space.
                let free = status.free &+ store.space(inDirectory: number).borrowed
                space[types[number]] = DiskSpace(
                    total: sum.total &+ status.all, free: sum.free &+ free)
            }
        }
        return space
    }

    /// The maximum number of missing volumes that are looked up per heartbeat period.
    private static let missingLookups = 256

    /// Stops reporting a volume as missing from this server once it is fully replicated on other
    /// servers.
    func checkMissingVolumes() async {
        guard let master else { return }
        for volume in store.missingVolumes.shuffled().prefix(VolumeService.missingLookups) {
            let places: [String]
            do throws(PeerError) {
                places = try await master.locations(of: volume.id)
            } catch {
                if error.kind == .unreachable || Task.isCancelled { return }
                continue
            }
            guard Set(places).subtracting([url]).count >= max(1, volume.replicas) else { continue }
            logger.notice("volume \(volume.id), which was missing here, has all its replicas again")
            store.forgetMissing { $0.id == volume.id }
        }
    }

    /// Compares this server's data directories with the ones that the masters remember.
    ///
    /// If a directory was replaced, its former volumes are marked as missing.
    package func recall(_ records: [DirectoryRecord]) async {
        guard !records.isEmpty, !isStopping else { return }
        try? await directories.shared.run { [store] in store.recall(records) }
    }

    private func sendReport(logger: Logger) async {
        guard let master, !isStopping else { return }
        do {
            var report = makeReport()
            let totals = requestMeter.totals
            report.requests = RequestCounts(
                requests: totals.requests, errors: totals.errors, latencies: totals.latency.counts)
            let reply = try await master.report(report)
            take(reply)
            await sites.take(reply.site, isInDoubt: reply.isSiteInDoubt)
            logger.flushRepeats()
            // The leader may send work at once, which must not rely on an unchecked clock for long.
            if clockWatch.claimFirstComparison() { Task { await compareClocks() } }
        } catch {
            state.withLock {
                $0.heartbeatFailure = ($0.heartbeatFailure?.since ?? .now, "\(error)")
            }
            logger.warning("heartbeat failed, retrying: \(error)")
        }
    }

    private func take(_ reply: ReportReply) {
        replicas.follow(serverCount: reply.serverCount)
        // A reply from before the first contact names no master.
        if !reply.masters.isEmpty { replicas.follow(masterCount: reply.masters.count) }
        state.withLock { state in
            state.volumeSizeLimit = reply.volumeSizeLimit
            state.masters = reply.masters
            state.heartbeatFailure = nil
        }
        if reply.closedDirectories != store.closedDirectories {
            store.closedDirectories = reply.closedDirectories
            reportSoon()
        }
        if reply.volumeSizeLimit > 0, reply.volumeSizeLimit != store.volumeSizeLimit {
            store.volumeSizeLimit = reply.volumeSizeLimit
            // The maximum number of volumes depends on the size limit.
            reportSoon()
        }
    }
}

extension ReplicaHost.Masters {
    /// Interprets `authority`, the catalog's id in a heartbeat response; 0 means no catalog.
    fileprivate init(authority: UInt64) {
        self = authority == 0 ? .withoutCatalog : .catalog(authority: authority)
    }
}
