import Allocation
import Model
import Wire

/// A volume, wherever it is.
struct VolumeEntry {
    let id: VolumeID
    /// Index of its layout.
    var layout: Int
    /// Servers that have it, by address.
    var holders: [ServerKey] = []
    /// Ids of servers whose copies do not belong to it, those that are away for a while too.
    var strangers: Set<String> = []
    /// Ids of servers whose copies lack what the others have.
    var old: [String: OldCopyState] = [:]
    /// The old copies that count while there are no others.
    var spare: [ServerKey] = []
    /// The number of the last copy that came and counted; grows with every one in the cluster.
    var arrival: UInt64 = 0
    /// The copies it had when it was to have more; `nil` unless it lacks those.
    var raisedFrom: Int?
    /// Ids of the servers that had it when it had all its copies last; empty while it has.
    var whole: [String] = []
    /// It is not just being made: it had all its copies, or came with a server.
    var isGrown = false
    /// A copy of it is being compacted.
    var isVacuuming = false
    /// It is about to be deleted because nothing was ever written to it.
    var isRetiring = false
    /// How far it is on its way to another server; `nil` while it stays.
    var move: MoveStage?
    /// Why it takes no new files; `nil` when it does.
    var reason: UnwritableReason?
    /// The `locations` of a look-up's answer; empty when they are to be written anew.
    var locations: [UInt8] = []

    /// Whether look-ups may leave out some of its holders.
    var hasOdd: Bool { !strangers.isEmpty || !old.isEmpty }
}

/// Servers and volumes as last reported: soft state that a restart forgets and reports restore.
struct Topology {
    /// Bytes from which on a volume takes no new files.
    let volumeSizeLimit: UInt64
    /// Volumes above this id do not count yet; see ``MasterState/maxVolumeID``.
    private(set) var acceptedVolumeID: VolumeID

    private(set) var servers: [ServerKey: ServerNode] = [:]
    var volumes: [VolumeID: VolumeEntry] = [:]
    /// Layouts by index; those without volumes are free to be used again.
    var layouts: [Layout] = []
    private var layoutIndexes: [LayoutKey: Int] = [:]
    /// The layout that files were last wanted for: most of them want the same.
    private var lastLayout: Int?
    private var unusedLayouts: [Int] = []
    private var serverKeys: [String: ServerKey] = [:]
    private var nextServerKey: ServerKey = 0
    /// Which server has a data directory, by the directory's lasting id.
    private(set) var directoryOwners: [String: ServerKey] = [:]
    private var ownedDirectories: [ServerKey: Set<String>] = [:]
    /// Servers with shards of erasure-coded volumes.
    var shardHolders: [VolumeID: Set<ServerKey>] = [:]
    /// What servers had that are gone.
    var departed = DepartedServers()
    /// Copies of volumes on all servers.
    private(set) var copyCount = 0
    /// Where volumes were when a leader last told.
    var last = LastLocations()
    /// Copies found that do not belong to their volumes, for the log.
    var strangers: [String] = []
    /// Volumes with more holders than copies.
    var surplus: [VolumeID: Surplus] = [:]
    /// What is known of the files of such volumes.
    var compared = ComparedVolumes()
    /// Whose copies count, as the masters agreed or are about to.
    var known = VolumeHolders()
    /// Copies that are to count as soon as the masters agreed on it.
    var newcomers: Set<Newcomer> = []
    /// Volumes that had a copy too many and lost it: the masters are to agree that it counts no more.
    var diminished: Set<VolumeID> = []
    /// Since when volumes have lacked copies.
    private(set) var short: [VolumeID: ContinuousClock.Instant] = [:]
    /// Copies that came.
    var arrivals: UInt64 = 0
    /// Where volumes came and went since somebody asked.
    var changes = LocationChanges()
    /// Racks ever seen, by data center: an empty rack stays visible.
    private(set) var racks: [String: Set<String>] = [:]

    /// Racks remembered per data center, and data centers.
    static let rememberedRacks = 10_000

    init(volumeSizeLimit: UInt64, acceptedVolumeID: VolumeID) {
        self.volumeSizeLimit = volumeSizeLimit
        self.acceptedVolumeID = acceptedVolumeID
    }

    /// Forgets every server and volume, except where volumes were.
    ///
    /// Keys of servers are not used again: whoever still holds one finds nothing.
    mutating func forgetAll(
        acceptedVolumeID: VolumeID, holders: VolumeHolders = VolumeHolders()
    ) {
        var empty = Topology(volumeSizeLimit: volumeSizeLimit, acceptedVolumeID: acceptedVolumeID)
        empty.nextServerKey = nextServerKey
        last.begin(now: .now)
        for change in allLocations { last.take(change) }
        empty.last = last
        empty.known = holders
        self = empty
    }

    // MARK: Servers

    /// Takes a server's message.
    ///
    /// Nothing changes when it is refused.
    mutating func take(
        _ beat: Heartbeat, from link: ServerLink, now: ContinuousClock.Instant
    ) throws(HeartbeatRefusal) {
        try checkBounds(beat)
        let replaced = try checkIdentity(beat.server, on: link.connection)
        for key in replaced {
            guard let id = servers[key]?.id else { continue }
            disconnect(id)
            // What it had this one has.
            departed.remove(beat.server, as: id)
        }
        let isConnected =
            serverKey(beat.server.id).flatMap { servers[$0]?.link.connection } == link.connection
        let key = register(beat.server, link, now: now)
        if beat.volumes?.isEmpty == true, let leaving = servers[key]?.volumes.keys {
            // it is about to stop
            for id in leaving { noteLoss(of: id, on: key) }
        }
        // Taken out, so that changing its volumes does not copy them all.
        guard var server = servers.removeValue(forKey: key) else { return }
        let before = (server.location, Array(server.volumes.keys))
        let shards = Set(server.shards.volumes.keys)
        let held = server.volumes.count
        let isMoved = server.update(beat)
        own(server.directories, key)
        server.drained = drainMarks(server)
        rememberRack(server)
        let changed = server.take(beat, now: now)
        copyCount += server.volumes.count - held
        servers[key] = server
        if isMoved, before.0 != server.location {
            changes.removed(before.1, at: before.0)
            let shown = before.1.filter { id in
                guard server.volumes[id] != nil, let entry = volumes[id] else { return false }
                return shownHolders(entry).contains(key)
            }
            changes.added(shown, at: server.location)
        }
        setShards(
            of: key, from: (before.0, shards),
            to: (server.location, Set(server.shards.volumes.keys)))
        for id in changed {
            setHolder(key, of: id, isMade: isConnected && !server.opening.contains(id), now: now)
        }
        withServer(key) { $0.take(opening: beat.opening, changed: changed) }
        var stale = changed
        if isMoved {
            stale.formUnion(server.volumes.keys)
            for id in stale { volumes[id]?.locations = [] }
        }
        // one that is about to stop reports none
        for id in stale { refresh(id, isDeleted: beat.volumes?.isEmpty != true) }
    }

    /// The server has gone, and its volumes with it.
    mutating func disconnect(_ id: String) {
        guard let key = serverKeys[id], let volumes = servers[key]?.volumes.keys else { return }
        for volume in volumes { noteLoss(of: volume, on: key) }
        serverKeys[id] = nil
        guard let server = servers.removeValue(forKey: key) else { return }
        own([], key)
        departed.add(server)
        setShards(
            of: key, from: (server.location, Set(server.shards.volumes.keys)),
            to: (server.location, []))
        copyCount -= server.volumes.count
        changes.removed(Array(server.volumes.keys), at: server.location)
        for volume in server.volumes.keys {
            setHolder(key, of: volume)
            refresh(volume, isDeleted: false)
        }
    }

    /// A stream has ended.
    ///
    /// Returns the address of the server that is gone with it; `nil` when it had opened another.
    mutating func disconnect(connection: ConnectionID) -> String? {
        guard let server = servers.values.first(where: { $0.link.connection == connection })
        else { return nil }
        disconnect(server.id)
        return server.url
    }

    /// Changes a server in place, slots and flags only.
    mutating func withServer(_ key: ServerKey, _ body: (inout ServerNode) -> Void) {
        guard let index = servers.index(forKey: key) else { return }
        body(&servers.values[index])
    }

    func serverKey(_ id: String) -> ServerKey? { serverKeys[id] }

    /// The number of a reporting server, which is connected by `link` from now on.
    private mutating func register(
        _ identity: ServerIdentity, _ link: ServerLink, now: ContinuousClock.Instant
    ) -> ServerKey {
        if let key = serverKeys[identity.id] {
            if servers[key]?.link.connection != link.connection || servers[key]?.url != identity.url
            {
                withServer(key) {
                    $0.link = link
                    $0.avoidedUntil = nil
                }
            }
            return key
        }
        nextServerKey += 1
        serverKeys[identity.id] = nextServerKey
        servers[nextServerKey] = ServerNode(
            key: nextServerKey, identity: identity, link: link, since: now,
            returned: departed.remove(identity))
        return nextServerKey
    }

    /// Notes whose directories these are.
    private mutating func own(_ directories: Set<String>, _ key: ServerKey) {
        let before = ownedDirectories[key] ?? []
        guard before != directories else { return }
        for directory in before { directoryOwners[directory] = nil }
        for directory in directories { directoryOwners[directory] = key }
        ownedDirectories[key] = directories.isEmpty ? nil : directories
    }

    private mutating func rememberRack(_ server: ServerNode) {
        guard racks[server.dataCenter] != nil || racks.count < Topology.rememberedRacks,
            racks[server.dataCenter]?.count ?? 0 < Topology.rememberedRacks
        else { return }
        racks[server.dataCenter, default: []].insert(server.rack)
    }

    // MARK: Volumes

    /// A volume was made on servers; it is writable at once.
    mutating func created(_ info: VolumeInfo, on keys: [ServerKey], now: ContinuousClock.Instant) {
        for key in keys where servers[key] != nil {
            hold(HeldVolume(info: info, freshUntil: now + HeldVolume.freshness), on: key)
            setHolder(key, of: info.id, isMade: true, now: now)
        }
        refresh(info.id)
    }

    private mutating func hold(_ volume: HeldVolume, on key: ServerKey) {
        let held = servers[key]?.volumes.count ?? 0
        withServer(key) { $0.hold(volume) }
        copyCount += (servers[key]?.volumes.count ?? 0) - held
    }

    /// Volumes up to this id count from now on.
    mutating func accept(_ id: VolumeID) {
        guard id > acceptedVolumeID else { return }
        acceptedVolumeID = id
        for entry in volumes.values where entry.reason == .idNotAccepted { refresh(entry.id) }
    }

    /// A volume was deleted on a server.
    mutating func deleted(_ id: VolumeID, on key: ServerKey) {
        guard servers[key]?.volumes[id] != nil else { return }
        withServer(key) { $0.drop(id) }
        copyCount -= 1
        setHolder(key, of: id)
        refresh(id)
    }

    mutating func layoutIndex(_ key: LayoutKey) -> Int? {
        if let lastLayout, layouts[lastLayout].key == key { return lastLayout }
        lastLayout = layoutIndexes[key]
        return lastLayout
    }

    /// The layouts that have volumes, in the order shown.
    var shownLayouts: [Layout] {
        layoutIndexes.values.map { layouts[$0] }.sorted { $0.key.isBefore($1.key) }
    }

    /// Brings a volume's holders in line with what the server has.
    ///
    /// `isMade`: a copy that came was made just now, and not with its server.
    private mutating func setHolder(
        _ key: ServerKey, of id: VolumeID, isMade: Bool = false,
        now: ContinuousClock.Instant = .now
    ) {
        let has = servers[key]?.volumes[id] != nil
        if volumes[id] == nil {
            guard has, let info = servers[key]?.volumes[id]?.info else { return }
            let layout = makeLayout(LayoutKey(info))
            layouts[layout].volumes.insert(id)
            volumes[id] = VolumeEntry(id: id, layout: layout)
        }
        guard var entry = volumes[id], has != entry.holders.contains(key) else { return }
        let before = shownHolders(entry)
        if has {
            entry.holders.append(key)
            entry.holders.sort { (servers[$0]?.url ?? "") < (servers[$1]?.url ?? "") }
            if !isMade { entry.isGrown = true }
            checkArrived(&entry, key, isMade: isMade, now: now)
            if !isOld(key, in: entry) { countArrival(&entry) }
            findStrangers(&entry, now: now)
        } else {
            entry.holders.removeAll { $0 == key }
            if let server = servers[key] {
                entry.strangers.remove(server.id)
                entry.old[server.id] = nil
            }
        }
        noteSurplus(entry, now: now)
        put(entry, shownBefore: before)
    }

    /// Takes a volume whose holders changed, and tells where look-ups find it now or do not any more.
    mutating func put(_ changed: VolumeEntry, shownBefore before: [ServerKey]) {
        var entry = changed
        entry.spare = entry.old.isEmpty ? [] : bestOld(entry)
        let after = shownHolders(entry)
        for key in after where !before.contains(key) {
            if let server = servers[key] { changes.added([entry.id], at: server.location) }
        }
        for key in before where !after.contains(key) {
            if let server = servers[key] { changes.removed([entry.id], at: server.location) }
        }
        entry.locations = []
        volumes[entry.id] = entry
    }

    private mutating func makeLayout(_ key: LayoutKey) -> Int {
        if let index = layoutIndexes[key] { return index }
        let index = unusedLayouts.popLast() ?? layouts.count
        if index == layouts.count {
            layouts.append(Layout(key: key))
        } else {
            layouts[index] = Layout(key: key)
        }
        layoutIndexes[key] = index
        return index
    }

    private mutating func leaveLayout(_ index: Int, _ id: VolumeID) {
        layouts[index].removeWritable(id)
        layouts[index].volumes.remove(id)
        guard layouts[index].volumes.isEmpty else { return }
        let key = layouts[index].key
        layoutIndexes[key] = nil
        // what it once had is nothing that is missing
        layouts[index] = Layout(key: key)
        lastLayout = nil
        unusedLayouts.append(index)
    }

    /// Works out anew which layout a volume is in, whether it is writable, and its answers.
    ///
    /// `isDeleted`: if nobody has it any more it was deleted, and did not leave with its server.
    mutating func refresh(_ id: VolumeID, isDeleted: Bool = true) {
        guard var entry = volumes[id] else { return }
        let current = current(entry)
        let copies = copies(current)
        guard let first = copies.first else {
            if isDeleted { layouts[entry.layout].wantFewer() }
            leaveLayout(entry.layout, id)
            volumes[id] = nil
            short[id] = nil
            return
        }
        let key = LayoutKey(first)
        entry.raisedFrom = raised(entry, to: key, copies.count)
        if layouts[entry.layout].key != key {
            leaveLayout(entry.layout, id)
            entry.layout = makeLayout(key)
        }
        layouts[entry.layout].volumes.insert(id)
        entry.reason = reason(current, copies)
        if copies.count >= first.replication.copies { (entry.isGrown, entry.whole) = (true, []) }
        if entry.locations.isEmpty, case let places = places(entry), !places.isEmpty {
            var json = JSONWriter()
            json.locations(places)
            entry.locations = json.bytes
        }
        volumes[id] = entry
        short[id] = isShort(entry) ? short[id] ?? .now : nil
        if entry.reason == nil {
            layouts[entry.layout].setWritable(slot(current, copies))
        } else {
            layouts[entry.layout].removeWritable(id)
        }
    }
}
