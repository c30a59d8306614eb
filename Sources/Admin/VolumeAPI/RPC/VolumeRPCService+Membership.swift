import Log
import Model
import Needles
import PeerCalls
import RPC
import ReplicaControl
import Replication
import Locks
import Volume
import WireMessages

/// Asks the leader to update the catalog when an admin tool changes a replica here.
extension VolumeRPCService {
    /// How long a request to the leader is retried, for example during an election.
    static let leaderTimeout = Duration.seconds(10)
    private static let leaderPause = Duration.milliseconds(250)

    /// Returns whether the masters keep a catalog.
    ///
    /// Throws if that is unknown because no master has responded yet. `action` names the caller's
    /// operation in the error message.
    func hasCatalog(_ action: String) async throws -> Bool {
        // A server that has never reported to a weed master cannot be in a catalog.
        if service.replicas.masters == .unknown, topologyID().isEmpty { return false }
        switch await service.knownMasters() {
        case .catalog: return true
        case .withoutCatalog: return false
        case .unknown:
            throw RPCError(
                code: .unavailable,
                message: "cannot \(action): no master has responded to \(service.url) since its "
                    + "start; try again when the cluster has a leader")
        }
    }

    /// Asks the leader to make a newly copied replica a member.
    ///
    /// If the leader rejects the replica, it is deleted. With `isReplacement`, the copy has
    /// overwritten an earlier replica on this server, and is kept even then.
    func join(_ volume: Volume, copiedFrom source: PeerAddress, isReplacement: Bool) async throws {
        let id = volume.id
        do throws(PeerError) {
            try await ask(.join, id)
            joined[id] = source
        } catch {
            var outcome =
                "the copy is kept, and takes no changes until the leader decides on it: "
                + "see weed cluster status"
            if error.kind == .refused || error.kind == .notFound, !isReplacement,
                (try? await remove(id, onlyEmpty: false)) != nil
            {
                outcome = "the copy was deleted"
            }
            throw RPCError(
                code: error.rpcErrorCode,
                message: "volume \(id) was copied to \(service.url), but the leader did not add "
                    + "the replica: \(error); \(outcome)")
        }
    }

    /// Asks the leader to remove a replica, then deletes the local files if they still exist.
    ///
    /// With `onlyEmpty`, throws instead if the volume contains files.
    func remove(_ id: VolumeID, onlyEmpty: Bool) async throws {
        let volume = service.store.volume(id)
        // The count of expired files is an estimate, on which no deletion may rest.
        let files = volume.map { $0.info.fileCount - min($0.supersededRecords, $0.info.fileCount) }
        if onlyEmpty, let files, files > 0 {
            throw VolumeRPCService.status(.notEmpty(id, files: files))
        }
        if !onlyEmpty { await service.compatibility.replayer.replayBeforeDelete(id) }
        do throws(PeerError) {
            try await ask(.remove, id, onlyEmpty: onlyEmpty)
        } catch  where error.kind == .notFound {
            // The replica is not in the catalog, so only the local deletion remains.
        } catch {
            let advice =
                error.kind == .unreachable ? "; try again when the cluster has a leader" : ""
            throw RPCError(
                code: error.rpcErrorCode,
                message: "delete volume \(id): the leader did not remove the replica on "
                    + "\(service.url): \(error)\(advice)")
        }
        // Do not delete a new replica that a repair has created here in the meantime.
        switch service.store.lookup(id) {
        case .open(let present) where present === volume: break
        case .failed where volume == nil: break
        default: return
        }
        try await deleteHere(id, onlyEmpty: onlyEmpty, keepsDuplicate: true)
    }

    private func ask(
        _ kind: ReplicaChange.Kind, _ id: VolumeID, onlyEmpty: Bool = false
    ) async throws(PeerError) {
        guard let master = service.master, let directory = service.store.directoryID(of: id) else {
            throw PeerError(.notFound, "\(NeedleError.noVolume(id))")
        }
        let change = ReplicaChange(
            kind, volume: id, url: service.url, directoryID: directory, onlyEmpty: onlyEmpty)
        try await retrying { () async throws(PeerError) in
            try await master.requestReplicaChange(change)
        }
    }

    /// Has the leader commit a tool's replication setting, and returns the one for this replica.
    ///
    /// The result is `nil` if the leader can learn the setting only from heartbeats.
    func commit(_ setting: ReplicaPlacement, of id: VolumeID) async throws -> ReplicaPlacement? {
        guard let advisor = service.master as? any ToolAdvisor,
            try await hasCatalog("configure volume \(id)")
        else { return nil }
        return try await retrying { () async throws(PeerError) in
            try await advisor.requestReplication(setting, of: id, from: service.url)
        }
    }

    private func retrying<R>(_ call: () async throws(PeerError) -> R) async throws(PeerError) -> R {
        var deadline: ContinuousClock.Instant?
        while true {
            do throws(PeerError) {
                return try await call()
            } catch {
                let end = deadline ?? .now + VolumeRPCService.leaderTimeout
                deadline = end
                guard error.kind == .unreachable || error.kind == .failed, .now < end,
                    (try? await Task.sleep(for: VolumeRPCService.leaderPause)) != nil
                else { throw error }
            }
        }
    }

    /// Returns whether `copy` takes the place of `replica`, and throws if a member has other content.
    ///
    /// A thin member stays, because a volume whose members are all full loses its shards.
    func approveReplacement(of replica: Volume, by copy: Volume) throws(NeedleError) -> Bool {
        let role = service.replicas.role(of: replica)
        let isFull = replica.base == nil
        if role == .outsider || (isFull && (role == .compatibility || replica.isIncomplete)) {
            return true
        }
        try replica.prepareFingerprints()
        try copy.prepareFingerprints()
        guard let own = replica.digest, let copied = copy.digest, own == copied else {
            throw .invalid(
                "volume \(replica.id) already exists and is left unchanged, because it is a member "
                    + "and the copy has other content: "
                    + (isFull
                        ? "delete it here first to replace it"
                        : "use `weed volume merge \(replica.id)`"))
        }
        return isFull
    }

    /// Decides whether `VolumeTailReceiver` applies the records of `source`.
    ///
    /// The records become new changes, so old versions of files would overwrite newer ones.
    func tailRule(for volume: Volume, from source: PeerAddress) async throws -> TailRule {
        guard try await hasCatalog("tail volume \(volume.id)") else { return .apply }
        let hasJoined = joined[volume.id] == source
        if !hasJoined { try await awaitRole(of: volume) }
        switch service.replicas.role(of: volume) {
        case .compatibility, .outsider: return .apply
        case .member(let peers):
            return hasJoined || peers.contains(source.http) ? .skip : .applyFromOtherCluster
        case .undecided:
            if hasJoined { return .skip }
            throw RPCError(
                code: .unavailable,
                message: "volume \(volume.id) is waiting for the masters to reconcile its "
                    + "replicas: try again")
        }
    }

    /// Waits, up to the timeout of a write, until the leader decides whether a replica is a member.
    ///
    /// A decision is often pending because the tool's previous call replaced another replica.
    func awaitRole(of volume: Volume) async throws {
        let deadline = ContinuousClock.now + ReplicaHost.changeTimeout
        while service.replicas.role(of: volume) == .undecided, .now < deadline {
            try await Task.sleep(for: .milliseconds(10))
        }
    }
}

/// What a replica does when a tool tells it to tail another one.
enum TailRule {
    /// The replica has every change that the source has acknowledged.
    case skip
    /// Nothing is known about which replica is newer.
    case apply
    /// The replica is a member and the source is not, so within the cluster the source may be stale.
    case applyFromOtherCluster
}

/// The source server of each replica that a tool copied here and that became a member.
final class JoinedReplicas: Sendable {
    private let sources = Mutex<[VolumeID: PeerAddress]>([:])

    subscript(id: VolumeID) -> PeerAddress? {
        get { sources.withLock { $0[id] } }
        set { sources.withLock { $0[id] = newValue } }
    }
}
