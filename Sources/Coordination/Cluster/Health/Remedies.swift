import Allocation
package import Model
package import ReplicaControl

/// Suggests the commands that resolve a volume's health issues, in the order to run them.
///
/// `weed cluster status` prints the commands, and the cluster simulator runs them to test them.
package struct Remedies<Map: ClusterMap> {
    private let planner: Planner<Map>

    package init(_ map: Map, _ scheduler: Scheduler, _ conditions: Conditions) {
        planner = Planner(map: map, conditions: conditions, scheduler: scheduler)
    }

    /// Returns the commands that resolve an issue.
    ///
    /// The list is empty if the issue is transient or no command resolves it.
    package func commands(for issue: VolumeIssue, of volume: VolumeHealth) -> [JobRequest] {
        let set = volume.set
        let server = issue.directory.flatMap(set.replica(in:))?.server.key
        switch issue.kind {
        case .lost:
            return set.hasEnoughShardsToSalvage ? [.decode(force: true)] : [.forget]
        case .shardsLost, .shardsMissing, .shardDamaged, .shardsMisplaced, .converting,
            .unlistedShards:
            return ShardRemedies(planner, volume).command(for: issue.kind).map { [$0] } ?? []
        case .objectsLost:
            // A member that can read them shows that the others have the wrong bucket.
            let isCertain = set.members.allSatisfy {
                $0.base?.kind != .objects || $0.status?.objectFault?.isLoss == true
            }
            guard isCertain else { return [] }
            // A stranded member's objects were pruned, and the missing members have the current ones.
            return set.members.contains(where: set.row.isStranded)
                ? withAllMembers(set, .decode(force: true)) : [.decode(force: true)]
        case .onlyStale: return newestReplica(of: set).map { [.accept($0.server.key)] } ?? []
        case .underReplicated: return completion(of: volume)
        case .inactive: return !set.hasSource && !set.missing.isEmpty ? [.accept(nil)] : []
        case .diverged: return withAllMembers(set, .merge(including: nil))
        case .uniqueFiles where ShardRemedies(planner, volume).isBeyondMerging(issue.directory):
            return server.map { [.remove($0, .force, isTool: false)] } ?? []
        case .uniqueFiles: return withAllMembers(set, .merge(including: server))
        case .overReplicated:
            // An encoded volume cannot be lowered to one replica, so its setting has to follow.
            let provided = ReplicaPlacement(providedBy: set.members.map(\.server.location))
            return resize(
                set,
                to: set.isEncoded && !set.isTiered && set.wanted == 1
                    ? provided : set.row.replication)
        case .misplaced:
            guard set.isWhole, volume.job == nil,
                case .failure(let obstacle) = Result(catching: { () throws(Obstacle) in
                    try planner.correctPlacement(of: set)
                }), obstacle.kind == .refused, !set.row.hasDiverged
            else { return [] }
            return makeRoom(in: volume)
        case .stale, .orphan:
            guard let server else { return [] }
            let removal = JobRequest.remove(server, .proof, isTool: false)
            return set.isLive && !set.hasSource ? withAllMembers(set, removal) : [removal]
        default: return []
        }
    }

    /// Returns the command that deletes an unopenable replica, so that it can be copied again.
    package func removal(ofUnopenable id: VolumeID, on server: ServerKey) -> JobRequest {
        guard let set = ReplicaSet(id, in: planner.map),
            set.replicas.contains(where: { $0.server?.key == server && !$0.hasVanished })
        else { return .discard(server) }
        let isProofPossible = UnopenableReplicas(planner: planner, set: set).isProofPossible
        return .remove(server, isProofPossible ? .proof : .force, isTool: false)
    }

    /// Returns the commands for an under-replicated volume.
    ///
    /// This is normally a repair. If no server can take a new replica, ``makeRoom(in:)`` decides.
    private func completion(of volume: VolumeHealth) -> [JobRequest] {
        let repair = repair(of: volume)
        // The leader repairs by itself once the connected replicas are accepted.
        return volume.mayBeStale && repair == [.repair] ? [.accept(nil)] : repair
    }

    private func repair(of volume: VolumeHealth) -> [JobRequest] {
        // The target of a running copy is no longer eligible for another. An encode, too, ends with copies.
        if let job = volume.job,
            job.kind.isRepair || (volume.set.row.isResizing && job.target != nil)
        {
            return [.repair]
        }
        do throws(Obstacle) {
            let set = volume.set
            guard EncodingPlanner(planner: planner, set: set).removalOfStranded() == nil else {
                return [.repair]
            }
            _ =
                volume.mayBeStale
                ? try planner.repair(set)
                : set.isEncoded
                    ? try planner.replacement(in: set) : try planner.plan(.repair, for: set.id)
        } catch {
            if error.kind == .refused { return makeRoom(in: volume) }
        }
        return [.repair]
    }

    /// Returns the commands for a volume that needs a new replica when no server can take one.
    ///
    /// If an unlisted replica occupies a server, the commands merge or remove that replica.
    /// Otherwise they change the replication setting to one that the servers can satisfy.
    private func makeRoom(in volume: VolumeHealth) -> [JobRequest] {
        let set = volume.set
        for issue in volume.issues where [.uniqueFiles, .stale].contains(issue.kind) {
            guard set.unlisted.contains(where: { $0.directory == issue.directory }) else {
                continue
            }
            return commands(for: issue, of: volume)
        }
        guard !volume.has(.uncompared) else { return [] }
        // The shards need another server anyway, and a lower setting would outlast its absence.
        if set.members.count > 1, set.shardSets.contains(where: lacksServers) { return [] }
        return resize(set, to: planner.targets.attainableSetting(for: set))
    }

    private func lacksServers(for shards: ShardSet) -> Bool {
        Protection.limit(of: shards.ratio, over: planner.map.connectedServers.count) < 1
    }

    private func resize(_ set: ReplicaSet, to replication: ReplicaPlacement) -> [JobRequest] {
        guard set.row.hasDiverged else { return withAllMembers(set, .setReplication(replication)) }
        return withAllMembers(set, .merge(including: nil)) + [.setReplication(replication)]
    }

    /// Returns `command`, preceded by `accept` if members are missing.
    ///
    /// `command` requires every member to be connected, and `accept` drops the missing ones.
    private func withAllMembers(_ set: ReplicaSet, _ command: JobRequest) -> [JobRequest] {
        set.lacksMembers ? [.accept(nil), command] : [command]
    }

    private func newestReplica(of set: ReplicaSet) -> ObservedReplica? {
        func age(_ replica: ObservedReplica) -> (Epoch, Int64) {
            let stored = replica.status.flatMap {
                ReplicaEvidence.storedEpoch($0, authority: set.authority)
            }
            return (stored ?? 0, replica.info.modifiedAtSecond)
        }
        return set.replicas.compactMap(\.observed).max { age($0) < age($1) }
    }
}
