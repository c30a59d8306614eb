import Model

/// What servers had that are gone: when a collection is deleted meanwhile, its volumes there are deleted
/// as soon as they are back.
///
/// A volume's id is never given out twice, so a collection made anew under the same name is safe.
struct DepartedServers: Sendable {
    /// Volumes remembered; beyond that other servers are forgotten.
    static let volumeLimit = 1 << 18

    /// Data directories that are away, with what their server had when it was here last.
    private struct Away {
        var url: String
        /// Their lasting ids; a server's own id follows from the directories that it can use.
        var directories: Set<String>
        var volumes: [VolumeID: HeldVolume]
        /// Since when it is away.
        var since = ContinuousClock.now
    }

    /// Volumes to delete, with their collection.
    private struct Condemned {
        var server: String
        var directories: Set<String>
        var volumes: [VolumeID: String]

        func concerns(_ identity: ServerIdentity) -> Bool {
            server == identity.id || !directories.isDisjoint(with: identity.directories)
        }
    }

    private var servers: [String: Away] = [:]
    private var volumeCount = 0
    private var condemned: [Condemned] = []
    /// By address, the directories that replace lost ones and report missing volumes.
    private var reportingLoss: [String: Set<Int>] = [:]

    /// A server has gone.
    mutating func add(_ server: ServerNode) {
        // One that stops says before that it has nothing.
        let volumes = server.volumes.isEmpty ? server.lastVolumes : server.volumes
        keep(
            Away(url: server.url, directories: server.directories, volumes: volumes),
            as: server.id)
    }

    private mutating func keep(_ server: Away, as id: String) {
        take(id)
        guard !server.volumes.isEmpty, server.volumes.count <= DepartedServers.volumeLimit else {
            return
        }
        while volumeCount + server.volumes.count > DepartedServers.volumeLimit,
            let any = servers.keys.first
        {
            take(any)
        }
        servers[id] = server
        volumeCount += server.volumes.count
    }

    @discardableResult
    private mutating func take(_ id: String) -> Away? {
        guard let server = servers.removeValue(forKey: id) else { return nil }
        volumeCount -= server.volumes.count
        return server
    }

    /// A server is back, or another one has what it had; returns the volumes that it had.
    ///
    /// Directories that it cannot use are still away.
    @discardableResult
    mutating func remove(_ identity: ServerIdentity, as id: String? = nil) -> Set<VolumeID> {
        for (name, rest) in servers
        where !rest.directories.isEmpty && rest.directories.isSubset(of: identity.directories) {
            if name != id ?? identity.id { take(name) }
        }
        guard var server = take(id ?? identity.id) else { return [] }
        let volumes = Set(server.volumes.keys)
        server.directories.subtract(identity.directories)
        if !server.directories.isEmpty {
            keep(server, as: server.directories.sorted().joined(separator: ","))
        }
        return volumes
    }

    /// Forgets the volumes of a lost directory once its replacement stops reporting them as missing: they
    /// are whole again, or an operator has accepted their loss.
    mutating func noteLosses(_ beat: Heartbeat) {
        let url = beat.server.url
        let before = reportingLoss.removeValue(forKey: url) ?? []
        guard hasServer(at: url) else { return }
        // A directory that was taken out of -dir is away, but the volumes on the others are not.
        let back = Set((beat.volumes ?? []).map(\.id))
        for (name, var server) in servers
        where server.url == url && server.volumes.keys.contains(where: back.contains) {
            server.volumes = server.volumes.filter { !back.contains($0.key) }
            keep(server, as: name)
        }
        for (number, (path, id)) in zip(beat.paths, beat.server.disks).enumerated() {
            let isReported =
                beat.problems?[path]?.hasSuffix(DirectoryRecord.missingListName) == true
            if isReported || id.isEmpty && before.contains(number) {
                reportingLoss[url, default: []].insert(number)
            } else if before.contains(number) {
                for (name, var server) in servers where server.url == url {
                    server.volumes = server.volumes.filter { $0.value.info.diskID != number }
                    keep(server, as: name)
                }
            }
        }
    }

    /// A collection is deleted.
    ///
    /// Returns the addresses of servers where that is still to be done.
    mutating func condemn(_ collection: String) -> [String] {
        var urls: Set<String> = []
        for (id, server) in servers {
            let volumes = server.volumes.filter { $0.value.info.collection.isExactly(collection) }
            if volumes.isEmpty { continue }
            urls.insert(server.url)
            condemned.append(
                Condemned(
                    server: id, directories: server.directories,
                    volumes: volumes.mapValues { _ in collection }))
            for volume in volumes.keys { servers[id]?.volumes[volume] = nil }
            volumeCount -= volumes.count
        }
        return urls.sorted()
    }

    /// The volumes in a message that are to be deleted on its server.
    func condemned(_ beat: Heartbeat) -> [VolumeID] {
        let here = condemned.filter { $0.concerns(beat.server) }
        if here.isEmpty { return [] }
        return beat.lists.flatMap { list in
            list.filter { volume in
                here.contains { $0.volumes[volume.id]?.isExactly(volume.collection) == true }
            }.map(\.id)
        }
    }

    /// Where servers were that had volumes.
    var urls: [String] { Set(servers.values.map(\.url)).sorted() }

    /// What each server had when it went.
    var away: [(url: String, since: ContinuousClock.Instant, volumes: [VolumeInfo])] {
        servers.values.map { ($0.url, $0.since, $0.volumes.values.map(\.info)) }
    }

    /// Whether a server that is gone had a volume.
    func had(_ id: VolumeID) -> Bool { servers.values.contains { $0.volumes[id] != nil } }

    /// Whether a server at an address was here, had volumes, and is gone.
    func hasServer(at url: String) -> Bool { servers.values.contains { $0.url == url } }

    /// Whether a volume is to be deleted on some server.
    func isCondemned(_ id: VolumeID) -> Bool { condemned.contains { $0.volumes[id] != nil } }

    /// A volume was deleted on a server.
    mutating func deleted(_ id: VolumeID, on server: ServerIdentity) {
        for position in condemned.indices where condemned[position].concerns(server) {
            condemned[position].volumes[id] = nil
        }
        condemned.removeAll { $0.volumes.isEmpty }
    }
}
