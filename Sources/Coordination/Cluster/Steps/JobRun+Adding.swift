import Allocation
import Model
import ReplicaControl

/// The steps that make replicas and bring them up to date.
extension JobRun {
    /// The maximum number of reconciliation rounds in ``catchUp(_:)``.
    ///
    /// The catch-up ends sooner if a round finds fewer than `fewDifferences` differing files.
    private static let catchUpRounds = 8
    private static let fewDifferences: UInt64 = 64

    /// Creates the empty volume on each of the servers, and records their replicas as its members.
    func create(on keys: [ServerKey], preallocate: UInt64, timeout: Duration)
        async throws(StepError)
    {
        let row = try currentReplicas().row
        // A lone replica gets the volume's setting when a second one joins.
        let info = VolumeInfo(
            id: id, collection: row.collection,
            replication: row.mode == .single ? .single : row.replication, ttl: row.ttl,
            diskType: row.diskType)
        let results = await keys.inParallel { key throws(StepError) in
            let server = try server(key)
            return try await environment.unlessSilent(server) { () throws(StepError) in
                try await call(
                    .create(info, preallocate: preallocate, timeout: timeout), on: server)
            }
        }
        for (key, result) in zip(keys, results) {
            guard case .failure(let error) = result else { continue }
            updateJob { $0.failedServer = key }
            throw error
        }
        try await awaitReport { set in
            keys.allSatisfy { key in
                set.replica(on: key).map { !set.awaitsStatus(of: $0) } ?? false
            }
        }
        let set = try currentReplicas()
        var members: [ObservedReplica] = []
        for key in keys { members.append(try set.require(on: key)) }
        let directories = members.flatMap(\.server.directories).map(\.id)
        let canFence = members.allSatisfy(\.isWeed)
        try await update { row throws(StepError) in
            guard row.stage == .creating else {
                throw StepError(.stale, "volume \(id) was deleted")
            }
            row.completeCreation(
                members: members.map(\.directory), among: directories, canFence: canFence)
        }
    }

    /// Has a server copy the volume from the best member.
    ///
    /// The copy is not a member yet.
    func copy(to key: ServerKey, diskType: String) async throws(StepError) {
        let set = try currentReplicas()
        let target = try server(key)
        let failing = try environment.withState { scheduler, _, _ in
            scheduler.states[id]?.failing ?? []
        }
        let sources = set.responsive.filter {
            !failing.contains($0.directory) && !set.row.isStranded($0)
        }
        // On a tie, prefer the planned source, whose load the scheduler has accounted for.
        let ordered = sources.filter { $0.server.key == job.source?.key } + sources
        guard let source = ordered.min(by: { $0.sourceRank < $1.sourceRank }) else {
            throw StepError(.unreachable, "no member of volume \(id) is connected")
        }
        try await update { row throws(StepError) in
            guard row.stage == .established else {
                throw StepError(.stale, "volume \(id) has changed")
            }
            let lost = row.members.filter { member in
                target.directories.contains { $0.id == member }
            }
            guard lost.allSatisfy({ set.replica(in: $0) == nil }), lost.count < row.members.count
            else {
                throw StepError(.stale, "\(target.url) has a member of volume \(id)")
            }
            row.expectCopy(in: target.directories.map(\.id))
        }
        let order = ServerOperation.copy(
            id, from: source.server.address, diskType: diskType,
            isJoining: target.isWeed)
        do throws(StepError) {
            try await call(order, on: target) { [self] bytes in
                let size = source.localSize
                let isChecking = bytes > source.localSize
                updateJob {
                    $0.copied = min(bytes, size)
                    $0.stepProgress.isChecking = isChecking
                }
                report(isChecking ? bytes - size : bytes, of: size, on: key)
            }
        } catch {
            updateState { $0.addFailedTarget(key) }
            throw error
        }
        try await awaitReport { set in
            set.replica(on: key).map { !set.awaitsStatus(of: $0) } ?? false
        }
        let made = try currentReplicas().require(on: key).directory
        try await update { row in
            for directory in target.directories
            where directory.id != made && row[directory.id] == .joining {
                row.unlist(directory.id)
            }
        }
    }

    /// Moves a member within its server; the checker then admits it under its new directory.
    func moveMember(from old: DirectoryID, to new: DirectoryID) async throws(StepError) {
        let set = try await awaitActiveMembers()
        guard let member = set.members.first(where: { $0.directory == old }),
            let status = member.status
        else { throw StepError(.stale, "the members of volume \(id) have changed") }
        do throws(StepError) {
            try await direct(
                member, .moveToDirectory(new), epoch: max(set.row.memberEpoch, status.epoch))
        } catch {
            if error.kind != .stale { updateState { $0.addFailedTarget(member.server.key) } }
            throw error
        }
        // If the server fails now, the job ends at once, so that the replica can rejoin.
        try await awaitReport { $0.row[old] != .member && ($0.isActive || !$0.isWhole) }
        guard case let now = try currentReplicas(), now.row[new] == .member, now.isActive else {
            throw StepError(.unreachable, "\(member.server.url) did not resume its moved replica")
        }
    }

    /// Brings a non-member up to date; only that replica is fenced, so the members keep serving.
    func catchUp(_ key: ServerKey) async throws(StepError) {
        var set = try currentReplicas()
        let target = try set.require(on: key)
        try await prepare(set.responsive + [target])
        set = try currentReplicas()
        guard set.hasSource, !set.members.contains(where: set.row.isStranded) else {
            throw StepError(.unreachable, "no member of volume \(id) is known to be current")
        }
        let sources = set.responsive.sorted { $0.sourceRank < $1.sourceRank }.compactMap {
            $0.peer()
        }
        guard let epoch = try await ReplicaGate(self).pass(target.directory, toDelete: false) else {
            throw StepError(.unreachable, "a replica of volume \(id) has disconnected")
        }
        for _ in 0..<JobRun.catchUpRounds {
            let mirror = Reconciliation(
                .mirror, sources: sources, savesDisplaced: target.status?.isIncomplete == true)
            let reply = try await direct(target, .reconcile(mirror), epoch: epoch)
            if reply.files < JobRun.fewDifferences { break }
        }
    }

    /// Prepares replicas for comparison by having them compute any missing per-file hashes
    /// (fingerprints).
    func prepare(_ replicas: [ObservedReplica]) async throws(StepError) {
        let lacking = replicas.filter { $0.status?.hasFingerprints == false }
        guard !lacking.isEmpty else { return }
        for result in await lacking.inParallel({ replica throws(StepError) in
            try await direct(replica, .prepare)
        }) {
            _ = try result.get()
        }
        try await awaitReport { set in
            lacking.allSatisfy { set.replica(in: $0.directory)?.status?.hasFingerprints ?? true }
        }
    }

    /// Sends each of the replicas its standby notice, if its server is connected.
    func notify(_ notices: [DirectoryID: Standby]) async throws(StepError) {
        let set = try currentReplicas()
        let sent = set.replicas.compactMap { replica in
            notices[replica.directory].flatMap { notice in replica.observed.map { ($0, notice) } }
        }
        // The timeout is short because a reconfiguration may be waiting for this job.
        let results = await sent.inParallel { entry throws(StepError) in
            let (replica, notice) = entry
            return try await direct(
                replica, .standBy(notice), epoch: set.row.epoch, timeout: .seconds(1))
        }
        for result in results { _ = try result.get() }
    }

    /// Waits until every member has the given replication.
    ///
    /// Members whose servers take no directives are told with a call of their own.
    func configure(_ replication: ReplicaPlacement) async throws(StepError) {
        let members = try currentReplicas().members
        for member in members where member.info.replication != replication && !member.isWeed {
            try await call(.configure(id, replication), on: member.server)
        }
        // SeaweedFS unmounts the volume for this. If the job ended before the next mount is reported,
        // the member would count as deleted.
        try await awaitReport { now in
            now.replicas.allSatisfy { replica in
                replica.server == nil || replica.observed?.info.replication == replication
                    || !members.contains { $0.directory == replica.directory }
            }
        }
    }
}
