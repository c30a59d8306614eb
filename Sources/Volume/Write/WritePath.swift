import HTTPClient
import Model
import Needles
import Platform
import Replication
import Sockets
import Synchronization

/// The one way by which files are written and deleted; ``DirectUpload`` is its only shortcut.
extension VolumeService {
    /// Makes a change here and, if it is a client's, on every other member.
    ///
    /// Called on any thread; `completion` is called once, on `loop`. A delete of a file that no
    /// replica had succeeds without a ``Mutation/Receipt/deletedSize``.
    func submit(
        _ mutation: Mutation, to volume: Volume, on loop: Loop,
        _ completion: @escaping @Sendable (Mutation.Outcome) -> Void
    ) {
        let finish = { @Sendable (result: Mutation.Outcome) in
            let outcome = result.mapError { $0.recognizingStall(of: volume) }
            if loop.isCurrent { return completion(outcome) }
            loop.execute { completion(outcome) }
        }
        switch mutation.origin {
        case .member(let stamp): receive(mutation, stamp, in: volume, finish)
        case .replica, .tool: follow(mutation, in: volume, finish)
        case .client where mutation.isAbandoned: finish(.failure(ChangeClient.refusal))
        case .client:
            // Without a time of its own, a put that repeats the stored file writes nothing.
            if let admission = replicas.admitAlone(volume) {
                return applyAlone(mutation, to: volume, admission, finish)
            }
            var mutation = mutation
            mutation.prepareForReplication(at: WallClock.seconds)
            ReplicatedWrite(self, mutation, volume, on: loop, finish).start()
        }
    }

    /// Makes a change wherever its volume is.
    func submit(_ mutation: Mutation) async -> Mutation.Outcome {
        let id = mutation.id.volume
        if mutation.isFromClient { await changesGoOn(id) }
        switch store.lookup(id) {
        case .open(let volume):
            return await withCheckedContinuation { continuation in
                submit(mutation, to: volume, on: loops.next()) {
                    continuation.resume(returning: $0)
                }
            }
        case .absent where mutation.isFromClient, .outOfReach where mutation.isFromClient:
            return await forward(mutation, to: [])
        default: return .failure(absence(of: id))
        }
    }

    /// Makes a change of a volume that has one replica, and ends its admission.
    func applyAlone(
        _ mutation: Mutation, to volume: Volume, _ admission: Admission,
        _ completion: @escaping @Sendable (Mutation.Outcome) -> Void
    ) {
        let id = mutation.id
        apply(mutation, to: volume) { result in
            if case .success = result { self.changedAlone(id, in: volume) }
            admission.end()
            completion(result.mapError(ChangeError.local))
        }
    }

    private func receive(
        _ mutation: Mutation, _ stamp: ChangeStamp, in volume: Volume,
        _ completion: @escaping @Sendable (Mutation.Outcome) -> Void
    ) {
        replicas.receive(mutation.id.key, stamp, in: volume) { done in
            self.apply(mutation, to: volume, done)
        } _: { (result: ReceivedChange<Mutation.Receipt>) in
            switch result {
            case .applied(let receipt): completion(.success(receipt))
            case .outrun(let version): completion(.failure(.outrun(version)))
            case .wrongEpoch: completion(.failure(.wrongEpoch(volume.id)))
            case .failed(let error): completion(.failure(.local(error)))
            }
        }
    }
}
