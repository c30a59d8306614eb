import Allocation
import Model
import ReplicaControl

/// Decides which servers can receive a replica, and which of them is best.
struct Targets<Map: ClusterMap> {
    let planner: Planner<Map>

    /// Chooses the server for a new replica, which will join the replicas in `staying`.
    ///
    /// The server must be in a location that the replication setting, or `relocation` if given,
    /// still needs. Servers in the data center `center` are preferred, and then emptier ones.
    ///
    /// With `mustComplete`, this throws unless all other missing replicas could be placed too. SeaweedFS
    /// is eligible only with `allowsSeaweedFS`, and only servers in `centers` are if that is given.
    /// The servers in `planned` are going to get a replica too. A refusal lists `otherReasons` first.
    func choose(
        for set: ReplicaSet, staying: [ObservedReplica], near center: String, mustComplete: Bool,
        allowsSeaweedFS: Bool = false, toward relocation: Relocation? = nil,
        within centers: [String]? = nil,
        planned: [ConnectedServer] = [], otherReasons: [String] = []
    ) throws(Obstacle) -> ConnectedServer {
        let replication = set.row.replication
        let places = staying.map(\.server.location) + planned.map(\.location)
        let fit = replication.fit(places)
        let pool = planner.map.connectedServers.filter { server in
            whyIneligible(server, for: set) == nil && (allowsSeaweedFS || server.isWeed)
                && centers?.contains(server.location.dataCenter) != false
                && !planned.contains { $0.key == server.key }
        }
        let wanted = pool.filter {
            relocation?.wants($0.location, beside: places)
                ?? (replication.fit(places + [$0.location]) > fit)
        }
        let ranked = wanted.map { server in
            let rest = pool.filter { $0.key != server.key }.map(\.location)
            let completes =
                relocation != nil || fit + 1 == replication.copies
                || replication.canComplete(places + [server.location], from: rest)
            let rank = (
                completes ? 0 : 1, server.isWeed ? 0 : 1,
                server.location.dataCenter == center ? 0 : 1
            )
            return (
                server: server, completes: completes, rank: rank,
                tie: self.rank(of: server, for: set, beside: staying)
            )
        }
        guard
            let best = ranked.min(by: { $0.rank == $1.rank ? $0.tie < $1.tie : $0.rank < $1.rank }),
            best.completes || !mustComplete
        else {
            let reasons =
                otherReasons
                + planner.map.connectedServers.filter { server in
                    !set.members.contains { $0.server.key == server.key }
                }.map { server -> String in
                    if let reason = whyIneligible(server, for: set) { return reason }
                    guard allowsSeaweedFS || server.isWeed else { return server.lacksMoves }
                    return wanted.contains { $0.key == server.key }
                        ? "\(server.url) could take one replica, but the others would have no place"
                        : Targets.misplaced(server)
                }
            let hasOneType = planner.map.connectedServers.allSatisfy {
                $0.diskTypes == [set.diskType]
            }
            let advice =
                hasOneType
                ? "add one" : "add one with the disk type \(DiskTypeName.shown(set.diskType))"
            throw Obstacle(
                planner.conditions.isWarmingUp ? .busy : .refused,
                "no eligible server for replication \(replication): "
                    + (reasons.isEmpty ? advice : reasons.listed(8, separator: "; ")))
        }
        return best.server
    }

    /// Returns a sort key for servers that are equally well placed for a new replica; lower is better.
    func rank(of server: ConnectedServer, for set: ReplicaSet, beside staying: [ObservedReplica])
        -> (Int, Int, Int, Int, Int, Double)
    {
        let bytes = set.copySize(isThin: set.isThin)
        let fill = fill(server.key, set.diskType, adding: bytes)
        let room = planner.keeping(.everywhere).room(on: server, for: set)
        let lacksHeadroom =
            room.disks.contains { $0.space.totalBytes > 0 }
            && room.shortage(of: bytes, needsSlot: false) != nil
        return (
            // A server that lost a disk looks empty, but may refuse every copy.
            planner.scheduler.states[set.id]?.failedTargets.firstIndex(of: server.key) ?? -1,
            staying.count(onHostOf: server), lacksHeadroom ? 1 : 0,
            // A copy waits for a busy server rather than filling an idle one.
            fill > DiskFill.high ? 1 : 0,
            planner.scheduler.slots.hasRoom(.transfer, on: server) ? 0 : 1, fill
        )
    }

    /// Returns whether a server can receive a new member, or has a leftover that can become one.
    func canHoldMember(_ server: ConnectedServer, of set: ReplicaSet, asThin: Bool = false) -> Bool
    {
        set.leftovers.contains {
            $0.server.key == server.key && !server.isSilent && !planner.map.isDrained($0)
        }
            || whyIneligible(server, for: set, asThin: asThin) == nil
    }

    /// Throws unless the members and the eligible servers can hold the replicas of a setting.
    func requirePlaces(for set: ReplicaSet, as replication: ReplicaPlacement) throws(Obstacle) {
        let servers = planner.map.connectedServers.filter { server in
            (set.members + set.leftovers).contains { $0.server.key == server.key }
                || whyIneligible(server, for: set) == nil
        }
        let count = replication.fit(servers.map(\.location))
        guard count < replication.copies else { return }
        throw Obstacle(
            .refused,
            "only \(count) of \(replication.copies) replicas can be placed as \(replication) "
                + "requires: add servers, or choose another replication")
    }

    /// Returns the strongest other setting that needs no more replicas than the volume's, and no move.
    func attainableSetting(for set: ReplicaSet) -> ReplicaPlacement {
        let places = set.members.map(\.server.location)
        let provided = ReplicaPlacement(providedBy: places)
        let pool = planner.map.connectedServers.filter { whyIneligible($0, for: set) == nil }
            .map(\.location)
        let settings = (1...UInt8.max).map(ReplicaPlacement.init(stored:)).filter {
            $0.copies > places.count && $0.copies <= set.wanted && $0 != set.row.replication
                && $0.fit(places) == places.count && $0.canComplete(places, from: pool)
        }
        return settings.max { ($0.copies, $0.stored) < ($1.copies, $1.stored) } ?? provided
    }

    static func misplaced(_ server: ConnectedServer) -> String {
        "\(server.url) is in data center \(server.location.dataCenter), rack "
            + "\(server.location.rack), where no replica is wanted"
    }

    /// Returns why a server cannot receive a replica of the volume, ignoring placement rules.
    ///
    /// `asThin` asks about a thin replica even if some members are still full.
    func whyIneligible(_ server: ConnectedServer, for set: ReplicaSet, asThin: Bool = false)
        -> String?
    {
        let url = server.url
        let type = set.diskType
        if server.isSilent { return "\(url) is not responding" }
        if planner.map.isDrained(server) { return "\(url) is being drained" }
        if !server.isWeed, set.isEncoded { return server.lacksErasureCoding }
        if let objection = ReplicaNeeds.objection(
            to: server, at: url, holding: set.row.collection, planner.map.catalog)
        {
            return objection
        }
        if !server.hasObjectStore, set.isTiered { return server.lacksObjectStore }
        if let member = set.linked.first(where: { server.failsWith($0.server) }) {
            return "changes fail between \(url) and \(member.server.url)"
        }
        if let replica = set.replica(on: server.key) {
            let isReusable =
                replica.isWeed && set.isWhole && !planner.map.isDrained(replica)
                && !set.row.isStranded(replica) && replica.diskType == type && !replica.isUnwritable
                && set.leftovers.contains { $0.directory == replica.directory }
            return isReusable ? nil : "\(url) already has a replica"
        }
        if [.opening, .unmounted, .failed].contains(planner.map.absence(of: set.id, on: server.key))
        {
            return "\(url) has a replica that is not open"
        }
        let capacity = planner.map.capacity(of: server.key, diskType: type)
        let incoming = incoming(server.key, type)
        let isThin = asThin || set.isThin
        let bytes = set.copySize(isThin: isThin)
        let needsSlot = set.takesSlot(isThin: isThin)
        guard !capacity.isClosed, !needsSlot || capacity.freeVolumes > incoming.count else {
            guard server.diskTypes.contains(type) else { return server.lacksDisk(type) }
            let shortage =
                capacity.isClosed || capacity.maxVolumes == 0
                ? nil : planner.room(on: server, for: set).shortage(of: bytes, needsSlot: false)
            return "\(url) has no room for another \(DiskTypeName.shown(type)) volume"
                + (shortage.map { " (\($0))" } ?? "")
        }
        let room = planner.room(on: server, for: set, asThin: asThin)
        if let shortage = room.shortage(of: bytes, needsSlot: needsSlot) { return shortage }
        return room.mayDisplaceOtherJob(with: bytes) ? "another job needs the room on \(url)" : nil
    }

    /// Returns the running jobs that are copying a volume to the server.
    private func incoming(_ server: ServerKey, _ diskType: String) -> [Job] {
        let slot = JobSlot(load: .transfer, place: .server(server))
        guard planner.scheduler.slots.count(slot) > 0 else { return [] }
        return planner.scheduler.running.values.filter { job in
            job.target?.key == server && job.diskType == diskType && job.load == .transfer
                && job.shards.isEmpty
                && !planner.map.replicas(of: job.volume).contains { $0.server.key == server }
        }
    }

    /// Returns the fraction of the server's disk space in use once incoming copies have finished.
    func fill(_ server: ServerKey, _ diskType: String, adding bytes: UInt64 = 0) -> Double {
        let capacity = planner.map.capacity(of: server, diskType: diskType)
        let used = Double(capacity.usedBytes)
        let coming = incoming(server, diskType).reduce(bytes) { $0 &+ $1.bytes }
        return (used + Double(coming)) / max(1, used + capacity.room(planner.map.volumeSizeLimit))
    }
}

extension Capacity {
    /// Returns the free bytes, estimated from free volume slots if the server does not report them.
    func room(_ volumeSizeLimit: UInt64) -> Double {
        freeBytes.map { Double($0) } ?? Double(freeVolumes) * Double(volumeSizeLimit)
    }
}
