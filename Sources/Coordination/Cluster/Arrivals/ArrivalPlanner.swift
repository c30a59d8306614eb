import Allocation
import Model
import ReplicaControl

/// Decides whether the copy of a volume into the cluster may begin, or has to wait for room.
///
/// A step is a job that a rule starts: a move to another disk type, an encode or a tiering. A copy
/// arrives as full replicas, and only a disk with room to spare can take its steps. So a volume
/// begins at once only while that room is left. Otherwise it waits for earlier volumes to take
/// their steps, which frees room.
///
/// An *arrival* is such a copy, made by a mirror or a restore. It is *held* while it is being
/// written, and *recent* until heartbeats can be expected to show all of it. A *slot* is a server's
/// capacity for one volume.
struct ArrivalPlanner<Map: ClusterMap> {
    /// The room that a disk must have, as a multiple of the size of a replica.
    private enum Margin: UInt64, CaseIterable {
        /// Room for one replica more than a step needs, so that several steps can run beside the
        /// copies.
        case ample = 4
        /// Room for the replica, the reserve to vacuum it, and its shards with their reserve.
        case forStep = 3
        /// Room for the replica alone.
        case bare = 1
    }

    /// If no server has more free slots than this, the servers with the most are preferred.
    private static var scarceSlots: Int { 16 }

    private let planner: Planner<Map>
    private let volume: ArrivingVolume
    private let settings: ArrivalSettings
    let destination: Destination
    /// The other volumes that are arriving, or have recently arrived.
    private let entries: [ArrivalTable.Entry]
    /// The room on the servers that could get the volume, less the size of the other arrivals.
    ///
    /// The room that running steps have claimed is not deducted, because the margins cover it.
    private var rooms: [Room] = []

    private var now: Duration { planner.conditions.now }

    init(_ planner: Planner<Map>, for volume: ArrivingVolume, _ settings: ArrivalSettings) {
        self.planner = planner
        self.volume = volume
        self.settings = settings
        destination = Destination(of: volume, settings)
        entries = planner.scheduler.arrivals.entries.filter { $0.volume.id != volume.id }
        let type = destination.firstDiskType
        rooms = (settings.servers[type] ?? []).map {
            Room(of: $0, diskType: type, planner.map)
        }
        for entry in entries where entry.isRecent(at: now) { deduct(entry) }
    }

    /// Deducts another arrival's size from the servers that have its replicas, or may get them.
    private mutating func deduct(_ entry: ArrivalTable.Entry) {
        let other = Destination(of: entry.volume, settings)
        let set = ReplicaSet(entry.volume.id, in: planner.map)
        guard other.firstDiskType == destination.firstDiskType, set?.isEncoded != true else {
            return
        }
        let members = set?.members ?? []
        // Until a replica is placed, it may go to any server.
        let isUnplaced = entry.isHeld(at: now) && members.count < other.replication.copies
        for index in rooms.indices {
            let key = rooms[index].server.key
            let member = members.first { $0.server.key == key }
            guard member != nil || isUnplaced else { continue }
            // The whole size is deducted, because the last heartbeat may not include what has been
            // written.
            let claim = RoomClaim(
                entry.volume.bytes, on: key, in: member?.directory, diskType: other.firstDiskType)
            rooms[index].take(member == nil ? claim.reserving(for: entry.volume.id) : claim)
        }
    }

    /// Returns the servers that have room for a replica with a margin.
    ///
    /// The result is `nil` if they are too few, or in too few places, for the volume's replication.
    private func servers(with margin: Margin) -> [ConnectedServer]? {
        // The margin uses the size of the largest arrival, whose step needs its room too.
        let largest = entries.map(\.volume.replicaSize).reduce(volume.replicaSize, max)
        let bytes = volume.replicaSize + (margin.rawValue - 1) * largest
        // A step needs a second free slot for the shards.
        let slots = margin == .bare ? 1 : 2
        let found = rooms.filter { room in
            let disk = room.roomiest(needsSlot: true) { $0.freeSlots >= slots }
            return (disk?.space.usableBytes ?? 0) >= bytes
        }.map(\.server)
        return canPlace(on: found) ? found : nil
    }

    /// The servers that should get the replicas, or `nil` if any may.
    var preferredServers: [ConnectedServer]? {
        let roomy = Margin.allCases.lazy.compactMap(servers).first
        guard areSlotsScarce else { return roomy }
        return withMostSlots(among: roomy ?? rooms.map(\.server)) ?? roomy
    }

    /// Whether a random choice could leave the last slots on too few servers for the replication.
    private var areSlotsScarce: Bool {
        rooms.map(\.server).allSatisfy {
            freeSlots(of: $0) <= Self.scarceSlots
                && !planner.map.mayAddSlots(on: $0.key, diskType: destination.firstDiskType)
        }
    }

    private func freeSlots(of server: ConnectedServer) -> Int {
        planner.map.capacity(of: server.key, diskType: destination.firstDiskType).freeVolumes
    }

    /// Returns the fewest servers with the most free slots that can take the volume.
    private func withMostSlots(among servers: [ConnectedServer]) -> [ConnectedServer]? {
        let ranked = servers.filter { freeSlots(of: $0) > 0 }
            .sorted { freeSlots(of: $0) > freeSlots(of: $1) }
        return ranked.indices.lazy.map { Array(ranked[...$0]) }.first(where: canPlace)
    }

    /// Whether another copy has been admitted, and its volume has not been created yet.
    private var isPlacementPending: Bool {
        entries.contains {
            $0.isHeld(at: now) && !$0.volume.isStalled
                && planner.map.replicas(of: $0.volume.id).isEmpty
        }
    }

    /// Returns whether the servers span enough racks and data centers for the replication.
    ///
    /// Each server is given one byte of room, so that only the locations decide whether anything
    /// fits.
    private func canPlace(on servers: [ConnectedServer]) -> Bool {
        Spread.bytes(destination.replication, on: servers.map { ($0.location, 1) }) > 0
    }

    /// Returns a reply that makes the volume wait, or `nil` if it may begin.
    ///
    /// `remainingBytes` is the size of all volumes that the copier has not begun, including this
    /// one. The reply's `delay` is the reason as text, which is empty if there is no step to name.
    /// The caller fills in its `count`.
    ///
    /// Without ample room, the volume waits for whatever may free room or correct the figures:
    /// first a step that is running or about to run, then other copies and heartbeats. A blocked
    /// step is reported last, because it may need an operator.
    ///
    /// With nothing to wait for, a volume begins even if it does not seem to fit. Its size is only
    /// an estimate, and the servers refuse what they have no room for.
    func delay(remainingBytes: UInt64) -> ArrivalReply? {
        // A new leader does not know the free room until its servers have reconnected.
        guard !planner.conditions.isWarmingUp else { return ArrivalReply(count: 0) }
        // Two volumes that are placed at once would both choose the servers with the most slots.
        if isPlacementPending, areSlotsScarce { return ArrivalReply(count: 0) }
        guard servers(with: .ample) == nil else { return nil }
        var delay = ArrivalReply(count: 0)
        let isArriving = entries.contains { $0.isHeld(at: now) && !$0.volume.isStalled }
        // `needsSteps` is true if the rest of the copy, plus one spare volume, exceeds the free
        // room. Steps of unrelated volumes may never end, so only such a copy waits for them.
        let needsSteps =
            remainingBytes &+ volume.replicaSize
            > Spread.bytes(
                destination.replication, on: rooms.map { ($0.server.location, $0.usableBytes) })
        let running = planner.scheduler.runningSteps.first {
            needsSteps || planner.scheduler.arrivals[$0.volume] != nil
        }
        if let id = running?.volume ?? entries.first(where: awaitsStep)?.volume.id {
            delay.delay =
                "volume \(volume.id) waits for room, until volume \(id) has been encoded, moved or tiered"
            return delay
        }
        let blocked = planner.scheduler.blockedSteps.first
        let hasJustArrived = entries.contains { !$0.isHeld(at: now) && $0.isRecent(at: now) }
        // Room is short, so volumes are copied one at a time, unless the other copy has stalled.
        if isArriving { return delay }
        // Heartbeats may not show yet that the ended step has freed room for the blocked one.
        if hasStepJustEnded, blocked != nil { return delay }
        // The volume does not fit, but heartbeats may not show yet what a step has freed, or that a
        // copy makes an early move due.
        if hasStepJustEnded || hasJustArrived, servers(with: .bare) == nil { return delay }
        // The last room is kept for a blocked step, because without it the step could never run.
        guard needsSteps, servers(with: .forStep) == nil, let blocked else { return nil }
        delay.isBlocked = true
        delay.delay =
            "volume \(volume.id) needs room that volume \(blocked.volume) would free, "
            + "but the step of its rule cannot run: \(blocked.reason)"
        return delay
    }

    /// Returns whether a volume has arrived, and is about to take a step.
    private func awaitsStep(_ entry: ArrivalTable.Entry) -> Bool {
        guard !entry.isHeld(at: now), let set = ReplicaSet(entry.volume.id, in: planner.map),
            set.isLive, planner.scheduler.states[set.id]?.blockedStep == nil
        else { return false }
        let lifeCycle = LifeCycle(planner: planner, set: set)
        if let step = lifeCycle.dueStep { return lifeCycle.obstacle(to: step) == nil }
        // The heartbeat with the volume's age may still be under way.
        let expected = Destination(of: entry.volume, settings)
        return entry.isRecent(at: now) && !set.isEncoded
            && (expected.form != .plain || expected.obstacle != nil)
    }

    /// Whether a step has ended so recently that heartbeats may not show the room that it has
    /// freed.
    private var hasStepJustEnded: Bool {
        let since = now - RoomClaims.reportDelay
        return planner.scheduler.ended.reversed().prefix { ($0.endedAt ?? since) > since }
            .contains(where: \.kind.policy.isRuleStep)
    }
}
