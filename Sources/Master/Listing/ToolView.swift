import Allocation
import Cluster
import Model
import PeerCalls
import RPC
import ReplicaControl
import WireMessages

/// Translates the leader's state into the entries of SeaweedFS's volume list.
///
/// SeaweedFS's tools take absence for loss, and their messages know only whole replicas and their
/// own shards. Everything else is listed to them in a form on which volume servers refuse changes:
///
/// | State | Entry | Effect |
/// |---|---|---|
/// | A server has weed's shards, or a replica that is not listed | A ``StandIn`` | `volumeServer.evacuate` fails |
/// | A volume exists, and no replica is listed | A replica in a remote tier | `volume.fsck` fails |
/// | A volume's members have diverged | Also an erasure-coded volume without shards | `volume.fsck` fails |
struct ToolView {
    private let topology: Topology
    private let filter: VolumeFilter
    /// The volumes without a listed replica, by the server under which each appears.
    private var unavailable: [ServerKey: Set<VolumeID>] = [:]

    /// Throws if there are volumes, but no server to list them under.
    init(_ topology: Topology, _ filter: VolumeFilter) throws(RPCError) {
        self.topology = topology
        self.filter = filter
        guard filter.isForSeaweedFS, !filter.isTopologyOnly else { return }
        let unserved = topology.unservedVolumes(filter)
        let known = filter.volumes.isEmpty ? topology.catalog.volumeIDs : Array(filter.volumes)
        let ids = Set(known.filter(isUnavailable)).union(unserved.keys)
            .union(topology.absentUnconvertedVolumes.keys)
        let hosts = topology.sortedServers.filter { !$0.storage.maxVolumes.isEmpty }
        for id in ids.sorted() where takes(id) {
            let holder = hosts.first {
                $0.absences[id] != nil || $0.volumes.contains(id) || $0.key == unserved[id]
            }
            guard
                let host = holder ?? hosts.first(where: \.isWeed) ?? hosts.first
            else {
                throw RPCError(
                    code: .failedPrecondition,
                    message: "volume \(id) exists, but no volume server is connected: see `weed "
                        + "status`")
            }
            unavailable[host.key, default: []].insert(id)
        }
    }

    private func isUnavailable(_ id: VolumeID) -> Bool {
        if let entry = topology.volumes[id] {
            return topology.replicaServers[id]?.allSatisfy(entry.hidden.contains) ?? true
        }
        guard let stage = topology.catalog[id]?.stage else { return false }
        return stage != .creating && stage != .deleted && topology.unconvertedServers[id] == nil
    }

    /// Returns whether a member may lack a file, which `volume.fsck` would then delete.
    private func hasDiverged(_ id: VolumeID) -> Bool {
        topology.volumes[id]?.isHealthy == false && topology.catalog[id]?.hasDiverged == true
    }

    /// Returns whether the filter may select a volume, whose collection may be unknown.
    private func takes(_ id: VolumeID) -> Bool {
        filter.takes(id, of: topology.catalog[id]?.collection ?? filter.collection)
    }

    // MARK: Replicas

    /// Returns a replica as it is listed, or `nil` if it is not listed as a replica.
    ///
    /// SeaweedFS's `volume.fix.replication` deletes the smallest surplus replica regardless of its
    /// content. If a volume's replicas may differ, none of them must look surplus. They are
    /// therefore listed with a replication setting that exactly matches their locations. If no
    /// setting matches, the surplus ones become stand-ins.
    private func listed(_ info: VolumeInfo, on key: ServerKey) -> VolumeInfo? {
        guard let entry = topology.volumes[info.id], !entry.hidden.contains(key) else { return nil }
        guard entry.isDisputed, !filter.marksUnlisted, let set = ReplicaSet(info.id, in: topology)
        else { return info }
        let servers = (set.members + set.unlisted).map(\.server)
        var info = info
        if let replication = ReplicaPlacement(of: servers.map(\.location)) {
            info.replication = replication
            return info
        }
        let isSurplus = !servers.prefix(set.wanted).contains { $0.key == key }
        return isSurplus && filter.isForSeaweedFS ? nil : info
    }

    /// Returns the sorted ids of a server's listed replicas, by disk type.
    func volumesByDisk(on server: ServerNode) -> [String: [VolumeID]] {
        var ids: [String: [VolumeID]] = [:]
        for id in candidates(on: server).sorted() {
            guard let info = server.volumes[id]?.info, filter.takes(id, of: info.collection),
                listed(info, on: server.key) != nil
            else { continue }
            ids[LayoutKey.canonical(info.diskType), default: []].append(id)
        }
        for id in unavailable[server.key]?.sorted() ?? [] {
            ids[diskType(of: id, on: server), default: []].append(id)
        }
        return ids
    }

    private func candidates(on server: ServerNode) -> [VolumeID] {
        let isNamed = !filter.volumes.isEmpty && filter.volumes.count < server.volumes.count
        return isNamed ? Array(filter.volumes) : server.volumes.keys
    }

    /// Returns the entries of a server's replicas, whose ids come from ``volumesByDisk(on:)``.
    func messages(
        _ ids: ArraySlice<VolumeID>, on server: ServerNode
    ) -> [MasterPb_VolumeInformationMessage] {
        ids.compactMap { id in
            guard unavailable[server.key]?.contains(id) == true else {
                var message = server.volumes[id].flatMap { listed($0.info, on: server.key) }?
                    .message
                if filter.marksUnlisted, topology.volumes[id]?.lookup.contains(server.key) == false
                {
                    message?.isUnlisted = true
                }
                // Only these replicas can have a goal, so the rows of the others are not decoded.
                if filter.marksUnlisted, let status = server.volumes[id]?.status,
                    status.base != nil || status.goal != nil, let goal = topology.catalog[id]?.goal
                {
                    message?.plainReplicaPlacement = UInt32(goal.plainReplication.stored)
                }
                return message
            }
            // Without a replication, a size or a time, no tool picks it for a repair or a deletion.
            return .with {
                $0.id = id
                $0.collection = topology.catalog[id]?.collection ?? ""
                $0.diskType = diskType(of: id, on: server)
                $0.readOnly = true
                $0.remoteStorageName = "unavailable"
                $0.remoteStorageKey = "see weed status"
            }
        }
    }

    /// Returns a disk type of the server under which to list a volume, if possible the volume's.
    private func diskType(of id: VolumeID, on server: ServerNode) -> String {
        let own = topology.catalog[id]?.diskType ?? ""
        return server.storage.maxVolumes[own] != nil
            ? own : server.storage.maxVolumes.keys.min() ?? own
    }

    // MARK: Shards

    /// Returns everything that is listed as shards on a server, by disk type.
    func shardsByDisk(on server: ServerNode) -> [String: [ShardInfo]] {
        var entries = server.shardsByDisk(filter)
        guard filter.isForSeaweedFS else { return entries }
        func add(_ id: VolumeID, as listedID: VolumeID, numbers: UInt32) {
            // An entry has no size, because the tools would add it to that of the replicas.
            var entry = ShardInfo(id: listedID, collection: topology.catalog[id]?.collection ?? "")
            entry.ecIndexBits = numbers
            entry.diskType = diskType(of: id, on: server)
            entries[entry.diskType, default: []].append(entry)
        }
        for id in omittedVolumes(on: server).sorted() where takes(id) {
            let numbers = topology.shardIndex[id].filter { $0.server == server.key }
                .reduce(UInt32(0)) { $0 | 1 << UInt32($1.status.id.number) }
            add(id, as: StandIn.id(for: id), numbers: max(numbers, 1))
        }
        for id in candidates(on: server).filter(hasDiverged).sorted()
        where topology.volumes[id]?.lookup.first == server.key && takes(id) {
            add(id, as: id, numbers: 0)
        }
        return entries
    }

    /// Returns the volumes of which a server has needed data that no listed replica stands for.
    private func omittedVolumes(on server: ServerNode) -> Set<VolumeID> {
        // A SeaweedFS server would fail the reads of a stand-in, and obey its deletion.
        guard server.isWeed else { return [] }
        let surplus = candidates(on: server).filter { id in
            guard let entry = topology.volumes[id], entry.isDisputed,
                !entry.hidden.contains(server.key), let info = server.volumes[id]?.info
            else { return false }
            return listed(info, on: server.key) == nil
        }
        return server.shards.volumes.union(server.closedVolumes + surplus)
    }
}
