import HTTPClient
import Model
import Needles
import Platform
import Replication
import Sockets

/// Replicates one client change in compatibility mode.
///
/// It locks the key, sends the change to the replicas that the master lists, records a hint if they
/// may differ, and unlocks the key. Its methods are called on the change's event loop.
struct FanOut: Sendable {
    private typealias Outcome = FanOutRound<ChangeReceipt>.Outcome

    let replicator: CompatibilityReplicator
    let change: ReplicatedWrite
    /// The permission to change the local replica; held until the change is done and any hint is
    /// durable.
    let admission: Admission
    let completion: @Sendable (Mutation.Outcome) -> Void

    private var hintLog: HintLog { replicator.hintLog }
    private var locationCache: LocationCache { replicator.locationCache }
    private var id: FileID { change.mutation.id }

    func start(replicaCount count: Int) {
        locationCache.find(id.volume, copies: count, on: change.loop) { result in
            switch (result, change.mutation.kind) {
            case (.success, _) where locationCache.isLeftOut(id.volume):
                finish(.failure(.notMember(id.volume, members: [])))
            case (.success, .check):
                change.apply(isRepeated: false) { finish($0.mapError(ChangeError.local)) }
            case (.success(let replicas), _): lock(replicas, ConflictBackoff())
            // For an upload, this lookup already succeeded once, before the body was read. So treat
            // the failure as transient, and ask the client to retry.
            case (.failure(let error), .put):
                finish(.failure(.busy(error.message(for: id.volume, copies: count))))
            case (.failure(let error), _):
                finish(.failure(.replicas(error.message(for: id.volume, copies: count))))
            }
        }
    }

    private func lock(_ replicas: [String], _ backoff: ConflictBackoff) {
        let begin = hintLog.begin(id) { slot in
            change.loop.execute { send(to: replicas, slot, backoff) }
        }
        switch begin {
        case .started(let slot): send(to: replicas, slot, backoff)
        case .waiting: break
        case .refused(let reason): finish(.failure(.busy(reason)))
        }
    }

    private func send(to known: [String], _ slot: Int, _ backoff: ConflictBackoff) {
        // The client may have given up while this change waited for the lock. Stopping is safe,
        // because an earlier attempt, if there was one, has recorded a hint.
        if change.isAbandoned {
            hintLog.end(id, slot)
            return finish(.failure(ChangeClient.refusal))
        }
        let replicas = locationCache.newest(id.volume, since: known)
        let mutation = change.mutation
        let loop = change.loop
        let pool = replicator.directories[change.volume].disk
        let attempt = Stopwatch()
        let round = FanOutRound<ChangeReceipt>(
            id, replicator, peerCount: replicas.count, backoff
        ) { outcome in
            guard backoff.mustRepeat(outcome) else { return unlock(slot, outcome, replicas) }
            guard outcome.hasPriority else {
                let delay = backoff.delay(after: attempt.elapsed)
                return hintLog.giveWay(id, slot, for: delay, on: loop) {
                    lock(replicas, backoff.next)
                }
            }
            // Only the version was too old, as it is after each attempt of a losing server. If the
            // winner gave way too, slow servers could refuse one another until the deadline.
            hintLog.recordHint(for: id) {
                loop.execute {
                    loop.after(ConflictBackoff.shortestPause) { send(to: replicas, slot, backoff) }
                }
            }
        }
        round.observer = { change.note($0, from: $1) }
        let message = ReplicaRequest(
            id, file: ReplicaUpload(mutation), version: hintLog.newVersion(id))
        let token = replicator.peers.writeToken(id)
        round.start(isConditional: mutation.conditions != nil) { finish in
            change.apply(isRepeated: false, loop.returning(finish))
        } others: {
            for replica in replicas {
                round.send(on: loop) {
                    message.request(to: replica, token, pool, on: loop)
                } problem: {
                    message.problem($0)
                }
            }
        }
    }

    private func unlock(_ slot: Int, _ outcome: Outcome, _ replicas: [String]) {
        if !outcome.failures.isEmpty { locationCache.invalidate(id.volume) }
        let result = result(of: outcome)
        let end = { @Sendable in
            hintLog.end(id, slot)
            finish(result)
        }
        needsHint(outcome, replicas) { needsHint in
            if needsHint { hintLog.recordHint(for: id, completion: end) } else { end() }
        }
    }

    /// Determines whether a replica may have missed the change.
    ///
    /// A 404 response to a delete is ambiguous: SeaweedFS and earlier weed releases send it both
    /// for a missing file and for a missing volume. So if the file existed locally, a 404 counts as
    /// success only if the master still lists the same replicas.
    private func needsHint(
        _ outcome: Outcome, _ replicas: [String], _ then: @escaping (Bool) -> Void
    ) {
        guard !outcome.needsHint, (try? outcome.local.get())?.deletedSize != nil,
            outcome.responses.contains(where: { $0.status == 404 })
        else { return then(outcome.needsHint) }
        locationCache.invalidate(id.volume)
        locationCache.find(id.volume, copies: replicas.count + 1, on: change.loop) { found in
            then((try? found.get()).map { Set($0) } != Set(replicas))
        }
    }

    private func result(of outcome: Outcome) -> Mutation.Outcome {
        switch outcome.local {
        case .failure(let error): return .failure(.local(error))
        case .success where !outcome.failures.isEmpty:
            return .failure(.notReplicated(change.mutation, outcome.text))
        case .success(var receipt):
            // The local replica lacked the file, so report the size that another replica deleted.
            if case .delete = change.mutation.kind, receipt.deletedSize == nil {
                receipt.deletedSize = outcome.responses.first { $0.status != 404 }
                    .map(DeleteMessage.size)
            }
            return .success(receipt)
        }
    }

    /// Ends the admission and reports the outcome; called on any thread.
    private func finish(_ outcome: Mutation.Outcome) {
        admission.end()
        completion(outcome)
    }
}
