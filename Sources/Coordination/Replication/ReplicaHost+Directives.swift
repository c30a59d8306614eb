import Model
import Needles
package import ReplicaControl
import Locks

/// Handles the leader's directives and the queries of other replicas.
extension ReplicaHost {
    /// The maximum number of fences that wait for one replica's in-flight changes to finish.
    private static let fenceLimit = 16

    /// Executes a directive from the leader.
    package func perform(_ directive: Directive) async throws(StepError) -> DirectiveReply {
        let replica = try addressed(directive.volume, directive.openID)
        var reply = DirectiveReply(status: ReplicaStatus(openID: directive.openID))
        defer { environment.statusChanged() }
        switch directive.action {
        case .fence(let resetsChanges):
            reply.digest = try await fence(replica, directive, resetsChanges: resetsChanges)
            reply.currentFor = replica.currentTime(at: environment.now)
        case .storeEpoch:
            let recorder = recorder(replica)
            let epoch = storedEpoch(of: directive, replica)
            try await whileFenced(replica, directive) { try recorder.storeEpoch(epoch) }
        case .activate(let activation): try await activate(replica, directive, activation)
        case .standBy(let standby): try await standBy(replica, directive, standby)
        case .reconcile(let reconciliation):
            try replica.state.withLock { state throws(StepError) in
                guard state.isFenced(directive.openID, in: directive.epoch) else {
                    throw state.refusal(directive)
                }
                if reconciliation.rule == .merge { state.partialKeys = nil }
            }
            (reply.files, reply.displaced) = try await reconciler(replica, fencedBy: directive)
                .run(reconciliation, follower: replica.follower)
        case .prepare:
            try await environment.run(for: replica.volume.id, isLong: true) {
                try replica.volume.prepareFingerprints()
            }
        case .heal(let peers, let readsAll):
            (reply.files, reply.unresolved) = try await reconciler(replica, fencedBy: nil)
                .heal(from: peers, readsAll: readsAll)
        case .compare(let peers, let onlyUnhealed):
            reply.files = try await reconciler(replica, fencedBy: nil).compare(
                with: peers, onlyUnhealed: onlyUnhealed)
        case .audit(let peers):
            reply.digest = replica.volume.digest.map { ReplicaDigest(sum: $0.sum, files: $0.files) }
            reply.files = try await audit(replica, against: peers, in: directive.epoch)
        case .rebase(let rebase):
            reply.files = try await ReplicaRebase(rebase, of: replica, directive, environment).run()
        case .moveToDirectory(let target):
            reply.status = status(
                try await ReplicaMove(of: replica, directive, self).run(to: target))
            return reply
        case .remove:
            try await remove(replica, directive)
            return reply
        }
        reply.status = status(try addressed(directive.volume, directive.openID))
        return reply
    }

    /// Responds to another replica's query about the local replica.
    package func read(_ read: PeerRead) async throws(StepError) -> PeerReadReply {
        func source() throws(StepError) -> Volume {
            let replica = try addressed(read.volume, read.openID)
            guard let epoch = read.fence else { return replica.volume }
            guard replica.state.withLock({ $0.isFenced(read.openID, in: epoch) }) else {
                throw StepError(.stale, "volume \(read.volume) is not fenced in epoch \(epoch)")
            }
            return replica.volume
        }
        if case .changing(let keys, let epoch) = read.query {
            var reply = PeerReadReply()
            reply.differences = try changing(
                keys, of: addressed(read.volume, read.openID), in: epoch)
            return reply
        }
        let volume = try source()
        var reply = try await environment.run(for: volume.id, isLong: false) {
            do {
                return try ReplicaSource(volume: volume).respond(read.query)
            } catch let error as NeedleError where error.isBaseUnreachable && volume.isBaseInOutage
            {
                // The peer must not try its other keys one by one, each of which would time out.
                throw StepError(.unreachable, "\(error)")
            }
        }
        _ = try source()
        if case .states = read.query {
            reply.clock = environment.wallClock
            let replica = try addressed(read.volume, read.openID)
            reply.currentFor = replica.currentTime(at: environment.now)
            reply.keepsTombstonesFor = replica.timeWithoutRewrite(at: environment.now)
        }
        return reply
    }

    func addressed(_ id: VolumeID, _ openID: OpenID) throws(StepError) -> Replica {
        guard let replica = environment.volume(id).flatMap(replica) else {
            throw StepError(.notFound, "volume \(id) is not open here")
        }
        guard replica.state.withLock({ $0.status.openID == openID && !$0.isUnmanaged }) else {
            throw StepError(.stale, "volume \(id) was opened again")
        }
        return replica
    }

    private func fence(
        _ replica: Replica, _ directive: Directive, resetsChanges: Bool
    ) async throws(StepError) -> ReplicaDigest? {
        try replica.update { state throws(StepError) in
            guard state.drainWaiters.count < ReplicaHost.fenceLimit else {
                throw StepError(.failed, "volume \(directive.volume): its disk does not respond")
            }
            if state.isFenced(directive.openID, in: directive.epoch) { return }
            guard state.status.openID == directive.openID, directive.epoch > state.status.epoch
            else { throw state.refusal(directive) }
            // With `resetsChanges`, the leader is about to accept this replica's content as
            // current. Make the replica a witness, so that it keeps serving reads while fenced.
            if resetsChanges, state.status.phase.isServing { state.status.isWitness = true }
            state.status.epoch = directive.epoch
            state.status.phase = .fenced
            if resetsChanges { state.status.hasUnreplicatedChanges = false }
            state.standby?.reason = ""
            state.standby?.servesReads = false
        }
        await replica.drain()
        let volume = replica.volume
        try await environment.run(for: volume.id, isLong: false) {
            // An unreplicated volume normally accepts writes as soon as it opens. Write the `.held`
            // marker file, so that writes stay blocked after a restart.
            if volume.replication.copies == 1 { try volume.sealAtNextOpen() }
            // Skip the sync after a disk failure, so that the replica can still be moved away.
            if !volume.isFrozen { try volume.makeDurable() }
        }
        let digest = volume.digest.map { ReplicaDigest(sum: $0.sum, files: $0.files) }
        try replica.state.withLock { state throws(StepError) in
            guard state.isFenced(directive.openID, in: directive.epoch) else {
                throw state.refusal(directive)
            }
        }
        return digest
    }

    private func activate(
        _ replica: Replica, _ directive: Directive, _ activation: Activation
    ) async throws(StepError) {
        let isDone = try replica.state.withLock { state throws(StepError) in
            guard state.status.openID == directive.openID else { throw state.refusal(directive) }
            // Compatibility mode guarantees no consistency, so it needs no prior fence.
            if activation.mode == .compatibility, directive.epoch > state.status.epoch {
                state.status.epoch = directive.epoch
                state.status.phase = .fenced
            }
            if state.isFenced(directive.openID, in: directive.epoch) { return false }
            guard state.status.epoch == directive.epoch, state.status.phase.isServing else {
                throw state.refusal(directive)
            }
            return true
        }
        guard !isDone else { return }
        await leases.awaitEnd(of: replica, before: activation)
        let volume = replica.volume
        let recorder = recorder(replica)
        let epoch = storedEpoch(of: directive, replica)
        try await whileFenced(replica, directive) {
            // Ignore a failure to store the activation, so that a replica in a full or unwritable
            // directory can still serve.
            try? recorder.activate(activation, epoch: epoch)
            // A replica with the setting 000 would write alone after a restart. While it has other
            // members, it therefore gets a `.held` file and keeps it, although it takes writes now.
            if let wanted = activation.replication, wanted != volume.replication {
                if wanted.copies == 1, activation.mode == .epochs { try volume.sealAtNextOpen() }
                try volume.configure(wanted)
            }
            if activation.mode == .epochs, volume.replication.copies == 1 {
                volume.releaseHold()
            } else {
                // This also removes the file.
                try volume.resume()
            }
        }
        // Drop obsolete hints before activating, because hints recorded afterwards must be kept.
        if activation.mode != .compatibility { environment.dropHints(of: volume.id) }
        let isShared = activation.mode == .epochs && volume.replication.copies > 1
        try replica.update { state throws(StepError) in
            guard state.isFenced(directive.openID, in: directive.epoch) else {
                throw state.refusal(directive)
            }
            replica.readsNeedLease.store(isShared, ordering: .sequentiallyConsistent)
            let leavesOut = state.mayLeaveOutHolder(
                activation, copies: volume.replication.copies,
                servers: serverCount.load(ordering: .relaxed))
            state.activate(activation)
            state.unsettled.noteActivation(
                awaitsOthers: replica.settlesReads && leavesOut && !state.peers.isEmpty)
            state.currentSince = environment.now - activation.currentFor
        }
        replica.confirmedAt.store(environment.wallClock, ordering: .relaxed)
        for peer in activation.peers { monitor.check(peer) { [self] in isPeer(peer) } }
        Settlement(host: self, replica: replica).ask(forReader: false)
    }

    private func recorder(_ replica: Replica) -> ReplicaRecorder {
        ReplicaRecorder(replica.volume, environment)
    }

    private func storedEpoch(of directive: Directive, _ replica: Replica) -> UInt64 {
        replica.state.withLock { $0.authority } &+ directive.epoch
    }

    private func standBy(
        _ replica: Replica, _ directive: Directive, _ standby: Standby
    ) async throws(StepError) {
        try replica.update { state throws(StepError) in
            guard state.status.openID == directive.openID, directive.epoch >= state.status.epoch
            else { throw state.refusal(directive) }
            if state.status.phase.isServing {
                let isNewer = directive.epoch > state.status.epoch || state.status.epoch == 0
                // A serving replica refuses to stand by as a member, unless it believes that it is
                // the volume's only replica. That happens if its disk was restored to a state from
                // before the volume was replicated.
                guard !standby.isMember || state.status.phase == .single, isNewer else {
                    throw state.refusal(directive)
                }
                state.status.epoch = directive.epoch
                state.status.phase = .inactive
            }
            state.standby = standby
            if standby.servesReads {
                replica.readsNeedLease.store(true, ordering: .sequentiallyConsistent)
            }
            guard !standby.isMember else {
                // A lone member is never activated, and a witness gets this only in a committed epoch.
                state.isUncompared = false
                return
            }
            state.status.isWitness = false
            // Count the disk write below as an in-flight change, so that a newer fence waits for
            // it. Otherwise the write could overwrite the state that a later activation stores.
            state.admitted += 1
        }
        guard !standby.isMember else { return }
        defer { replica.leave() }
        environment.statusChanged()
        let recorder = recorder(replica)
        // The replica remains a non-member in memory even if recording that on disk fails.
        try? await environment.run(for: replica.volume.id, isLong: false) {
            try recorder.exclude(members: standby.witnesses)
        }
    }

    private func remove(_ replica: Replica, _ directive: Directive) async throws(StepError) {
        guard replica.state.withLock({ !$0.status.hasUnreplicatedChanges }) else {
            throw StepError(.refused, "the replica has taken changes that others may lack")
        }
        let environment = environment
        try await whileFenced(replica, directive) {
            try environment.delete(directive.volume)
        }
        forgetIfClosed(directive.volume)
    }

    /// Runs disk work under the directive's fence, and makes any newer fence wait for that work.
    private func whileFenced(
        _ replica: Replica, _ directive: Directive, _ work: @escaping @Sendable () throws -> Void
    ) async throws(StepError) {
        try replica.state.withLock { state throws(StepError) in
            guard state.isFenced(directive.openID, in: directive.epoch) else {
                throw state.refusal(directive)
            }
            state.admitted += 1
        }
        defer { replica.leave() }
        try await environment.run(for: replica.volume.id, isLong: false, work)
    }

    /// Returns a reconciler whose writes require the fence of `directive`, if one is given.
    ///
    /// Healing needs no fence: it only replaces a damaged record with an intact one of the same
    /// version, and only if the file has not been written since.
    private func reconciler(_ replica: Replica, fencedBy directive: Directive?) -> Reconciler {
        var reconciler = Reconciler(volume: replica.volume, environment: environment) {
            [self] work throws(StepError) in
            guard let directive else {
                return try await environment.run(for: replica.volume.id, isLong: false, work)
            }
            try await whileFenced(replica, directive, work)
        }
        if replica.settlesReads {
            // The reconfiguration may still fail, and the next one choose another content.
            reconciler.willChange = { keys in
                replica.state.withLock {
                    if $0.status.phase == .fenced { $0.unsettled.noteCopied(keys) }
                }
            }
        }
        return reconciler
    }
}

extension Replica.State {
    func refusal(_ directive: Directive) -> StepError {
        StepError(
            .stale,
            "volume \(directive.volume): a directive of epoch \(directive.epoch) is out of date; "
                + "the replica is \(status.phase) in epoch \(status.epoch)")
    }

    /// Returns whether a replica that the new epoch leaves out may still hold a lease.
    fileprivate func mayLeaveOutHolder(_ activation: Activation, copies: Int, servers: Int) -> Bool
    {
        if Promises.mayLeaveOut(peers, with: activation.peers, copies: copies) { return true }
        // A replica that is new, reopened or back from an absence does not know the previous epoch's
        // members, so any other server may have been one. The count of servers ends at four.
        let hasOtherServer = servers > min(activation.peers.count + 1, 3)
        let knowsHolders =
            stampEpoch &+ 1 == authority &+ status.epoch && !unsettled.awaitsStart(through: .max)
        return hasOtherServer && !knowsHolders
    }

    fileprivate mutating func activate(_ activation: Activation) {
        switch activation.mode {
        case .single: status.phase = .single
        case .epochs: status.phase = .active
        case .compatibility: status.phase = .compatibility
        }
        status.isWitness = true
        if activation.replication != nil { status.configured = nil }
        stampEpoch = authority &+ status.epoch
        standby = nil
        partialKeys = []
        peers = activation.mode == .epochs ? activation.peers : []
        promises.begin(with: peers)
    }
}
