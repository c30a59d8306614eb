import Allocation
import Model
import ReplicaControl

/// Keeps replicas on full or read-only disks from blocking their volume's changes.
///
/// Such a member is treated like one on a stopped server: it is excluded when a change needs that,
/// and replaced after the repair delay. A volume without changes keeps its protection meanwhile.
struct UnwritableReplicas<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet

    /// How long a member stays in any case, so that uploads which were under way cost no replica.
    ///
    /// A bucket's names need no such time, because a disk that is only low on space takes their records.
    private var graceTime: Duration { self.set.kind.holdsNames ? .zero : .seconds(3) }

    private var now: Duration { planner.conditions.now }

    /// Returns the members to leave out of the epoch that a failed change has asked for.
    func exclusions(_ state: VolumeSchedulingState) -> [DirectoryID] {
        guard let since = state.unwritableSince, now >= since + graceTime,
            set.row.mode == .epochs, set.members.contains(where: { $0.status?.phase == .suspended })
        else { return [] }
        let others = set.responsive.filter { !$0.isUnwritable }
        guard others.count(where: \.isWitness) >= max(2, set.quorum),
            !others.contains(where: \.info.isReadOnly)
        else { return [] }
        return set.members.filter(\.isUnwritable).map(\.directory)
    }

    /// Returns `false` for a non-member that would only fail to catch up, and fill its disk.
    func mayRejoin(_ replica: ObservedReplica) -> Bool {
        // Such a second member would end the writes that a lone one takes.
        if set.row.mode == .single, replica.isUnwritable { return false }
        if planner.scheduler.states[set.id]?.sidelined.contains(replica.directory) == true {
            return false
        }
        guard let member = set.members.first(where: { $0.base?.id == replica.base?.id }),
            member.liveSize > replica.liveSize, let space = planner.map.space(under: replica),
            space.totalBytes > 0
        else { return true }
        return member.liveSize - replica.liveSize <= space.freeBytes
    }

    /// Returns a job that moves a member which has been unwritable for the repair delay.
    func evacuation(_ state: inout VolumeSchedulingState) -> Job? {
        guard let since = state.unwritableSince, let delay = planner.scheduler.settings.repairDelay,
            state.hasReached(since + delay, now: now), state.mayTry(.placement, now: now),
            let member = set.members.first(where: isWorthMoving),
            !set.members.contains(where: planner.map.isDrained),
            (try? planner.preconditions(of: set).requireMovable()) != nil
        else { return nil }
        let set = set.targeting(member.diskType)
        // Only a failing disk endangers the replica, and so may cost another disk its headroom.
        let planner = planner.keeping(canDelete(member) ? .everywhere : .nowhere)
        // A move within the server must delete the old files, and copies them unchecked.
        if canDelete(member), member.info.readOnlyCanDelete, state.errors[.placement] == nil,
            let job = planner.moveWithinServer(.placement, member, of: set)
        {
            return job
        }
        let center = member.server.location.dataCenter
        let target = try? planner.targets.choose(
            for: set, staying: set.members.filter { $0 !== member }, near: center,
            mustComplete: true, within: [center])
        guard var job = target.map({ planner.move(.placement, member, of: set, to: $0) }) else {
            return nil
        }
        if !canDelete(member) {
            job.steps.removeAll { $0 == .remove(member.directory, .proof) }
        }
        return job
    }

    /// Returns whether a copy of the member would take writes.
    private func isWorthMoving(_ member: ObservedReplica) -> Bool {
        guard member.isUnwritable else { return false }
        return planner.map.space(under: member)?.isOpen == false
            || set.members.contains { !$0.info.isReadOnly }
    }

    /// Plans to delete an excluded replica that keeps a repair from its own server.
    ///
    /// That helps if the server has room on another disk, or if a vacuum has made the volume smaller.
    func clearance() -> Job? {
        guard set.lacksOnlyUnwritableReplicas else { return nil }
        let blocking = set.leftovers.first { replica in
            let room = planner.room(on: replica.server, for: set)
            let hasRoom =
                room.shortage(of: set.copySize(), needsSlot: set.takesSlot(isThin: set.isThin))
                == nil
            let hasShrunk = set.replicaSize < replica.localSize / 10 * 9
            return replica.isUnwritable && canDelete(replica) && (hasRoom || hasShrunk)
        }
        var job = blocking.map { planner.cleanup($0, of: set) }
        job?.kind = .repair
        return job
    }

    /// Returns whether a replica's server responds, and its disk lacks at most space.
    func canDelete(_ replica: ObservedReplica) -> Bool {
        guard !replica.server.isSilent else { return false }
        guard replica.isUnwritable, !planner.map.isDrained(replica),
            let space = planner.map.space(under: replica)
        else { return true }
        return space.lacksAtMostSpace
    }

}

extension ClusterMap {
    /// Returns the space of a replica's directory, if its server reports that.
    func space(under replica: ObservedReplica) -> DirectoryRoom? {
        disks(of: replica.server.key, diskType: replica.diskType).first {
            $0.directory == replica.directory
        }?.space
    }
}

extension ObservedReplica {
    /// Whether the replica refuses writes, and neither a mark nor lost data is the reason.
    package var isUnwritable: Bool {
        info.isReadOnly && !isMarkedReadOnly && status?.isIncomplete == false
    }
}

extension ReplicaSet {
    /// Whether the members take changes, and the volume would be whole with its unwritable replicas.
    var lacksOnlyUnwritableReplicas: Bool {
        row.mode == .epochs && isActive && members.count >= max(2, quorum)
            && members.count + leftovers.count(where: \.isUnwritable) >= wanted
    }
}
