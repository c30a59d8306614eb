import Allocation
import Model
import ReplicaControl

/// Passes each erasure step to the type that executes it, and keeps what later steps need.
extension JobRun {
    mutating func perform(erasure step: ErasureStep) async throws(StepError) {
        // A forced decode must work without the members that a new epoch needs.
        if case .rebase(_, let base) = step, base != .full(acceptsLoss: true) {
            try await renewEpochBeforeCompaction()
        }
        let base = BaseRun(self)
        let shards = ShardRun(self)
        switch step {
        case .write(let source, let ratio, let domain, let targets):
            written = try await base.write(
                environment.newEncoding(ratio), from: source, domain, to: targets)
        case .findUpload(let members): resumed = try await UploadRun(job: self).find(among: members)
        case .upload(let source):
            written = try await UploadRun(job: self).run(from: source, resuming: resumed)
        case .confirm: try await base.confirm(writtenEncoding)
        case .verify(let id):
            try await base.requireIntact(base.ready(id, in: currentReplicas()).encoding)
            verifiedEncodings.append(id)
        case .findObjects(let server):
            let replica = try currentReplicas().require(on: server)
            if let objects = replica.base, objects.kind == .objects {
                try await base.find(objects, on: [replica])
            }
        case .scrub: try await base.scrub()
        case .rebase(_, .full) where resumed != nil: break
        case .rebase(let member, .full(let acceptsLoss)):
            try await Rebasing(job: self, directory: member, target: nil, acceptsLoss: acceptsLoss)
                .run()
        case .rebase(let member, .written):
            try await Rebasing(job: self, directory: member, target: writtenEncoding.id).run()
        case .rebase(let member, .existing(let id)):
            try await Rebasing(job: self, directory: member, target: id).run()
        case .rebuild(let id, let targets): try await shards.rebuild(id, on: targets)
        case .removeCopy(let shard, let server, let other):
            try await shards.removeCopy(shard, from: server, keeping: other)
        case .removeRetired:
            let state = try environment.withState { [id] scheduler, _, _ in scheduler.states[id] }
            try await shards.remove(currentShards().obsoleteShards(state))
        case .removeUnlisted: try await shards.remove(currentShards().unlistedShards)
        case .freeze(let servers, let converts):
            frozen = try await Extraction(self).freeze(on: servers, converts: converts)
        case .extract(let server, let acceptsLoss):
            try await Extraction(self).run(on: server, acceptsLoss: acceptsLoss)
        }
    }

    /// The encoding that an earlier step of this job has written.
    private var writtenEncoding: Encoding {
        guard let written else { preconditionFailure("the job uses shards before it writes them") }
        return written
    }

    /// Plans the steps that follow a ``Step/plan(_:)``, and shows their details in the job.
    func plan(toward goal: Goal) async throws(StepError) -> [Step] {
        if case .vacuum(let threshold) = goal {
            let garbage = try await measureGarbage(of: try currentReplicas().members)
            guard garbage.contains(where: { $0 > threshold }) else { return [] }
            updateJob { $0.isCompacting = true }
        }
        switch try await awaitPart(toward: goal) {
        case .failure(let obstacle):
            throw StepError(obstacle.kind == .busy ? .failed : .refused, obstacle.description)
        case .success(nil): return []
        case .success(let part?):
            updateJob { job in
                job.source = part.source
                job.target = part.target
                job.directories = part.directories
                job.replication = part.replication ?? job.replication
                guard !part.shards.isEmpty else { return }
                job.ratio = part.ratio
                job.shards = part.shards
                job.bytes = part.bytes
            }
            return part.steps
        }
    }

    /// Plans the next part of the job, and waits until the concurrency limits let it run.
    private func awaitPart(toward goal: Goal) async throws(StepError) -> Result<Job?, Obstacle> {
        var result = Result<Job?, Obstacle>.success(nil)
        var deadline: Duration?
        _ = try await environment.wait(within: JobRun.longTimeout) {
            scheduler, map, conditions -> Bool? in
            result = scheduler.startPart(toward: goal, of: id, map, conditions)
            guard case .failure(let obstacle) = result, obstacle.kind == .busy else { return true }
            // A wait behind other jobs has no deadline, because those are certain to end. Any other
            // obstacle may last, so its wait is limited.
            deadline = obstacle.isQueue ? nil : deadline ?? conditions.now + JobRun.reportTimeout
            if let deadline, conditions.now >= deadline { return true }
            return nil
        }
        return result
    }

    /// Returns the volume's replicas and shards, even if only shards are left.
    func currentShards() throws(StepError) -> ReplicaSet {
        let set = try environment.withState { _, map, _ in ReplicaSet(includingShards: id, in: map)
        }
        guard let set else { throw StepError(.notFound, "volume \(id) is gone") }
        return set
    }

    /// Waits for a reconfiguration to end, and throws unless the members are then in sync.
    func awaitActiveMembers() async throws(StepError) -> ReplicaSet {
        try await awaitReport { $0.isActive || !$0.missing.isEmpty }
        let set = try currentReplicas()
        guard set.isActive, set.row.mode != .compatibility else {
            throw StepError(.unreachable, "not all replicas of volume \(id) are in service")
        }
        return set
    }

    /// Records in the job and the log that a server could not restore some files.
    func reportLoss(of files: UInt64, on server: ConnectedServer) {
        guard files > 0 else { return }
        updateJob { $0.lostFiles = max($0.lostFiles, files) }
        environment.log(
            .error,
            "volume \(id): \(server.url) could not restore \(Quantity.count(files, "file")) from its base"
        )
    }
}

extension Scheduler {
    /// Plans the next part of a running job from the current state, and claims its room and load.
    mutating func startPart(
        toward goal: Goal, of id: VolumeID, _ map: some ClusterMap, _ conditions: Conditions
    ) -> Result<Job?, Obstacle> {
        Result { () throws(Obstacle) in
            guard let set = ReplicaSet(id, in: map), set.isLive else {
                throw Obstacle(.notFound, "volume \(id) was deleted")
            }
            guard controlling[id] == nil, !set.isProvisional else {
                throw Obstacle(.busy, "its replicas are being reconciled")
            }
            return try startPart(of: id, map, now: conditions.now) { scheduler throws(Obstacle) in
                try scheduler.planner(map, conditions).waitingForRoom { planner throws(Obstacle) in
                    try EncodingPlanner(planner: planner, set: set).continuation(goal)
                }
            }
        }
    }
}
