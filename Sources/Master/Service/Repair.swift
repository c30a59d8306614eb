import Allocation
import Log
import Model
import Synchronization
import Wire

/// What is done about volumes that lack copies.
struct Repairs {
    /// The servers that a copy is being made from and on.
    var running: [VolumeID: Set<ServerKey>] = [:]
    /// Volumes that could not get a copy are left alone for a while.
    var failures: [VolumeID: VolumeFailure] = [:]
    /// Volumes that no server fits; each is named in the log once.
    var unplaced: Set<VolumeID> = []
    /// The masters are just agreeing on copies that others made.
    var isAdmitting = false
}

/// A copy to make.
struct RepairJob: Sendable {
    let reign: LeaderTerm?
    let volume: VolumeID
    let diskType: String
    let source, target: ServerKey
    /// The newest holder when it was begun; see ``VolumeEntry/arrival``.
    let arrival: UInt64
    /// What the new copy may be known by.
    let marks: [PlaceID]
    let places: (source: ServerLocation, target: ServerLocation)
    /// The other replicas that it could be made from.
    let others: [PeerAddress]

    /// The text of a log line.
    var text: String { "volume \(volume) from \(places.source.url) to \(places.target.url)" }
}

extension MasterShared {
    /// The next copy to make, of volumes that have lacked one for so long.
    ///
    /// `refused` is told what no server fits, once.
    fileprivate mutating func nextRepair(
        after grace: Duration, now: ContinuousClock.Instant, refused: (String) -> Void
    ) -> RepairJob? {
        // whoever has locked the cluster may be moving volumes, or making these copies
        guard reign != nil, !adminLocks.isAnyHeld(now: AdminLocks.now) else { return nil }
        let short = topology.lacking(after: grace, now: now)
        repairs.failures = repairs.failures.filter { short[$0.key] != nil }
        repairs.unplaced = repairs.unplaced.filter { short[$0] != nil }
        var busy = repairs.running.values.reduce(into: Set()) { $0.formUnion($1) }
        for move in moves.running.values { busy.formUnion(move.servers) }
        for (id, since) in short where now - since >= grace {
            guard repairs.running[id] == nil, moves.running[id] == nil,
                repairs.failures[id].map({ $0.retryAt <= now }) ?? true,
                let entry = topology.volumes[id], !entry.isVacuuming,
                !entry.isRetiring, id <= topology.acceptedVolumeID,
                let source = topology.bestSource(entry), !busy.contains(source.key)
            else { continue }
            let targets = topology.copyTargets(entry, now: now)
            let type = LayoutKey.canonical(source.volumes[id]?.info.diskType ?? "")
            guard !targets.isEmpty else {
                if repairs.unplaced.insert(id).inserted {
                    refused(
                        "volume \(id) is under-replicated and no server is eligible for a new "
                            + "replica: replication "
                            + "\(topology.layouts[entry.layout].key.replication), one replica is "
                            + "on \(source.url); add servers"
                            + topology.oldPlaces(entry) + ": \(whyFull(type))")
                }
                continue
            }
            let idle = targets.filter { !busy.contains($0.key) }
            guard let target = Placement.pick(idle, random: &picks, weight: { $0.free(type) })
            else { continue }
            repairs.unplaced.remove(id)
            repairs.running[id] = [source.key, target.key]
            topology.withServer(target.key) { $0.reserve(type) }
            return RepairJob(
                reign: reign, volume: id, diskType: type, source: source.key, target: target.key,
                arrival: entry.arrival, marks: topology.expectCopy(of: id, on: target.key),
                places: (source.location, target.location),
                others: topology.current(entry).holders.filter { $0 != source.key }
                    .compactMap { topology.servers[$0]?.location.address })
        }
        return nil
    }

    fileprivate mutating func finish(
        _ job: RepairJob, isDone: Bool, now: ContinuousClock.Instant
    ) -> Duration {
        topology.withServer(job.target) { $0.release(job.diskType) }
        guard reign == job.reign else { return .zero }
        repairs.running[job.volume] = nil
        if isDone { return .zero }
        topology.giveUpCopy(of: job.volume, on: job.target)
        let failure = VolumeFailure(
            after: repairs.failures[job.volume], first: MasterCore.repairBackOff, now: now)
        repairs.failures[job.volume] = failure
        return failure.pause
    }
}

extension MasterCore {
    /// Copies made at the same time; a server has part in one only.
    static let repairParallelism = 4
    /// How long a volume is left alone after a failure; doubles with every further one.
    static let repairBackOff = Duration.seconds(60)
    /// How long a server may take to report a copy that it has.
    static let copyReportPatience = Duration.seconds(60)

    /// Makes new copies of volumes that have lacked one for longer than the configuration says.
    ///
    /// Returns when there is no more to do now.
    func repairVolumes(_ peers: PeerSource, now: @escaping @Sendable () -> ContinuousClock.Instant)
        async
    {
        let grace = Duration.seconds(configuration.repairAfterSeconds)
        await withTaskGroup(of: Void.self) { group in
            var running = 0
            while !Task.isCancelled {
                while running < MasterCore.repairParallelism {
                    var refusals: [String] = []
                    let job = change { shared in
                        shared.nextRepair(after: grace, now: now()) { refusals.append($0) }
                    }
                    for refusal in refusals { logger.error("\(refusal)") }
                    guard let job else { break }
                    group.addTask { await self.run(job, peers, now) }
                    running += 1
                }
                guard await group.next() != nil else { break }
                running -= 1
            }
        }
    }

    private func run(
        _ job: RepairJob, _ peers: PeerSource, _ now: () -> ContinuousClock.Instant
    ) async {
        logger.info("copying \(job.text): under-replicated")
        do throws(PeerError) {
            try await agree(on: .expectCopy(job.volume, job.marks), job.reign)
            let origin = await peers.origin(
                of: job.volume, preferred: job.places.source.address, others: job.others)
            try await peers.copyVolume(job.volume, origin, job.places.target.address)
            try await admit(job)
            _ = change { $0.finish(job, isDone: true, now: now()) }
            logger.info("copied \(job.text)")
        } catch {
            let pause = change { $0.finish(job, isDone: false, now: now()) }
            guard isLeading, !Task.isCancelled else { return }
            logger.warning(
                """
                copy failed: \(job.text); retrying in \(pause.components.seconds) s if still \
                under-replicated: \(error)
                """)
        }
    }

    /// Waits until a server reports a copy that it has, or this master leads no more.
    func waitForReport(
        of volume: VolumeID, on server: ServerKey, _ reign: LeaderTerm?
    ) async throws(PeerError) {
        let deadline = ContinuousClock.now + MasterCore.copyReportPatience
        func isReported() -> Bool {
            shared.withLock {
                $0.reign != reign || $0.topology.volumes[volume]?.holders.contains(server) == true
            }
        }
        while !isReported() {
            let left = deadline - .now
            guard left > .zero, !Task.isCancelled else {
                let url = shared.withLock { $0.topology.servers[server]?.url }
                throw PeerError(
                    .failed, "\(url ?? "the disconnected server") has not reported the new replica")
            }
            await reportNews.wait(within: left, unless: isReported)
        }
    }

    /// Has a new copy count once its server reports it, unless the volume may have changed meanwhile.
    private func admit(_ job: RepairJob) async throws(PeerError) {
        try await waitForReport(of: job.volume, on: job.target, job.reign)
        let (admission, peer, counts) = shared.withLock { shared in
            let isCurrent = shared.reign == job.reign
            let counts = isCurrent && shared.topology.counts(job.volume, on: job.target)
            let admission =
                isCurrent
                ? shared.topology.admission(of: job.volume, on: job.target, since: job.arrival)
                : nil
            let isExtra = isCurrent && shared.topology.isExtra(job.volume, on: job.target)
            return (admission, isExtra ? shared.topology.servers[job.target]?.peer : nil, counts)
        }
        if counts { return }
        if let admission { return try await count(admission, job.reign) }
        guard let peer else {
            throw PeerError(
                .failed,
                "the replica was copied, but other replicas were lost or the leader changed")
        }
        // Others have all that it has, and it counted for nothing yet.
        try await peer.deleteVolume(job.volume)
        throw PeerError(.failed, "another replica reconnected, so the new one was deleted")
    }

    /// Has an old copy count because no newer one is left, as somebody says who knows.
    func acceptOldCopy(of id: VolumeID, on url: String) async throws(PeerError) {
        let (admission, reign) = shared.withLock { ($0.topology.acceptOld(id, on: url), $0.reign) }
        guard let admission else {
            throw PeerError(
                .refused,
                "only a stale replica can be accepted, and only if no current replica is "
                    + "connected: see /dir/status for the state and locations of volume \(id)")
        }
        try await count(admission, reign)
        logger.warning(
            "accepted: the replica of volume \(id) on \(url) is now the only current one")
    }

    /// Has a copy count that the masters agree on.
    private func count(_ admission: CopyAdmission, _ reign: LeaderTerm?) async throws(PeerError) {
        try await agree(on: .setHolders(admission.copy.volume, admission.holders), reign)
        change { if $0.reign == reign { $0.topology.finish(admission) } }
    }

    /// Has every master know whose copies of a volume count, whoever leads then.
    func agree(on command: MasterCommand, _ reign: LeaderTerm?) async throws(PeerError) {
        guard let reign, isCurrent(reign) else {
            throw PeerError(.failed, "this master lost leadership")
        }
        do throws(ProposalError) {
            _ = try await consensus.propose(command)
        } catch {
            throw PeerError(.failed, "cannot commit the replica set: \(error)")
        }
    }

    /// Begins to agree on whose copies count, if there is something to agree on.
    func admitSoon() {
        if shared.withLock({ $0.topology.hasAdmissions }) { Task { await admitNewcomers() } }
    }

    /// Has copies count that somebody else made for lost ones, or that are needed again.
    func admitNewcomers() async {
        func next() -> (CopyAdmission, LeaderTerm?)? {
            shared.withLock { shared in
                let next = shared.topology.nextAdmission()
                if next == nil { shared.repairs.isAdmitting = false }
                return next.map { ($0, shared.reign) }
            }
        }
        let isFirst = shared.withLock { shared in
            defer { shared.repairs.isAdmitting = true }
            return !shared.repairs.isAdmitting
        }
        guard isFirst else { return }
        while let (admission, reign) = next() {
            do throws(PeerError) {
                try await count(admission, reign)
            } catch {
                guard isLeading else { return }
                // it is left out, and looked at again after a while
                logger.warning(
                    "cannot add the new replica of volume \(admission.copy.volume) to the replica "
                        + "set yet: \(error)")
            }
        }
    }
}

extension ServerLocation {
    /// Where its gRPC service is.
    var address: PeerAddress {
        let address = PeerAddress(url)
        return PeerAddress(host: address?.host ?? url, port: address?.port ?? 0, grpcPort: grpcPort)
    }
}
