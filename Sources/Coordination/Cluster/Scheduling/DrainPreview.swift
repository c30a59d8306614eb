import Allocation
import Model
import ReplicaControl

/// The cluster as it would be during a drain, so that a dry run can ask the real planners.
struct DrainPreview<Base: ClusterMap>: ClusterMap {
    private let base: Base
    let drains: [DirectoryID]
    /// The shards that are taken to have moved.
    private var moved: [ShardLocation] = []

    /// Assumes a drain of the server's directory at `path`, or of the whole server if that is empty.
    init(_ base: Base, server: ConnectedServer, path: String) {
        let directories = server.directories.filter { $0.path == path }.map {
            DrainKey.directory($0.name)
        }
        self.base = base
        drains =
            base.drains
            + (path.isEmpty ? DrainKey.server(id: server.id, directories: []) : directories)
    }

    /// Plans the moves of a volume's shards and then that of its member, and returns the last.
    func plan(_ id: VolumeID, on key: ServerKey, _ scheduler: Scheduler, _ conditions: Conditions)
        throws(Obstacle) -> Job
    {
        var map = self
        var last = Job?.none
        while let set = ReplicaSet(id, in: map), set.isLive {
            let planner = scheduler.planner(map, conditions).afterOtherJobs
            if let shards = set.base?.shards, map.moved.count < shards.ratio.total,
                let job = try ShardPlanner(planner: planner, set: set).drain(shards)
            {
                map.moved += job.shards
                last = job
            } else if let member = set.members.first(where: {
                $0.server.key == key && isDrained($0)
            }) {
                return try planner.drain(member, of: set)
            } else {
                break
            }
        }
        guard let last else {
            throw Obstacle(
                .refused, "the server has no open member or intact shard of volume \(id)")
        }
        return last
    }

    func shards(of id: VolumeID) -> [ObservedShard] {
        base.shards(of: id).map { shard in
            guard let place = moved.first(where: { $0.number == shard.number }),
                let server = connectedServers.first(where: { $0.address == place.server }),
                let directory = server.directories.first(where: { !isDrained($0.id, of: server) })
            else { return shard }
            return ObservedShard(server: server, directory: directory.id, status: shard.status)
        }
    }

    /// The verdicts of `base` do not cover the shards that are taken to have moved.
    func isKnownHealthy(_ id: VolumeID) -> Bool { false }

    // MARK: Unchanged

    var volumeIDs: [VolumeID] { base.volumeIDs }
    var catalog: Catalog { base.catalog }
    var legacyMembership: LegacyMembership { base.legacyMembership }
    var acceptedVolumeID: VolumeID { base.acceptedVolumeID }
    var volumeSizeLimit: UInt64 { base.volumeSizeLimit }
    var replicationFlags: ReplicationFlags { base.replicationFlags }
    func hasTakenDefaultUploads(_ id: VolumeID) -> Bool { base.hasTakenDefaultUploads(id) }
    var connectedServers: [ConnectedServer] { base.connectedServers }

    func server(_ key: ServerKey) -> ConnectedServer? { base.server(key) }
    func server(holding directory: DirectoryID) -> ConnectedServer? {
        base.server(holding: directory)
    }
    func capacity(of server: ServerKey, diskType: String) -> Capacity {
        base.capacity(of: server, diskType: diskType)
    }
    func disks(of server: ServerKey, diskType: String) -> [DiskRoom] {
        base.disks(of: server, diskType: diskType)
    }
    func preferredVolumeSize(on server: ServerKey, diskType: String) -> UInt64? {
        base.preferredVolumeSize(on: server, diskType: diskType)
    }
    func lacksSlots(forVolumesLike info: VolumeInfo) -> Bool {
        base.lacksSlots(forVolumesLike: info)
    }
    var lacksRoomForUploads: Bool { base.lacksRoomForUploads }
    func mayAddSlots(on server: ServerKey, diskType: String) -> Bool {
        base.mayAddSlots(on: server, diskType: diskType)
    }
    func directoryRows(of server: ConnectedServer) -> [DirectoryRow] {
        base.directoryRows(of: server)
    }
    func unconvertedHolders(of id: VolumeID) -> [UnconvertedHolder] {
        base.unconvertedHolders(of: id)
    }
    func replicas(of id: VolumeID) -> [ObservedReplica] { base.replicas(of: id) }
    func volumes(on server: ServerKey) -> [VolumeID] { base.volumes(on: server) }
    func shardVolumes(on server: ServerKey) -> [VolumeID] { base.shardVolumes(on: server) }
    func absence(of id: VolumeID, on server: ServerKey) -> Absence? {
        base.absence(of: id, on: server)
    }
}
