import Allocation
import Model
import ReplicaControl

/// A place with room to rewrite a replica in full, as a vacuum, an encode and a decode do.
struct RewriteSite {
    let server: ConnectedServer
    /// The member on that server, or `nil` if a thin replica has to move there first.
    let member: ObservedReplica?
    let claim: RoomClaim

    /// Whether the member can be rewritten where it is.
    var isInPlace: Bool { member != nil && claim.directory == member?.directory }
}

/// Finds room for a full replica: beside a member, on another disk of its server, or elsewhere.
struct RewritePlanner<Map: ClusterMap> {
    let planner: Planner<Map>
    let set: ReplicaSet
    /// Whether the job gives the space back, and so may use what `-minFreeSpace` holds in reserve.
    let isTemporary: Bool

    /// Returns the bytes to be written for a member; a decode leaves a full one as it is.
    ///
    /// A volume without files needs no room, because a server's reserve file holds what is left.
    private func bytes(for member: ObservedReplica) -> UInt64 {
        let isRewritten = member.base != nil || (isTemporary && member.info.deletedByteCount > 0)
        return isRewritten && set.hasFiles ? member.rewrittenSize : 0
    }

    /// The room for a thin replica and its full copy.
    private var totalSize: UInt64 { fullSize + (self.set.members.map(\.movedSize).max() ?? 0) }
    private var fullSize: UInt64 { self.set.members.map(\.rewrittenSize).max() ?? 0 }

    private func room(on server: ConnectedServer) -> Room { Room(of: server, for: set, planner) }

    /// Returns a member's own directory, whether or not it has room.
    func home(of member: ObservedReplica) -> RewriteSite {
        let claim = RoomClaim(
            bytes(for: member), on: member.server.key, in: member.directory, for: set)
        return RewriteSite(server: member.server, member: member, claim: claim)
    }

    /// Returns the sites on a member's server, its own directory first.
    func sites(for member: ObservedReplica) -> [RewriteSite] {
        let bytes = bytes(for: member)
        let room = room(on: member.server)
        guard bytes > 0, let own = room.disk(member.directory)?.space else {
            return [home(of: member)]
        }
        var sites =
            (isTemporary ? own.freeBytes : own.usableBytes) > bytes ? [home(of: member)] : []
        let other = room.roomiest(needsSlot: set.takesSlot(isThin: member.base != nil)) {
            $0.space.fileSystem != own.fileSystem
        }
        if let other, other.space.usableBytes > bytes + member.movedSize,
            planner.canMoveWithinServer(member, of: set)
        {
            let claim = RoomClaim(
                bytes + member.movedSize, on: member.server.key, in: other.directory, for: set)
            sites.append(RewriteSite(server: member.server, member: member, claim: claim))
        }
        return sites
    }

    /// The sites on servers without a member, to which a thin replica is quickly moved.
    var otherServers: [RewriteSite] {
        let set = self.set
        guard set.isThin, (try? planner.preconditions(of: set).requireMovable()) != nil else {
            return []
        }
        let bytes = totalSize
        return planner.map.connectedServers.filter {
            planner.targets.whyIneligible($0, for: set) == nil
                && room(on: $0).shortage(of: bytes, needsSlot: false) == nil
        }
        .sorted {
            planner.targets.rank(of: $0, for: set, beside: [])
                < planner.targets.rank(of: $1, for: set, beside: [])
        }
        .map { RewriteSite(server: $0, member: nil, claim: RoomClaim(bytes, on: $0.key, for: set)) }
    }

    /// Plans to bring a member to a site, and then to go on toward `goal`.
    ///
    /// If the site's server has no member, one of the `spare` members moves there.
    func move(to site: RewriteSite, spare: [ObservedReplica], _ kind: Job.Kind, then goal: Goal)
        -> Job
    {
        var job: Job
        if let member = site.member, let directory = site.claim.directory {
            job = planner.move(kind, member, of: set, toDirectory: directory)
        } else {
            let member = set.replaced(by: site.server, among: spare)
            job = planner.move(kind, member, of: set, to: site.server)
        }
        job.steps.append(.plan(goal))
        return job
    }

    /// Returns the refusal of a job that finds no room for `what`.
    func shortage(for what: String) -> Obstacle {
        let reasons = planner.map.connectedServers.compactMap {
            room(on: $0).shortage(of: totalSize, needsSlot: false)
        }
        return Obstacle(
            planner.conditions.isWarmingUp ? .busy : .refused,
            "volume \(set.id) needs room for \(what) of \(Quantity.size(fullSize)): free some space, "
                + "or add a disk"
                + (reasons.isEmpty ? "" : " (\(reasons.listed(8, separator: "; ")))"))
    }
}
