import Log
package import Model
package import Needles
import Platform
package import Replication
package import Sockets

/// Applies and replicates every write and delete, whether it arrived over HTTP or gRPC.
///
/// The origin of a change and the state of its volume select the route:
///
/// | Change | Handled by |
/// |---|---|
/// | From a client, one replica | The local volume; ``DirectUpload`` writes to it without this type |
/// | From a client, several replicas | ``ReplicatedWrite`` |
/// | From a mirror or a gateway | ``ReplicatedWrite`` |
/// | From a client, volume not here | ``ChangeForwarder`` |
/// | From a member of an epoch | `ReplicaHost` |
/// | From a server or tool without an epoch | ``CompatibilityReplicator`` |
package final class WritePath: Sendable {
    let store: VolumeStore
    let directories: Directories
    let replicas: ReplicaHost
    let compatibility: CompatibilityReplicator
    package let forwarder: ChangeForwarder
    let peers: PeerClient
    let unconverted: UnconvertedService
    let instruments: Instruments
    let logger: Logger

    init(
        store: VolumeStore, directories: Directories, replicas: ReplicaHost,
        compatibility: CompatibilityReplicator, forwarder: ChangeForwarder, peers: PeerClient,
        unconverted: UnconvertedService, instruments: Instruments, logger: Logger
    ) {
        self.store = store
        self.directories = directories
        self.replicas = replicas
        self.compatibility = compatibility
        self.forwarder = forwarder
        self.peers = peers
        self.unconverted = unconverted
        self.instruments = instruments
        self.logger = logger
    }

    /// Applies a change to the local replica and, if it comes from a client, to every other member.
    ///
    /// Called on any thread; `completion` is called once, on `loop`. Deleting a file that no
    /// replica has succeeds, with `nil` as the ``ChangeReceipt/deletedSize``.
    package func submit(
        _ mutation: Mutation, to volume: Volume, on loop: Loop,
        _ completion: @escaping @Sendable (Mutation.Outcome) -> Void
    ) {
        let finish = { @Sendable (result: Mutation.Outcome) in
            if case .success(var receipt) = result, let replaced = receipt.replaced.take() {
                return self.deleteChunks(of: replaced) { [receipt] in
                    loop.execute { completion(.success(receipt)) }
                }
            }
            let outcome = result.mapError { $0.recognizingStall(of: volume) }
            if loop.isCurrent { return completion(outcome) }
            loop.execute { completion(outcome) }
        }
        if !mutation.mayChangeBucket, let bucket = volume.bucket {
            return finish(.failure(.local(.readOnly(volume.id, reason: bucket.refusal))))
        }
        switch mutation.origin {
        case .member(let stamp):
            replicas.receive(
                mutation.id.key, stamp, in: volume,
                apply: { [instruments] in mutation.apply(to: volume, measuredBy: instruments, $0) },
                finish)
        case .replica, .tool: compatibility.follow(mutation, in: volume, finish)
        case .mirror: ReplicatedWrite(self, mutation, volume, on: loop, finish).start()
        case .client where mutation.isAbandoned: finish(.failure(ChangeClient.refusal))
        case .client, .gateway:
            // With one replica, the mutation is applied without being given a modification time, so
            // that the volume can skip an upload that is identical to the stored file.
            if let admission = replicas.admitAlone(volume) {
                return applyAlone(mutation, to: volume, admission, finish)
            }
            var mutation = mutation
            mutation.prepareForReplication(at: WallClock.seconds)
            ReplicatedWrite(self, mutation, volume, on: loop, finish).start()
        }
    }

    func submit(_ mutation: Mutation, to volume: Volume) async -> Mutation.Outcome {
        await withCheckedContinuation { continuation in
            submit(mutation, to: volume, on: peers.loops.next()) {
                continuation.resume(returning: $0)
            }
        }
    }

    /// Looks up the change's volume, submits the change, and waits for the outcome.
    ///
    /// A client's change is forwarded if the volume is not on this server.
    package func submit(_ mutation: Mutation) async -> Mutation.Outcome {
        let id = mutation.id.volume
        switch store.lookup(id) {
        case .open(let volume): return await submit(mutation, to: volume)
        case .absent where mutation.isFromClient, .outOfReach where mutation.isFromClient:
            if let outcome = await unconverted.delete(mutation, beforeManifest: { _ in nil }) {
                return outcome
            }
            return await forwarder.forward(mutation, to: [])
        default: return .failure(forwarder.absence(of: id))
        }
    }

    /// Applies a change to a volume's only replica, then ends `admission`, its permission to write.
    func applyAlone(
        _ mutation: Mutation, to volume: Volume, _ admission: Admission,
        _ completion: @escaping @Sendable (Mutation.Outcome) -> Void
    ) {
        let id = mutation.id
        mutation.apply(to: volume, measuredBy: instruments) { result in
            if case .success = result { self.compatibility.changedAlone(id, in: volume) }
            admission.end()
            completion(result.mapError(ChangeError.local))
        }
    }

    /// Performs one delete of a batch delete request.
    ///
    /// In compatibility mode, the delete is forwarded to the replica with the lowest address.
    /// SeaweedFS filers send the same batch to all replicas at once, and routing these duplicate
    /// deletes through one server runs them in sequence. If every server replicated the delete
    /// itself, the deletes would conflict and need retries.
    package func deleteThroughFirstReplica(_ mutation: Mutation, _ volume: Volume) async
        -> Mutation.Outcome
    {
        let id = mutation.id
        guard let first = await compatibility.firstReplica(of: volume) else {
            return await submit(mutation)
        }
        let outcome = await forwarder.forward(mutation, through: first)
        // The first replica may run SeaweedFS, which does not replicate the delete of a file that
        // it lacks. The delete is then repeated here if the local replica still has the file.
        guard case .success(let receipt) = outcome, receipt.deletedSize == nil else {
            return outcome
        }
        let mayHaveFile =
            (try? await directories[volume].disk.run { try volume.isLive(id.key) }) ?? true
        return mayHaveFile ? await submit(mutation) : outcome
    }

    /// Waits until the local replica is known to be current; returns an error if it may be stale.
    package func awaitCurrent(_ id: FileID, in volume: Volume) async -> ChangeError? {
        let rule = await withCheckedContinuation { continuation in
            replicas.reads.awaitRule(of: volume) { continuation.resume(returning: $0) }
        }
        guard rule != .local, case .failure(let error) = await submit(Mutation(.check, id))
        else { return nil }
        return error
    }
}
