import Allocation
import Model
import Wire

/// How far the move of a volume is.
enum MoveStage: Sendable {
    /// A copy is being made; the volume goes on as before.
    case copying
    /// Its changes stop for a moment.
    case switching
}

extension VolumeEntry {
    /// Whether it is on its way to another server.
    var isMoving: Bool { move != nil }
}

/// Volumes that go from one server to another.
extension Topology {
    /// Notes how far a move is; `nil` when it is over.
    ///
    /// Where others of its kind take files, a volume gets none while it switches: what is written to it then has
    /// to wait.
    mutating func setMoving(_ id: VolumeID, _ stage: MoveStage?) {
        guard let entry = volumes[id] else { return }
        let hasOthers = layouts[entry.layout].slots.contains { $0.volume != id }
        volumes[id]?.move = stage == .switching && !hasOthers ? .copying : stage
        refresh(id)
    }

    /// Why a copy of a volume cannot be moved away now; `nil` when it can.
    func moveObstacle(_ id: VolumeID, from source: ServerKey) -> String? {
        guard let entry = volumes[id] else { return "the volume is not on any connected server" }
        let url = servers[source]?.url ?? "that server"
        let current = current(entry)
        if id > acceptedVolumeID { return "\(UnwritableReason.idNotAccepted)" }
        if entry.isVacuuming || entry.isRetiring { return entry.reason?.description }
        if isOld(entry) { return entry.reason?.description }
        guard current.holders.contains(source) else {
            return "\(url) has no current replica of it"
        }
        let want = wantedCopies(entry, current.holders)
        guard current.holders.count >= want else {
            return
                "\(current.holders.count) of \(want) replicas are connected: it must be repaired "
                + "first"
        }
        guard current.holders.count == want else {
            return "it is over-replicated: see /dir/status"
        }
        if let places = servers[source]?.doubles[id] {
            return UnwritableReason.twiceOnServer(server: url, directories: places).description
        }
        return nil
    }

    /// The servers with room for a volume in place of one of its holders, where its replication allows it.
    func moveTargets(
        _ id: VolumeID, from source: ServerKey, now: ContinuousClock.Instant
    ) -> [ServerNode] {
        guard let entry = volumes[id], let info = servers[source]?.volumes[id]?.info else {
            return []
        }
        let places = current(entry).holders.filter { $0 != source }.compactMap { servers[$0] }
            .map { ($0.dataCenter, $0.rack) }
        return servers.values.filter { server in
            hasRoom(server, for: info, now: now) && !entry.holders.contains(server.key)
                && info.replication.allows(places + [(server.dataCenter, server.rack)])
        }
    }

    /// Whether a server can take another copy.
    func hasRoom(
        _ server: ServerNode, for volume: VolumeInfo, now: ContinuousClock.Instant
    ) -> Bool {
        let type = LayoutKey.canonical(volume.diskType)
        return server.free(type) > 0
            && server.diskSpace[type].map { $0.free > volume.size } ?? true
            && server.avoidedUntil.map { $0 <= now } ?? true
    }

    /// Whose copies count when a volume has gone from one server to another; `nil` when one that it needs is not
    /// connected.
    func marks(
        of id: VolumeID, from source: ServerKey, to target: ServerKey
    ) -> [PlaceID]? {
        guard let entry = volumes[id], entry.holders.contains(target), isOld(target, in: entry),
            moveObstacle(id, from: source) == nil
        else { return nil }
        let holders = current(entry).holders.filter { $0 != source } + [target]
        return holders.compactMap { servers[$0]?.mark(of: id) }
    }

    /// The masters have agreed on it: the copy on one server counts, and that on the other does not.
    mutating func moved(
        _ id: VolumeID, from source: ServerKey, to target: ServerKey, _ marks: [PlaceID]
    ) {
        known.set(marks, of: id)
        guard var entry = volumes[id] else { return }
        let shown = shownHolders(entry)
        if let server = servers[target] { entry.old[server.id] = nil }
        if let server = servers[source], entry.holders.contains(source) {
            entry.strangers.remove(server.id)
            // it had all that the new one has, and nothing since
            entry.old[server.id] = .spare
        }
        countArrival(&entry)
        put(entry, shownBefore: shown)
        refresh(id)
    }

    /// What becomes of a copy whose changes wait although no master moves it: a leader was lost in the middle.
    func fate(of id: VolumeID, heldBy key: ServerKey) -> HeldFate {
        guard let entry = volumes[id], entry.holders.contains(key) else { return .unknown }
        if !isOld(key, in: entry) { return .goesOn }
        let others = current(entry).holders
        guard !isOld(entry), others.count >= wantedCopies(entry, others) else { return .unknown }
        return .isExtra(doubtful(key, entry, beside: others))
    }
}

/// What becomes of a copy whose changes wait.
enum HeldFate {
    /// It counts.
    case goesOn
    /// Others count in its place, and there are enough.
    case isExtra(DoubtfulCopy?)
    /// That shows when other servers have reported.
    case unknown
}
