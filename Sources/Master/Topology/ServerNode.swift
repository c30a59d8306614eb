import Allocation
import Model
import Wire

/// A volume as one server has it.
struct HeldVolume {
    /// How long a volume that the master made may be missing in a server's lists: a list may be
    /// older than the volume.
    static let freshness = Duration.seconds(10)

    var info: VolumeInfo
    /// Until when lists may leave it out; `nil` once the server has named it.
    var freshUntil: ContinuousClock.Instant?
}

/// A connected volume server.
struct ServerNode {
    let key: ServerKey
    let id: String
    private(set) var url: String
    private(set) var publicURL: String
    private(set) var grpcPort: Int
    private(set) var dataCenter: String
    private(set) var rack: String
    /// Lasting ids of its data directories.
    private(set) var directories: Set<String> = []
    /// Their ids in the order of ``VolumeInfo/diskID``, empty for those that it cannot use.
    private(set) var disks: [String] = []
    /// Their paths in the same order; empty when it does not tell.
    private(set) var paths: [String] = []
    /// Volumes whose changes wait there for the end of a move.
    var held: Set<VolumeID> = []
    /// What of it volumes leave for good.
    var drained: [DrainPlace] = []
    /// Ids of the directories that it puts no new volumes into, as it said last.
    private(set) var closed: Set<String> = []
    /// It is about to stop, and names no volumes whatever it has.
    private(set) var isLeaving = false
    /// Volumes that it had when it connected and did not serve yet.
    private(set) var opening: Set<VolumeID> = []
    /// How many volumes it may hold, by disk type.
    private(set) var maxVolumes: [String: Int] = [:]
    /// The same for each of its directories, by ``VolumeInfo/diskID``, as it said last.
    private(set) var directorySlots: [UInt32: DirectorySlots] = [:]
    /// Bytes of its disks, by disk type, as it said last.
    private(set) var diskSpace: [String: DiskSpace] = [:]
    /// Volumes being made on it, by disk type.
    private(set) var pending: [String: Int] = [:]
    /// Volumes on it, by disk type.
    private(set) var used: [String: Int] = [:]
    /// Bytes of the volumes on it, by disk type.
    private(set) var usedBytes: [String: UInt64] = [:]
    private(set) var volumes: [VolumeID: HeldVolume] = [:]
    /// What it had when it last said that it has nothing.
    private(set) var lastVolumes: [VolumeID: HeldVolume] = [:]
    /// Its shards of erasure-coded volumes.
    private(set) var shards = HeldShards()
    /// Volumes that it has more than once, with the numbers of their directories.
    private(set) var doubles: [VolumeID: [UInt32]] = [:]
    /// Why directories take no new volumes.
    private(set) var problems: [String: String] = [:]
    /// It takes no new volumes for as long as its operator says.
    private(set) var isInMaintenance = false
    /// It remembers this cluster, so its volumes are this cluster's.
    private(set) var isKnown = false
    var link: ServerLink
    /// When it connected.
    let since: ContinuousClock.Instant
    /// Volumes that it had when it was connected before.
    let returned: Set<VolumeID>
    /// Where clients send files that go to it.
    private(set) var target: AssignTarget
    /// A copy of a volume is being compacted on it.
    var isVacuuming = false
    /// Volumes are rather made elsewhere until then, because it could not make one.
    var avoidedUntil: ContinuousClock.Instant?
    /// Why it could not.
    var avoidedFor = ""

    static let defaultDataCenter = "DefaultDataCenter"
    static let defaultRack = "DefaultRack"
    /// Volumes of one disk type that a server may claim to have room for.
    static let slotLimit = 1 << 24

    init(
        key: ServerKey, identity: ServerIdentity, link: ServerLink, since: ContinuousClock.Instant,
        returned: Set<VolumeID>
    ) {
        self.key = key
        self.returned = returned
        self.since = since
        self.link = link
        id = identity.id
        url = identity.url
        publicURL = identity.publicURL
        grpcPort = identity.grpcPort
        dataCenter = ""
        rack = ""
        target = AssignTarget(server: key, url: identity.url, publicURL: identity.publicURL)
    }

    var peer: any VolumeServerPeer { link.peer }

    /// How those see it who look for volumes.
    var location: ServerLocation {
        ServerLocation(
            url: url, publicURL: publicURL, dataCenter: dataCenter, grpcPort: grpcPort)
    }

    /// Takes everything from a message but its volumes.
    ///
    /// Returns whether answers to clients change.
    mutating func update(_ beat: Heartbeat) -> Bool {
        let server = beat.server
        let center = server.dataCenter.isEmpty ? ServerNode.defaultDataCenter : server.dataCenter
        let newRack = server.rack.isEmpty ? ServerNode.defaultRack : server.rack
        let newPublic = server.publicURL.isEmpty ? server.url : server.publicURL
        let changed =
            (url, publicURL, grpcPort) != (server.url, newPublic, server.grpcPort)
            || (dataCenter, rack) != (center, newRack)
        if changed {
            url = server.url
            publicURL = newPublic
            grpcPort = server.grpcPort
            dataCenter = center
            rack = newRack
            target = AssignTarget(
                server: key, url: url, publicURL: publicURL, dataCenter: dataCenter,
                grpcPort: grpcPort)
        }
        directories = server.directories
        disks = server.disks
        // any other cluster's name is refused
        if !beat.topologyID.isEmpty { isKnown = true }
        if let reported = beat.problems { problems = reported }
        if let flag = beat.isInMaintenance { isInMaintenance = flag }
        if let volumes = beat.held { held = volumes }
        if let ids = beat.closed { closed = ids.intersection(directories) }
        if let list = beat.volumes { isLeaving = list.isEmpty && beat.maxVolumes.isEmpty }
        if !beat.paths.isEmpty { paths = beat.paths }
        if !beat.maxVolumes.isEmpty { setSlots(beat.maxVolumes) }
        if !beat.directorySlots.isEmpty { directorySlots = beat.directorySlots }
        if !beat.diskSpace.isEmpty {
            diskSpace = Dictionary(
                beat.diskSpace.map { (LayoutKey.canonical($0.key), $0.value) }
            ) { first, _ in first }
        }
        return changed
    }

    private mutating func setSlots(_ reported: [String: Int]) {
        // the original's servers say 0 when they do not know yet, ours when a disk takes nothing more
        let isZeroMeant = isKnown || link.connection == ServerLink.inProcess
        var slots: [String: Int] = [:]
        for (type, count) in reported {
            let type = LayoutKey.canonical(type)
            let counted =
                count > 0 || isZeroMeant
                ? min(max(0, count), ServerNode.slotLimit) : (maxVolumes[type] ?? 0)
            slots[type] = min((slots[type] ?? 0) + counted, ServerNode.slotLimit)
        }
        maxVolumes = slots
    }

    // MARK: Slots

    /// Volumes that it can still take, those being made counted; never negative.
    func free(_ diskType: String) -> Int {
        if isInMaintenance || isDrained { return 0 }
        let taken = (used[diskType] ?? 0) + (pending[diskType] ?? 0) + shards.slots(diskType)
        return max(0, (maxVolumes[diskType] ?? 0) - taken)
    }

    /// Slots of every disk type together.
    var slots: (max: Int, free: Int) {
        var total = (max: 0, free: 0)
        for (type, count) in maxVolumes {
            total.max += count
            total.free += free(type)
        }
        return total
    }

    /// The size from which new files should go to other volumes, on a disk too small for many full ones.
    ///
    /// A vacuum needs as much free space as the volume has live data, so one large volume would leave
    /// half of its disk unusable. `nil` when the server does not tell the size of its disks.
    func preferredVolumeSize(_ diskType: String) -> UInt64? {
        guard let total = diskSpace[diskType]?.total, total > 0 else { return nil }
        let directories = directorySlots.values.count {
            LayoutKey.canonical($0.diskType) == diskType
        }
        return max(total / UInt64(max(1, directories)) / 8, 4 << 20)
    }

    mutating func reserve(_ diskType: String) { pending[diskType, default: 0] += 1 }

    mutating func release(_ diskType: String) {
        let left = (pending[diskType] ?? 0) - 1
        pending[diskType] = left > 0 ? left : nil
    }

    /// Why it takes no more volumes of a disk type, or how many it would take; for errors.
    func whyFull(_ diskType: String) -> String {
        let shown = LayoutKey.shown(diskType)
        guard let most = maxVolumes[diskType] else {
            return "\(url) has no \(shown) disk"
        }
        var text = "\(url) has \(used[diskType] ?? 0) of \(most) \(shown) volumes"
        if let making = pending[diskType], making > 0 { text += " and \(making) being created" }
        if most > 0, used[diskType] ?? 0 >= most, problems.isEmpty, !isDrained {
            text += " (the limit of its -max)"
        }
        if isInMaintenance { text += ", it is in maintenance" }
        if isDrained { text += ", it is being drained" }
        if avoidedUntil != nil { text += ", it failed recently: \(avoidedFor)" }
        for (directory, problem) in problems.sorted(by: { $0.key < $1.key }) {
            text += ", \(directory): \(problem)"
        }
        return text
    }

    // MARK: Volumes

    /// Takes the volumes of a message.
    ///
    /// Returns those that came, went or changed.
    mutating func take(_ beat: Heartbeat, now: ContinuousClock.Instant) -> Set<VolumeID> {
        var changed = Set<VolumeID>()
        for id in beat.removed where volumes[id] != nil {
            drop(id)
            changed.insert(id)
        }
        for short in beat.added {
            let info = merged(short)
            if let held = volumes[info.id], held.info == info, held.freshUntil == nil { continue }
            hold(HeldVolume(info: info))
            changed.insert(info.id)
        }
        if let list = beat.volumes {
            if !list.isEmpty || !volumes.isEmpty { lastVolumes = list.isEmpty ? volumes : [:] }
            replace(list, now: now, &changed)
        }
        shards.take(beat)
        return changed
    }

    private mutating func replace(
        _ list: [VolumeInfo], now: ContinuousClock.Instant, _ changed: inout Set<VolumeID>
    ) {
        var reported = Set<VolumeID>(minimumCapacity: list.count)
        var found: [VolumeID: [UInt32]] = [:]
        for info in list {
            guard reported.insert(info.id).inserted else {
                let first = volumes[info.id]?.info.diskID ?? 0
                found[info.id, default: [first]].append(info.diskID)
                continue
            }
            // The report of a volume that grew is the usual case.
            if let held = volumes[info.id], held.info == info, held.freshUntil == nil { continue }
            hold(HeldVolume(info: info))
            changed.insert(info.id)
        }
        for (id, held) in volumes where !reported.contains(id) {
            if let until = held.freshUntil, until > now { continue }
            drop(id)
            changed.insert(id)
        }
        if found != doubles {
            changed.formUnion(found.keys)
            changed.formUnion(doubles.keys.filter { found[$0] == nil })
            doubles = found
        }
    }

    /// A short message about a volume, with what is known of its size.
    private func merged(_ short: VolumeInfo) -> VolumeInfo {
        guard var info = volumes[short.id]?.info, info.collection.isExactly(short.collection) else {
            return short
        }
        info.replication = short.replication
        info.ttl = short.ttl
        info.diskType = short.diskType
        info.diskID = short.diskID
        info.version = short.version
        info.readOnlyReason = short.readOnlyReason
        info.readOnlyCanDelete = short.readOnlyCanDelete
        return info
    }

    /// What its copy is known by where masters agreed whose copies count: its directory, or the server.
    func mark(of id: VolumeID) -> PlaceID {
        let disk = volumes[id].map { Int($0.info.diskID) } ?? .max
        return PlaceID(disk < disks.count && !disks[disk].isEmpty ? disks[disk] : self.id)
    }

    /// All marks that a copy may get here.
    var marks: [PlaceID] { (directories.isEmpty ? [id] : directories).map { PlaceID($0) } }

    /// Takes which volumes it does not serve yet; those that it does, `changed` ones if it says nothing,
    /// came with it.
    mutating func take(opening: Set<VolumeID>?, changed: Set<VolumeID>) {
        if let opening {
            self.opening = opening.filter { volumes[$0] == nil }
        } else if !self.opening.isEmpty {
            for id in changed where volumes[id] != nil { self.opening.remove(id) }
        }
    }

    mutating func hold(_ volume: HeldVolume) {
        drop(volume.info.id)
        volumes[volume.info.id] = volume
        let type = LayoutKey.canonical(volume.info.diskType)
        used[type, default: 0] += 1
        usedBytes[type, default: 0] &+= volume.info.size
    }

    mutating func drop(_ id: VolumeID) {
        guard let old = volumes.removeValue(forKey: id) else { return }
        let type = LayoutKey.canonical(old.info.diskType)
        let left = (used[type] ?? 1) - 1
        used[type] = left > 0 ? left : nil
        usedBytes[type, default: 0] &-= old.info.size
    }

    /// Checks that the parts agree; for tests.
    func checkInvariants() {
        var counted: [String: Int] = [:]
        for held in volumes.values {
            counted[LayoutKey.canonical(held.info.diskType), default: 0] += 1
        }
        precondition(counted == used, "\(url) counts \(used) volumes, has \(counted)")
        let bytes = volumes.values.reduce(0) { $0 &+ $1.info.size }
        precondition(usedBytes.values.reduce(0, &+) == bytes, "\(url) counts other bytes")
        precondition(pending.values.allSatisfy { $0 > 0 }, "\(url) makes less than no volume")
        for type in Set(maxVolumes.keys).union(used.keys) {
            precondition(free(type) >= 0, "\(url) has less than no room")
        }
    }
}
