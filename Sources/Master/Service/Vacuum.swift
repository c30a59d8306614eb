import Log
import Model
import Synchronization
import Wire

/// A volume with which something failed is left alone for a while, twice as long after each failure.
struct VolumeFailure {
    private static let doublings = 6

    let count: Int
    let pause: Duration
    let retryAt: ContinuousClock.Instant

    /// The failure that follows `last`; the first one has a pause of `first`.
    init(after last: VolumeFailure?, first: Duration, now: ContinuousClock.Instant = .now) {
        count = (last?.count ?? 0) + 1
        pause = first * (1 << min(count - 1, VolumeFailure.doublings))
        retryAt = now + pause
    }
}

/// Which volumes to vacuum.
struct VacuumWish: Sendable {
    /// Share of garbage from which on a volume is compacted.
    var threshold: Double
    /// Only this volume.
    var volume: VolumeID?
    /// Only volumes of this collection.
    var collection: String?
    /// Nobody asked for it: failures are not tried again for a while, and volumes whose servers are busy
    /// are left to the next time.
    var isAutomatic = false
    /// How long servers may be busy with other volumes in which none of these can be begun.
    var patience = Duration.seconds(10 * 60)
}

/// What vacuuming gave.
struct VacuumReport: Sendable, Hashable {
    /// Volumes that were compacted.
    var compacted = 0
    /// Volumes that were not looked at: their servers were busy with others all the time.
    var busy: [VolumeID] = []

    /// What whoever asked for it is told; `nil` when all were looked at.
    var refusal: String? {
        if busy.isEmpty { return nil }
        let shown = busy.prefix(20).map { "\($0)" }.joined(separator: ", ")
        return "not vacuumed: \(busy.count) of the volumes (\(shown)), because their servers are "
            + "running another vacuum; try again when it ends"
    }
}

/// A copy of a volume.
private struct VacuumCopy: Sendable {
    let key: ServerKey
    let url: String
    let peer: any VolumeServerPeer
    var garbage = 0.0
}

/// A volume to look at, with its copies.
private struct VacuumJob: Sendable {
    let volume: VolumeID
    var copies: [VacuumCopy]
}

extension MasterShared {
    /// The next volume whose servers are all idle; its servers are busy from then on.
    fileprivate mutating func nextVacuum(_ pending: inout [VolumeID]) -> VacuumJob? {
        pending.removeAll { topology.volumes[$0] == nil }
        for (position, id) in pending.enumerated() {
            guard let servers = idleServers(id) else { continue }
            pending.remove(at: position)
            for server in servers { topology.withServer(server.key) { $0.isVacuuming = true } }
            vacuums.insert(id)
            return VacuumJob(
                volume: id,
                copies: servers.map { VacuumCopy(key: $0.key, url: $0.url, peer: $0.peer) })
        }
        return nil
    }

    /// The servers of a volume; `nil` while one of them is busy with a vacuum.
    private func idleServers(_ id: VolumeID) -> [ServerNode]? {
        guard let entry = topology.volumes[id], !entry.isVacuuming, !entry.isMoving else {
            return nil
        }
        let servers = topology.current(entry).holders.compactMap { topology.servers[$0] }
        return servers.allSatisfy { !$0.isVacuuming } ? servers : nil
    }

    /// Whether one of some volumes can be vacuumed now, or is gone.
    fileprivate func canVacuum(_ pending: [VolumeID]) -> Bool {
        pending.contains { topology.volumes[$0] == nil || idleServers($0) != nil }
    }

    fileprivate mutating func finish(_ job: VacuumJob) {
        topology.setVacuuming(job.volume, false)
        vacuums.remove(job.volume)
        for copy in job.copies { topology.withServer(copy.key) { $0.isVacuuming = false } }
    }

    /// Drops what is remembered of volumes that are gone.
    fileprivate mutating func forgetVacuumFailures() {
        let known = topology.volumes
        vacuumFailures = vacuumFailures.filter { known[$0.key] != nil }
    }

    /// Volumes with all copies connected, each of them taking deletes at least: those of a disk that is
    /// nearly full are read-only until this makes room.
    ///
    /// Those with the least live data come first: on a full disk they make the room that the others need.
    fileprivate func vacuumCandidates(
        _ wish: VacuumWish, now: ContinuousClock.Instant
    ) -> [VolumeID] {
        topology.volumes.values.filter { entry in
            let copies = topology.copies(topology.current(entry))
            guard let first = copies.first, copies.count >= first.replication.copies,
                copies.allSatisfy({ !$0.isReadOnly || $0.readOnlyCanDelete }),
                // a report may be older than what somebody who asks has just written
                !wish.isAutomatic || copies.allSatisfy({ $0.fileCount > 0 }),
                wish.volume == nil || wish.volume == entry.id,
                wish.collection?.isExactly(first.collection) ?? true
            else { return false }
            guard wish.isAutomatic, let failure = vacuumFailures[entry.id] else { return true }
            return failure.retryAt <= now
        }.map { entry in
            let live = topology.copies(entry).map { $0.size - min($0.deletedByteCount, $0.size) }
            return (live.max() ?? 0, entry.id)
        }.sorted { $0 < $1 }.map(\.1)
    }
}

extension MasterCore {
    /// Volumes vacuumed at the same time in the cluster; at most one on each server.
    static let vacuumParallelism = 8
    /// How long a volume is left alone after a failure; doubles with every further one.
    static let vacuumBackOff = Duration.seconds(15 * 60)

    /// Compacts every volume with more garbage than wished.
    @discardableResult
    func vacuum(_ wish: VacuumWish) async -> VacuumReport {
        let found = shared.withLock { shared -> [VolumeID]? in
            guard shared.reign != nil else { return nil }
            shared.forgetVacuumFailures()
            if wish.isAutomatic, shared.isVacuumDisabled { return nil }
            return shared.vacuumCandidates(wish, now: .now)
        }
        var report = VacuumReport()
        guard var pending = found else { return report }
        await withTaskGroup(of: Bool.self) { group in
            var running = 0
            while true {
                while running < MasterCore.vacuumParallelism,
                    let job = shared.withLock({ $0.nextVacuum(&pending) })
                {
                    group.addTask { await self.run(job, threshold: wish.threshold) }
                    running += 1
                }
                if let done = await group.next() {
                    running -= 1
                    if done { report.compacted += 1 }
                } else if pending.isEmpty || wish.isAutomatic {
                    break
                } else if await !waitForIdleServers(pending, within: wish.patience) {
                    report.busy = pending
                    break
                }
            }
        }
        return report
    }

    /// Waits until another vacuum has left the servers of one of these volumes.
    ///
    /// Returns whether it has.
    private func waitForIdleServers(_ pending: [VolumeID], within limit: Duration) async -> Bool {
        func isOver() -> Bool { shared.withLock { $0.canVacuum(pending) } }
        let deadline = ContinuousClock.now + limit
        while !isOver() {
            let left = deadline - .now
            guard left > .zero, !Task.isCancelled else { return false }
            await vacuumNews.wait(within: left, unless: isOver)
        }
        return true
    }

    /// Vacuums one volume: every copy that has garbage is compacted, one after the other, and only
    /// when all of them are ready do all of them switch.
    ///
    /// Until then the volume is served from what it was, and a failure anywhere leaves it so
    /// everywhere. Returns whether it was compacted.
    private func run(_ job: VacuumJob, threshold: Double) async -> Bool {
        defer {
            shared.withLock { $0.finish(job) }
            vacuumNews.tell()
        }
        var begun: [VacuumCopy] = []
        do throws(PeerError) {
            var copies: [VacuumCopy] = []
            for var copy in job.copies {
                copy.garbage = try await named(copy) { peer throws(PeerError) in
                    try await peer.vacuumCheck(job.volume)
                }
                copies.append(copy)
            }
            guard copies.contains(where: { $0.garbage > threshold }) else { return false }
            let wanting = copies.filter { $0.garbage > 0 }
            guard isReady(job) else {
                throw PeerError(.failed, "the replica set changed")
            }
            for copy in wanting {
                begun.append(copy)
                try await named(copy) { peer throws(PeerError) in
                    try await peer.vacuumCompact(job.volume)
                }
            }
            // Whoever lost its server meanwhile keeps the copies that are left as they are.
            guard isReady(job) else {
                throw PeerError(.failed, "a replica was lost during compaction")
            }
            for copy in wanting {
                try await commit(job.volume, copy)
                begun.removeFirst()
            }
            shared.withLock { $0.vacuumFailures[job.volume] = nil }
            logger.info(
                "volume vacuumed",
                metadata: ["volume": "\(job.volume)", "replicas": "\(wanting.count)"])
            return true
        } catch {
            for copy in begun { try? await copy.peer.vacuumCleanup(job.volume) }
            backOff(job.volume)
            logger.warning(
                "vacuum failed",
                metadata: ["volume": "\(job.volume)", "error": "\(error)"])
            return false
        }
    }

    /// Asks the server of a copy; its failures name it.
    private func named<T: Sendable>(
        _ copy: VacuumCopy,
        _ ask: (any VolumeServerPeer) async throws(PeerError) -> T
    ) async throws(PeerError) -> T {
        do throws(PeerError) {
            return try await ask(copy.peer)
        } catch {
            throw PeerError(error.kind, "\(copy.url): \(error)")
        }
    }

    /// Takes the volume out of writing; false when its copies are not the ones of the job any more.
    private func isReady(_ job: VacuumJob) -> Bool {
        shared.withLock { shared in
            guard let entry = shared.topology.volumes[job.volume],
                shared.topology.current(entry).holders.sorted() == job.copies.map(\.key).sorted()
            else { return false }
            shared.topology.setVacuuming(job.volume, true)
            return true
        }
    }

    private func commit(_ volume: VolumeID, _ copy: VacuumCopy) async throws(PeerError) {
        let after = try await named(copy) { peer throws(PeerError) in
            try await peer.vacuumCommit(volume)
        }
        shared.withLock { shared in
            shared.topology.withCopy(of: volume, on: copy.key) {
                $0.size = after.size
                $0.deletedByteCount = 0
                $0.readOnlyReason = after.isReadOnly ? "read-only after vacuum" : nil
            }
        }
    }

    private func backOff(_ volume: VolumeID) {
        shared.withLock { shared in
            shared.vacuumFailures[volume] = VolumeFailure(
                after: shared.vacuumFailures[volume], first: MasterCore.vacuumBackOff)
        }
    }
}
