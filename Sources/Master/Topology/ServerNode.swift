import Allocation
import Cluster
import Model
import ReplicaControl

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
    /// The active drains of this server and its directories.
    var drains: [DrainPlace] = []
    /// Ids of the directories that it puts no new volumes into, as it said last.
    private(set) var closed: Set<String> = []
    /// Its first list is being applied, so a volume that it lacks may yet come.
    var isLoading = false
    /// It is about to stop, and names no volumes whatever it has.
    private(set) var isLeaving = false
    /// Whether it carries out directives.
    private(set) var takesDirectives = false
    /// Seconds since its last heartbeat.
    var silentSeconds = 0
    /// A heartbeat has come and waits for its turn, so the silence is the master's.
    var hasWaitingHeartbeat = false
    /// The catalog authority of the last response on its stream; `nil` before the first.
    var sentAuthority: UInt64?
    /// What the scheduler knows of it; `nil` once it is about to stop.
    private(set) var facts: ConnectedServer?
    /// Whether ``facts`` is to be made anew.
    private var areFactsStale = true
    /// The ids of ``disks`` in the catalog.
    private var diskIDs: [DirectoryID?] = []
    /// Why it does not list volumes that it has or had, as it says.
    private(set) var absences: [VolumeID: Absence] = [:]
    private var absenceDigest: UInt64 = 0
    /// Volumes that it stopped listing without giving a reason; see ``Absence/removed``.
    var removed: Set<VolumeID> = []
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
    private(set) var volumes = ReplicaTable()
    /// Its shards of erasure-coded volumes.
    var shards = HeldShards()
    /// Volumes that it has more than once, with the numbers of their directories.
    var doubles: [VolumeID: [UInt32]] = [:]
    /// Why directories take no new volumes.
    private(set) var problems: [String: String] = [:]
    /// Why it cannot send changes to other servers, by their address.
    private(set) var peerFailures: [String: String] = [:]
    /// The `TokenKeys.marks` of its write tokens; empty if it does not tell.
    private(set) var keyMarks: [UInt32] = []
    /// Whether the server's last reload of its security settings failed.
    private(set) var hasFailedReload = false
    /// It takes no new volumes for as long as its operator says.
    private(set) var isInMaintenance = false
    /// It remembers this cluster, so its volumes are this cluster's.
    private(set) var isKnown = false
    var link: ServerLink
    /// Where clients send files that go to it.
    private(set) var target: AssignTarget
    /// Volumes are rather made elsewhere until then, because it could not make one.
    var avoidedUntil: ContinuousClock.Instant?
    /// Why it could not.
    var avoidedFor = ""

    static let defaultDataCenter = "DefaultDataCenter"
    static let defaultRack = "DefaultRack"
    /// Volumes of one disk type that a server may claim to have room for.
    static let slotLimit = 1 << 24
    /// Volumes from which on it gets no more: with those on their way it must stay within what it may report.
    static let placementLimit = Topology.serverVolumeLimit - 64
    /// Seconds without a heartbeat, three intervals, after which its volumes are not assigned.
    static let silenceLimit = 15
    /// Bytes of a directory's path that the catalog keeps.
    private static let pathBytes = 4096

    init(key: ServerKey, identity: ServerIdentity, link: ServerLink) {
        self.key = key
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

    var isSilent: Bool { silentSeconds >= ServerNode.silenceLimit }

    /// The names under which the catalog knows its directories.
    var directoryNames: [String] { directories.isEmpty ? [id] : directories.sorted() }

    /// How those see it who look for volumes.
    var location: ServerLocation {
        ServerLocation(
            url: url, publicURL: publicURL, dataCenter: dataCenter, grpcPort: grpcPort)
    }

    /// Takes everything from a message but its volumes.
    ///
    /// Returns whether answers to clients change.
    mutating func update(_ heartbeat: Heartbeat) -> Bool {
        let server = heartbeat.server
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
        areFactsStale =
            areFactsStale || changed || disks != server.disks
            || takesDirectives != heartbeat.takesDirectives
            || !heartbeat.paths.isEmpty && paths != heartbeat.paths
        (takesDirectives, silentSeconds) = (heartbeat.takesDirectives, 0)
        directories = server.directories
        disks = server.disks
        // any other cluster's name is refused
        if !heartbeat.topologyID.isEmpty { isKnown = true }
        if let reported = heartbeat.problems { problems = reported }
        if let marks = heartbeat.keyMarks { keyMarks = marks }
        hasFailedReload = heartbeat.hasFailedReload ?? hasFailedReload
        if let reported = heartbeat.peerFailures, reported != peerFailures {
            (peerFailures, areFactsStale) = (reported, true)
        }
        if let flag = heartbeat.isInMaintenance { isInMaintenance = flag }
        if let ids = heartbeat.closed { closed = ids.intersection(directories) }
        if let count = heartbeat.listedCount {
            isLeaving = heartbeat.isStopping || count == 0 && heartbeat.maxVolumes.isEmpty
        }
        if !heartbeat.paths.isEmpty { paths = heartbeat.paths }
        if !heartbeat.maxVolumes.isEmpty { setSlots(heartbeat.maxVolumes) }
        if !heartbeat.directorySlots.isEmpty { directorySlots = heartbeat.directorySlots }
        if !heartbeat.diskSpace.isEmpty {
            diskSpace = Dictionary(
                heartbeat.diskSpace.map { (LayoutKey.canonical($0.key), $0.value) }
            ) { first, _ in first }
        }
        return changed
    }

    private mutating func setSlots(_ reported: [String: Int]) {
        // the original's servers say 0 when they do not know yet, ours when a disk takes nothing more
        var slots: [String: Int] = [:]
        for (type, count) in reported {
            let type = LayoutKey.canonical(type)
            let counted =
                count > 0 || isKnown || takesDirectives
                ? min(max(0, count), ServerNode.slotLimit) : (maxVolumes[type] ?? 0)
            slots[type] = min((slots[type] ?? 0) + counted, ServerNode.slotLimit)
        }
        if Set(slots.keys) != Set(maxVolumes.keys) { areFactsStale = true }
        maxVolumes = slots
    }

    /// Replaces ``facts`` if something in them has changed.
    mutating func updateFacts() {
        guard !isLeaving else { return facts = nil }
        guard areFactsStale || facts?.isSilent != isSilent else { return }
        areFactsStale = false
        diskIDs = disks.map { $0.isEmpty ? nil : DirectoryID($0) }
        let usable = disks.enumerated().filter { !$1.isEmpty }.map { number, name in
            let bytes = path(number).utf8.prefix(ServerNode.pathBytes)
            return (name: name, path: String(decoding: bytes, as: UTF8.self))
        }
        facts = ConnectedServer(
            key: key, id: id, address: location.address, publicURL: publicURL,
            location: Location(dataCenter: dataCenter, rack: rack), directories: usable,
            diskTypes: maxVolumes.keys.sorted(), takesDirectives: takesDirectives,
            isSilent: isSilent, peerFailures: peerFailures)
    }

    // MARK: Slots

    /// Volumes that it can still take, those being made counted; never negative.
    func free(_ diskType: String) -> Int {
        if isInMaintenance || isDrained || isLeaving || isSilent { return 0 }
        let taken = (used[diskType] ?? 0) + (pending[diskType] ?? 0) + shards.slots(diskType)
        let room = ServerNode.placementLimit - pending.values.reduce(volumes.count, +)
        return max(0, min((maxVolumes[diskType] ?? 0) - taken, room))
    }

    func capacity(_ diskType: String) -> Capacity {
        var capacity = Capacity()
        capacity.maxVolumes = maxVolumes[diskType] ?? 0
        capacity.freeVolumes = free(diskType)
        capacity.usedBytes = usedBytes[diskType] ?? 0
        capacity.freeBytes = diskSpace[diskType]?.free
        capacity.isClosed = isInMaintenance || isDrained
        return capacity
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
        if volumes.count >= ServerNode.placementLimit { text += ", the most for one server" }
        if isInMaintenance { text += ", it is in maintenance" }
        if isDrained { text += ", it is being drained" }
        if isLeaving { text += ", it is stopping" }
        if isSilent { text += ", it is not responding" }
        if avoidedUntil != nil { text += ", it failed recently: \(avoidedFor)" }
        for (directory, problem) in problems.sorted(by: { $0.key < $1.key }) {
            text += ", \(directory): \(problem)"
        }
        return text
    }

    // MARK: Replicas

    /// Its replica of a volume, as the scheduler sees it.
    func replica(of id: VolumeID) -> ObservedReplica? {
        guard let facts, let reported = volumes[id] else { return nil }
        let disk = Int(reported.info.diskID)
        let directory = (disk < diskIDs.count ? diskIDs[disk] : nil) ?? facts.directories[0].id
        var replica = ObservedReplica(
            server: facts, directory: directory, info: reported.info, status: reported.status)
        (replica.isNew, replica.isHeld) = (reported.isNew, held.contains(id))
        replica.isMarkedReadOnly = isMarkedReadOnly(reported)
        return replica
    }

    func absence(of id: VolumeID) -> Absence? {
        absences[id] ?? (isLoading ? .opening : removed.contains(id) ? .removed : nil)
    }

    /// What its server's digest is if no heartbeat was missed or misread.
    var digest: UInt64 { volumes.digest &+ absenceDigest }

    /// Returns the absence that it replaces.
    @discardableResult
    mutating func setAbsence(_ absence: Absence?, of id: VolumeID) -> Absence? {
        let old = absences[id]
        guard old != absence else { return old }
        absences[id] = absence
        absenceDigest &+= (absence?.digest(of: id) ?? 0) &- (old?.digest(of: id) ?? 0)
        return old
    }

    /// A list of so many volumes follows in parts.
    mutating func beginList(of count: Int, isFirst: Bool) {
        isLoading = isFirst
        volumes.reserveCapacity(count)
    }

    mutating func withReplica(of id: VolumeID, _ body: (inout ReportedReplica) -> Void) {
        guard var replica = volumes[id] else { return }
        body(&replica)
        store(replica)
    }

    mutating func store(_ replica: ReportedReplica) {
        if let old = volumes.update(replica) { uncount(old.info) }
        let type = LayoutKey.canonical(replica.info.diskType)
        used[type, default: 0] += 1
        usedBytes[type, default: 0] &+= replica.info.size
    }

    mutating func drop(_ id: VolumeID) {
        if let old = volumes.remove(id) { uncount(old.info) }
    }

    private mutating func uncount(_ info: VolumeInfo) {
        let type = LayoutKey.canonical(info.diskType)
        let left = (used[type] ?? 1) - 1
        used[type] = left > 0 ? left : nil
        usedBytes[type, default: 0] &-= info.size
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
        let terms = volumes.values.map(\.listed.digest) + absences.map { $1.digest(of: $0) }
        precondition(terms.reduce(0, &+) == digest, "\(url) has another digest")
        precondition(pending.values.allSatisfy { $0 > 0 }, "\(url) makes less than no volume")
        for type in Set(maxVolumes.keys).union(used.keys) {
            precondition(free(type) >= 0, "\(url) has less than no room")
        }
    }
}
