import Allocation
import Model
import ReplicaControl

/// Chooses the volumes that move to another disk type before they are old enough, because their
/// disk is filling.
///
/// Only a volume whose rule has such a move is chosen. If it has no other disk type to go to, it
/// moves to the object store instead, provided that its rule has that step.
package struct EarlyMoves: Sendable {
    /// The number of volumes after which a survey stops, and leaves the other servers to the next
    /// one.
    private static let surveyLimit = 2048
    /// The number of volumes that cannot move after which a survey gives up on a disk.
    private static let attemptLimit = 16
    /// How long a server stays in ``servers`` after volumes were last chosen on it.
    private static let memory = Duration.seconds(300)

    /// For each chosen volume, the kind of job that frees the disk.
    private var chosen: [ServerKey: [VolumeID: Job.Kind]] = [:]
    private var chosenAt: [ServerKey: Duration] = [:]
    /// The server with which the next survey begins.
    private var nextServer: ServerKey = 0

    /// The servers on which volumes have recently been chosen.
    package var servers: [ServerKey] { chosenAt.keys.sorted() }

    /// Returns whether a volume has been chosen for a job of this kind.
    func contains(_ set: ReplicaSet, for kind: Job.Kind) -> Bool {
        !chosen.isEmpty && set.members.contains { chosen[$0.server.key]?[set.id] == kind }
    }

    /// Renews the choice for the next servers, and returns the volumes that were not chosen before.
    mutating func survey(_ planner: Planner<some ClusterMap>) -> [VolumeID] {
        let map = planner.map
        let now = planner.conditions.now
        chosenAt = chosenAt.filter { now - $0.value < Self.memory }
        chosen = chosen.filter { chosenAt[$0.key] != nil }
        let targets = map.catalog.rules.moveTargets
        let hasTier = map.catalog.rules.hasTierStep
        guard !planner.conditions.isWarmingUp, hasTier || !targets.isEmpty else { return [] }
        var added = [VolumeID]()
        var examined = 0
        for server in map.connectedServers where server.key >= nextServer {
            guard examined < Self.surveyLimit else {
                nextServer = server.key
                return added
            }
            let filling = server.diskTypes.filter { hasTier || targets != [$0] }
                .flatMap { DiskFill.all(on: server, diskType: $0, map) }.filter(\.isFilling)
            let ids = filling.isEmpty ? [] : map.volumes(on: server.key)
            let replicas = ids.flatMap(map.replicas).filter { $0.server.key == server.key }
            let oldest = filling.flatMap { Self.oldest(of: replicas, on: $0, planner) }
            added += oldest.map(\.id).filter { chosen[server.key]?[$0] == nil }
            let kinds = Dictionary(oldest.map { ($0.id, $0.kind) }) { first, _ in first }
            chosen[server.key] = kinds.isEmpty ? nil : kinds
            if !oldest.isEmpty { chosenAt[server.key] = now }
            examined += ids.count
        }
        nextServer = 0
        return added
    }

    /// Returns as many of a disk's movable volumes as have to leave it, the oldest first.
    private static func oldest(
        of replicas: [ObservedReplica], on disk: DiskFill, _ planner: Planner<some ClusterMap>
    ) -> [(id: VolumeID, kind: Job.Kind)] {
        func step(_ replica: ObservedReplica) -> Job.Kind? {
            let rule = planner.map.catalog.rules.rule(for: replica.info.collection)
            if let type = rule?.moveTo, type != replica.diskType { return .migrate }
            return rule?.tierAfterSeconds == nil ? nil : .tier
        }
        let candidates = replicas.filter { replica in
            disk.directories.contains(replica.directory) && replica.base == nil
                && replica.info.files > 0
                && step(replica) != nil
        }.sorted { ($0.info.modifiedAtSecond, $0.info.id) < ($1.info.modifiedAtSecond, $1.info.id) }
        var ids: [(id: VolumeID, kind: Job.Kind)] = []
        var excess = disk.excess
        var failures = 0
        for replica in candidates where excess > 0 && failures < attemptLimit {
            // A small volume frees next to nothing, and the volume that replaces it would soon have
            // to leave too.
            guard let kind = step(replica), let set = ReplicaSet(replica.info.id, in: planner.map),
                !Intake(set, in: planner.map).isSmall
            else { continue }
            guard
                planner.scheduler.running[set.id]?.kind == kind
                    || LifeCycle(planner: planner, set: set).canTake(kind)
            else {
                failures += 1
                continue
            }
            ids.append((set.id, kind))
            excess -= Double(replica.localSize)
        }
        return ids
    }
}
