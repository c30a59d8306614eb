internal import Access
import Log
package import Model
import Needles
import Platform
import ReplicaControl
import Replication
import Sockets
import Synchronization
import WireMessages

/// Tells the master about this server: at start, when something changed, and every pulse.
///
/// Changes that come while a report is under way are told with the next one.
final class HeartbeatSender: Sendable {
    private let continuation: AsyncStream<Void>.Continuation
    private let task: Task<Void, Never>
    private let interval: Task<Void, Never>
    private let checks: Task<Void, Never>
    /// What the last check has found wrong, by place; every report includes it.
    let findings = Mutex<[String: String]>([:])

    /// `check` runs once a period too, and never delays a report.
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

    /// Reports soon.
    func changed() { continuation.yield() }

    /// No more reports are begun.
    func stop() {
        interval.cancel()
        checks.cancel()
        continuation.finish()
        task.cancel()
    }
}

extension VolumeService {
    /// Starts the reports, and with every pulse the look for volumes whose time is over.
    func beginReports() {
        let period = Duration.seconds(max(1, configuration.heartbeatSeconds))
        master?.observeCatalogAuthority { [replicas] in replicas.follow(.init(authority: $0)) }
        // held until the stop: with a weak reference to it, each request's use of the service is slower
        let heartbeatSender = HeartbeatSender(every: period) {
            await self.sendReport()
        } check: {
            await self.expiredVolumes.deleteDue()
            await self.checkMissingVolumes()
            await self.checkDataFiles()
        }
        state.withLock { $0.heartbeatSender = heartbeatSender }
        store.onChange { heartbeatSender.changed() }
    }

    /// Reports soon, beside the reports of every pulse.
    public func reportSoon() { state.withLock { $0.heartbeatSender }?.changed() }

    /// What this server says of itself at a time, unix seconds.
    func makeReport(now: UInt64 = Expiry.now()) -> ServerReport {
        let port = self.port
        var problems = store.unservedProblems.merging(damagedVolumes) { "\($0); \($1)" }
        problems.merge(store.duplicateProblems) { "\($0); \($1)" }
        problems.merge(store.missingVolumeProblems) { "\($0); \($1)" }
        let findings = state.withLock { $0.heartbeatSender }?.findings.withLock { $0 }
        problems.merge(findings ?? [:]) { "\($0); \($1)" }
        // before the others: one that is open now is in one of the lists at least
        let opening = store.openingVolumes
        let types = configuration.store.directories.map(\.diskType)
        let closed = store.closedDirectories
        let statuses = store.directoryStatuses
        for directory in statuses {
            guard let problem = directory.problem else { continue }
            problems[directory.path] = problem + (problems[directory.path].map { "; \($0)" } ?? "")
        }
        var slots = zip(types, store.maxVolumesByDirectory).map {
            DirectorySlots(diskType: $0, maxVolumes: $1)
        }
        let census = store.census
        var volumes = census.open.map(\.info)
        // those whose time is over take up room until they are deleted, and a master does not see them
        let expired = volumes.filter { Expiry.isOver($0, now: now) }
        for volume in expired {
            let number = Int(volume.diskID)
            slots[number].maxVolumes = max(0, slots[number].maxVolumes - 1)
        }
        volumes.removeAll { Expiry.isOver($0, now: now) }
        var report = ServerReport(
            id: store.serverID, url: url, publicURL: publicURL,
            grpcPort: configuration.grpcPort > 0 ? configuration.grpcPort : port + 10_000,
            dataCenter: configuration.dataCenter, rack: configuration.rack,
            directorySlots: slots, volumes: volumes.map(withMasterKey),
            directoryProblems: problems)
        report.directoryIDs = store.directoryIDs
        report.directoryPaths = configuration.store.directories.map(\.path)
        report.closedDirectories = closed
        report.openingVolumes = opening
        report.heldVolumes = census.open.filter { $0.hold != .none }.map(\.id)
        report.diskSpace = diskSpace(statuses, closed: closed)
        report.isInMaintenance = serverState.value.maintenance
        report.stateVersion = serverState.value.version
        addReplicas(
            to: &report, census,
            expired: expired.map(\.id) + expiredVolumes.recentlyDeleted(now: now))
        return report
    }

    /// Gives each volume that is or was here a status or an absence, never both.
    private func addReplicas(
        to report: inout ServerReport, _ census: VolumeCensus, expired: [VolumeID]
    ) {
        let statuses = replicas.statuses(of: census.open)
        var absences: [VolumeID: Absence] = [:]
        // One without a status has been closed since the census; the next report says why.
        let closing = report.volumes.map(\.id).filter { statuses[$0] == nil }
        for id in census.opening + closing { absences[id] = .opening }
        for id in census.unmounted { absences[id] = .unmounted }
        for id in census.failed { absences[id] = .failed }
        for id in expired { absences[id] = .expired }
        report.volumes.removeAll { statuses[$0.id] == nil }
        for volume in report.volumes {
            report.statuses[volume.id] = statuses[volume.id]
            absences[volume.id] = nil
        }
        report.absences = absences
        report.markedReadOnly = Set(census.open.lazy.filter(\.isMarkedReadOnly).map(\.id))
        report.takesDirectives = true
        report.peerFailures = replicas.peerFailures
        report.keyMarks = policy.writeTokens.marks
        report.hasFailedReload = configuration.access.hasFailedReload
    }

    /// The bytes of each disk type; a file system counts once, however many directories it has.
    private func diskSpace(_ statuses: [DirectoryStatus], closed: Set<String>) -> [String:
        DiskSpace]
    {
        let types = configuration.store.directories.map(\.diskType)
        var space: [String: DiskSpace] = [:]
        for members in store.fileSystems {
            var counted: Set<String> = []
            // no move is to count on room that it would not get
            for number in members
            where !closed.contains(store.directoryIDs[number])
                && counted.insert(types[number]).inserted
            {
                let (sum, status) = (space[types[number]] ?? DiskSpace(), statuses[number])
                space[types[number]] = DiskSpace(
                    total: sum.total &+ status.all, free: sum.free &+ status.free)
            }
        }
        return space
    }

    /// Missing volumes that are looked up in one period.
    private static let missingLookups = 256

    /// Stops reporting the missing volumes that have all their replicas on other servers again.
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

    /// Reports the volumes as missing that, as masters remember, earlier directories here held.
    package func recall(_ records: [DirectoryRecord]) async {
        guard !records.isEmpty, !isStopping else { return }
        try? await directories.shared.run { [store] in store.recall(records) }
    }

    /// With the largest key that a master can have given out, where a client chose a larger one.
    private func withMasterKey(_ info: VolumeInfo) -> VolumeInfo {
        guard info.maxKey >= ServerReport.masterKeyLimit, let volume = store.volume(info.id) else {
            return info
        }
        var info = info
        // an index that cannot be read says nothing; the volume is reported all the same
        info.maxKey = 0
        guard volume.monitor?.isSlow != true else { return info }
        info.maxKey = (try? volume.largestKey(below: ServerReport.masterKeyLimit)) ?? 0
        return info
    }

    private func sendReport() async {
        guard let master, !isStopping else { return }
        do {
            take(try await master.report(makeReport()))
        } catch {
            state.withLock { $0.unheard = ($0.unheard?.since ?? .now, "\(error)") }
            logger.warning("heartbeat failed, retrying: \(error)")
        }
    }

    private func take(_ reply: ReportReply) {
        state.withLock { state in
            state.volumeSizeLimit = reply.volumeSizeLimit
            state.masters = reply.masters
            state.unheard = nil
        }
        if reply.closedDirectories != store.closedDirectories {
            store.closedDirectories = reply.closedDirectories
            reportSoon()
        }
        if reply.volumeSizeLimit > 0, reply.volumeSizeLimit != store.volumeSizeLimit {
            store.volumeSizeLimit = reply.volumeSizeLimit
            // how many volumes there is room for follows from it
            reportSoon()
        }
    }
}

extension ReplicaHost.Masters {
    /// What the catalog authority of a heartbeat response means.
    fileprivate init(authority: UInt64) {
        self = authority == 0 ? .withoutCatalog : .catalog(authority: authority)
    }
}
