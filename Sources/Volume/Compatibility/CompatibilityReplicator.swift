import Log
package import Model
import Needles
import Platform
import ReplicaControl
import Replication

/// Replicates writes and deletes in compatibility mode, using the protocol of SeaweedFS.
///
/// The coordinator, the server that received the client's request, sends each change to the
/// replicas that the master lists (``FanOut``). If a replica may have missed the change, a hint is
/// recorded (``HintLog``) and replayed later (``HintReplayer``).
package final class CompatibilityReplicator: Sendable {
    package let hintLog: HintLog
    package let replayer: HintReplayer
    let directories: Directories
    let locationCache: LocationCache
    let peers: PeerClient
    let address: OwnAddress
    private let replicas: ReplicaHost
    private let instruments: Instruments

    init(
        hintLog: HintLog, directories: Directories, replicas: ReplicaHost,
        locationCache: LocationCache, peers: PeerClient, address: OwnAddress,
        instruments: Instruments, replaySeconds: Double, logger: Logger
    ) {
        self.hintLog = hintLog
        self.directories = directories
        self.replicas = replicas
        self.locationCache = locationCache
        self.peers = peers
        self.address = address
        self.instruments = instruments
        replayer = HintReplayer(
            hintLog: hintLog, directories: directories, replicas: replicas,
            locationCache: locationCache, peers: peers, logger: logger, every: replaySeconds)
    }

    /// Applies a client's change to all replicas, with this server as the coordinator.
    ///
    /// `admission` is the local replica's permit for this change, and is released when the change
    /// finishes. Must be called on `change.loop`. `completion` is called once, on any thread.
    func replicate(
        _ change: ReplicatedWrite, replicaCount: Int, _ admission: Admission,
        _ completion: @escaping @Sendable (Mutation.Outcome) -> Void
    ) {
        FanOut(replicator: self, change: change, admission: admission, completion: completion)
            .start(replicaCount: replicaCount)
    }

    /// Handles a change that another server coordinates, and calls `completion` on any thread.
    ///
    /// The change is refused if the local replica does not admit it, or if it conflicts with a
    /// concurrent or newer change of the same file.
    func follow(
        _ mutation: Mutation, in volume: Volume,
        _ completion: @escaping @Sendable (Mutation.Outcome) -> Void
    ) {
        var version = UInt64?.none
        var needsMember = false
        if case .replica(let sent) = mutation.origin {
            version = sent
            needsMember = true
        }
        guard let admission = replicas.admitWithoutEpoch(volume, needsMember: needsMember) else {
            let refusal = replicas.site.refusal().map {
                ChangeError.local(.readOnly(volume.id, reason: $0))
            }
            return completion(.failure(refusal ?? .notMember(volume.id, members: [])))
        }
        let id = mutation.id
        let finish = { @Sendable (outcome: Mutation.Outcome) in
            admission.end()
            completion(outcome)
        }
        switch hintLog.follow(id, version) {
        case .busy: finish(.failure(.busy(LegacyError.concurrentChange)))
        case .superseded(let newest): finish(.failure(.superseded(newest)))
        case .started:
            applyFollowed(mutation, to: volume) { result in
                self.hintLog.unfollow(id)
                finish(result.mapError(ChangeError.local))
            }
        }
    }

    /// Writes a change that `follow` has accepted to the local volume.
    ///
    /// A file with a TTL that arrives by hint replay keeps its original append time, so that it
    /// expires on all replicas at once.
    ///
    /// Under SeaweedFS's masters, the file gets the current time instead. The volume may still
    /// return to SeaweedFS, which expects append times to increase.
    private func applyFollowed(
        _ mutation: Mutation, to volume: Volume,
        _ completion: @escaping @Sendable (Result<ChangeReceipt, NeedleError>) -> Void
    ) {
        guard let appendTime = mutation.appendedAt, case .put(let content) = mutation.kind,
            case .catalog = replicas.masters, volume.readOnlyReason == nil, volume.refusal() == nil
        else { return mutation.apply(to: volume, measuredBy: instruments, completion) }
        let id = mutation.id
        Task {
            let checksum = try? await directories[volume].disk.run { () -> UInt32? in
                let storedCookie = try volume.cookie(of: id.key, acceptsOutdated: true)?.cookie
                guard storedCookie == nil || storedCookie == id.cookie else { return nil }
                try volume.reconcile([
                    .write(id.key, cookie: id.cookie, content: content, appendTime: appendTime)
                ])
                return content.checksum ?? content.body.checksum
            }
            // Fall back to an ordinary write, which reports the cause of the failure.
            guard let checksum else {
                return mutation.apply(to: volume, measuredBy: instruments, completion)
            }
            completion(.success(ChangeReceipt(checksum: checksum)))
        }
    }

    /// Records a hint if a volume became replicated while a change was applied to its only replica.
    ///
    /// The new replica may have been copied before the change was written.
    func changedAlone(_ id: FileID, in volume: Volume) {
        guard volume.replication.copies > 1, replicas.phase(of: volume) != .single else { return }
        hintLog.recordHint(for: id) {}
    }

    /// Returns the address of the volume's first replica in address order, if that replica is on
    /// another server.
    ///
    /// Returns `nil` if the volume is not in compatibility mode, or if the lookup of its replicas
    /// fails.
    func firstReplica(of volume: Volume) async -> String? {
        let count = volume.replication.copies
        guard count > 1, replicas.phase(of: volume) == .compatibility,
            case .success(let others) = await locationCache.find(volume.id, copies: count),
            let first = others.min(), first < address.url
        else { return nil }
        return first
    }

    /// Starts tracking the changes that the server at `address` misses while it copies a volume.
    ///
    /// Does nothing if `address` is empty. See ``CopiedVolumes``.
    package func beginCopy(_ volume: VolumeID, to address: String) {
        guard !address.isEmpty else { return }
        hintLog.withCopied { $0.begin(volume, to: address) }
    }

    /// Records that the server at `address` has stopped copying a volume, successfully or not.
    package func endCopy(_ volume: VolumeID, to address: String) {
        hintLog.withCopied { $0.end(volume, to: address, now: .now) }
    }
}
