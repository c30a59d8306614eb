import HTTPServer
import Model
import Needles
import Platform
import ReplicaControl
import Replication
import Sockets
import Wire

/// What the write path needs for changes that no epoch covers.
extension VolumeService {
    /// Makes a change that another server coordinates without an epoch.
    ///
    /// `completion` is called once, on any thread.
    func follow(
        _ mutation: Mutation, in volume: Volume,
        _ completion: @escaping @Sendable (Mutation.Outcome) -> Void
    ) {
        var (version, needsMember) = (UInt64?.none, false)
        if case .replica(let sent) = mutation.origin { (version, needsMember) = (sent, true) }
        guard let admission = replicas.admitWithoutEpoch(volume, needsMember: needsMember) else {
            return completion(.failure(.notMember(volume.id, members: [])))
        }
        let id = mutation.id
        let finish = { @Sendable (outcome: Mutation.Outcome) in
            admission.end()
            completion(outcome)
        }
        switch copies.hintLog.follow(id, version) {
        case .busy: finish(.failure(.busy(LegacyError.concurrentChange)))
        case .outrun(let newest): finish(.failure(.outrun(newest)))
        case .started:
            applyFollowed(mutation, to: volume) { result in
                self.copies.hintLog.unfollow(id)
                finish(result.mapError(ChangeError.local))
            }
        }
    }

    /// A replayed file keeps its append time, so that it expires when its source does.
    ///
    /// Not while the catalog is off: the earlier release expects append times to increase.
    private func applyFollowed(
        _ mutation: Mutation, to volume: Volume,
        _ completion: @escaping @Sendable (Result<Mutation.Receipt, NeedleError>) -> Void
    ) {
        guard let stamp = mutation.appendedAt, case .put(let content) = mutation.kind,
            case .catalog = replicas.masters, volume.readOnlyReason == nil, volume.refusal() == nil
        else { return apply(mutation, to: volume, completion) }
        let id = mutation.id
        Task {
            let checksum = try? await directories[volume].disk.run { () -> UInt32? in
                guard try volume.cookie(of: id.key)?.cookie ?? id.cookie == id.cookie else {
                    return nil
                }
                try volume.reconcile([
                    .write(id.key, cookie: id.cookie, content: content, stamp: stamp)
                ])
                return content.checksum ?? content.body.checksum
            }
            // An ordinary write says what is in the way.
            guard let checksum else { return apply(mutation, to: volume, completion) }
            completion(.success(Mutation.Receipt(checksum: checksum)))
        }
    }

    /// Called after a change that was not replicated because its volume had one replica.
    ///
    /// If the replication was raised meanwhile, the new replica may have been copied without the change,
    /// so a hint is recorded.
    func changedAlone(_ id: FileID, in volume: Volume) {
        guard volume.replication.copies > 1, replicas.phase(of: volume) != .single else { return }
        copies.hintLog.owe(id) {}
    }

    /// Lets a client's upload go on unless its replicas are known to be incomplete.
    ///
    /// That spares receiving the body. A volume with epochs asks no master. Called on the exchange's event loop.
    func checkReplicas(
        _ request: HTTPRequest, _ exchange: Exchange, of volume: Volume,
        then receive: @escaping () -> Void
    ) {
        let count = volume.replication.copies
        guard count > 1, replicas.phase(of: volume) == .compatibility else { return receive() }
        copies.holders.find(volume.id, copies: count, on: exchange.loop) { result in
            switch result {
            case .success where self.copies.holders.isLeftOut(volume.id):
                self.forwardWrite(request, exchange, volume.id)
            case .success: receive()
            case .failure(let error):
                self.counters.count(self.counters.failures)
                self.respond(
                    exchange, to: request, 500, error: error.message(for: volume.id, copies: count))
            }
        }
    }

    /// Deletes a file of a batch through the replica with the lowest address.
    ///
    /// Filers send a batch to all replicas at once. With one coordinator those deletes queue up; with
    /// several they would collide, back off and record hints.
    func deleteThroughFirstReplica(_ mutation: Mutation, _ volume: Volume) async -> Mutation.Outcome
    {
        let (id, count) = (mutation.id, volume.replication.copies)
        guard count > 1, replicas.phase(of: volume) == .compatibility,
            case .success(let others) = await copies.holders.find(id.volume, copies: count),
            let first = others.min(), first < copies.ownAddress
        else { return await submit(mutation) }
        let outcome = await forward(mutation, through: first)
        // SeaweedFS does not replicate the delete of a file that it lacks.
        guard case .success(let receipt) = outcome, receipt.deletedSize == nil,
            (try? await directories[volume].disk.run({ try volume.isLive(id.key) })) != false
        else { return outcome }
        return await submit(mutation)
    }

    /// Tells a coordinator that a newer change of the file is here.
    func refuseOutrun(_ exchange: Exchange, to request: HTTPRequest, _ newest: UInt64) {
        var json = JSONWriter()
        json.object { $0.field("error", LegacyError.concurrentChange) }
        respond(exchange, to: request, 409, json: json) {
            $0.add(ChangeVersions.header, String(newest))
        }
    }
}
