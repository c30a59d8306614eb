import Allocation
import Cluster
import Model
import PeerCalls
import ReplicaControl
import WireMessages

/// Selects the volumes that a listing includes; the listing's totals are not filtered.
struct VolumeFilter: Sendable {
    /// The maximum number of volumes in one message of a streamed listing.
    static let batch = 10_000

    var collection = ""
    var isDefaultCollectionOnly = false
    /// The volumes to include; an empty set includes all.
    var volumes: Set<VolumeID> = []
    var isTopologyOnly = false
    /// The remote storage tier; tiers are not supported, so a non-empty name matches nothing.
    var tier = ""
    /// Whether the reader is one of SeaweedFS's tools; see ``ToolView``.
    let isForSeaweedFS: Bool
    /// Whether the reader tells unlisted replicas from current ones, as weed's commands do.
    let marksUnlisted: Bool

    init(_ request: MasterPb_VolumeListRequest, isForSeaweedFS: Bool = false) {
        self.isForSeaweedFS = isForSeaweedFS
        marksUnlisted = request.marksUnlisted
        collection = request.collection
        isDefaultCollectionOnly = request.defaultCollectionOnly
        volumes = Set(request.volumeIds)
        isTopologyOnly = request.topologyOnly
        tier = request.remoteStorageName
    }

    /// Returns whether the filter selects few volumes, however many there are.
    func isNarrow(_ limits: ListingLimits) -> Bool {
        isTopologyOnly || (!volumes.isEmpty && volumes.count <= limits.smallReplicas)
    }

    func takes(_ id: VolumeID, of name: String) -> Bool {
        (collection.isEmpty || name.isExactly(collection))
            && (!isDefaultCollectionOnly || name.isEmpty)
            && (volumes.isEmpty || volumes.contains(id)) && tier.isEmpty
    }
}

/// The storage usage of a collection.
struct CollectionUsage: Sendable, Hashable {
    var volumes: UInt64 = 0
    /// The number of live files, counting one replica per volume.
    var files: UInt64 = 0
    var deletes: UInt64 = 0
    var deletedBytes: UInt64 = 0
    /// The size in bytes, counting one replica per volume.
    var size: UInt64 = 0
    /// The size in bytes of all replicas and shards.
    var physicalSize: UInt64 = 0
}

extension Topology {
    /// Returns the storage usage of a collection.
    ///
    /// An empty `name` means all collections. With `isExact`, it means only the default collection.
    func usage(ofCollection name: String, isExact: Bool = false) -> CollectionUsage {
        var usage = CollectionUsage()
        for id in name.isEmpty && !isExact ? volumes.keys : volumes(ofCollection: name) {
            guard let entry = volumes[id] else { continue }
            let served = entry.lookup.compactMap { servers[$0]?.volumes[id]?.info }
            guard let largest = served.max(by: { $0.size < $1.size }) else { continue }
            usage.volumes += 1
            usage.files =
                usage.files.saturatingAdd(
                    largest.fileCount - min(largest.deleteCount, largest.fileCount))
            usage.deletes = usage.deletes.saturatingAdd(largest.deleteCount)
            usage.deletedBytes = usage.deletedBytes.saturatingAdd(largest.deletedByteCount)
            usage.size = usage.size.saturatingAdd(largest.size)
            let sizes =
                encodedVolumes[id] == nil
                ? infos(entry).map(\.size)
                : replicas(of: id).map(\.localSize) + shards(of: id).map(\.status.size)
            for size in sizes { usage.physicalSize = usage.physicalSize.saturatingAdd(size) }
        }
        return usage
    }

    /// Returns the volumes that the catalog lacks and nobody serves, each with a server that has it.
    func unservedVolumes(_ filter: VolumeFilter) -> [VolumeID: ServerKey] {
        var found: [VolumeID: ServerKey] = [:]
        for server in sortedServers.reversed() {
            let ids =
                filter.volumes.isEmpty
                ? server.shards.volumes.union(server.closedVolumes)
                : filter.volumes.intersection(server.closedVolumes)
                    .union(filter.volumes.filter(server.shards.volumes.contains))
            for id in ids
            where volumes[id] == nil && !catalog.contains(id) && unconvertedServers[id] == nil {
                found[id] = server.key
            }
        }
        return found
    }

    /// The collections that have shards in SeaweedFS's format.
    var shardCollections: [String] {
        ExactName.distinct(servers.values.flatMap(\.unconvertedShards.collections))
    }

    /// Builds the `VolumeList` response without volumes, in the order of ``serversByPlace``.
    func outline(_ filter: VolumeFilter) -> MasterPb_VolumeListResponse {
        var whole = MasterPb_TopologyInfo.with { $0.id = "topo" }
        for center in serversByPlace {
            var centerInfo = MasterPb_DataCenterInfo.with { $0.id = center.name }
            for rack in center.racks {
                var rackInfo = MasterPb_RackInfo.with { $0.id = rack.name }
                for server in rack.servers {
                    let node = server.outline(filter)
                    rackInfo.diskInfos.add(node.diskInfos)
                    rackInfo.dataNodeInfos.append(node)
                }
                centerInfo.diskInfos.add(rackInfo.diskInfos)
                centerInfo.rackInfos.append(rackInfo)
            }
            whole.diskInfos.add(centerInfo.diskInfos)
            whole.dataCenterInfos.append(centerInfo)
        }
        return .with {
            $0.topologyInfo = whole
            $0.volumeSizeLimitMb = volumeSizeLimit >> 20
        }
    }
}

extension ServerNode {
    /// The volumes whose replica is on this server, but is not open.
    var closedVolumes: [VolumeID] {
        absences.compactMap { [.opening, .unmounted, .failed].contains($1) ? $0 : nil }
    }

    fileprivate func outline(_ filter: VolumeFilter) -> MasterPb_DataNodeInfo {
        var disks: [String: MasterPb_DiskInfo] = [:]
        let shards = shardsByDisk(filter)
        for type in Set(storage.maxVolumes.keys).union(storage.usage.keys).union(shards.keys) {
            disks[type] = .with {
                $0.type = type
                $0.volumeCount = Int64(storage.usage[type]?.volumes ?? 0)
                $0.maxVolumeCount = Int64(storage.maxVolumes[type] ?? 0)
                $0.freeVolumeCount = Int64(free(type))
                $0.diskTotalBytes = storage.diskSpace[type]?.total ?? 0
                $0.diskFreeBytes = storage.diskSpace[type]?.free ?? 0
            }
        }
        for (number, slots) in storage.directorySlots {
            let type = LayoutKey.canonical(slots.diskType)
            disks[type]?.maxVolumeCountByDisk[number] = Int64(max(0, slots.maxVolumes))
        }
        for held in volumes.values where !held.info.isReadOnly {
            disks[LayoutKey.canonical(held.info.diskType)]?.activeVolumeCount += 1
        }
        return .with {
            // Admin tools use the id as the server's address.
            $0.id = url
            $0.diskInfos = disks
            $0.grpcPort = UInt32(clamping: grpcPort)
            $0.address = url
        }
    }

    /// Returns the matching shards, grouped by disk type and sorted by id.
    func shardsByDisk(_ filter: VolumeFilter) -> [String: [ShardInfo]] {
        let taken = unconvertedShards.list.filter { filter.takes($0.id, of: $0.collection) }
        return Dictionary(grouping: taken) { LayoutKey.canonical($0.diskType) }
    }
}

extension [String: MasterPb_DiskInfo] {
    /// Adds the totals of `others`, but not their volume lists, which appear only under servers.
    fileprivate mutating func add(_ others: [String: MasterPb_DiskInfo]) {
        for (type, other) in others {
            var sum = self[type] ?? .with { $0.type = type }
            sum.volumeCount += other.volumeCount
            sum.maxVolumeCount += other.maxVolumeCount
            sum.freeVolumeCount += other.freeVolumeCount
            sum.activeVolumeCount += other.activeVolumeCount
            sum.diskTotalBytes = sum.diskTotalBytes.saturatingAdd(other.diskTotalBytes)
            sum.diskFreeBytes = sum.diskFreeBytes.saturatingAdd(other.diskFreeBytes)
            self[type] = sum
        }
    }
}

extension ReplicaPlacement {
    /// Derives the replication setting that exactly matches these locations, if one exists.
    init?(of places: [Location]) {
        func largest(_ names: [String]) -> (name: String, count: Int) {
            let counts = Dictionary(names.map { ($0, 1) }, uniquingKeysWith: +)
            return counts.max { ($0.value, $1.key) < ($1.value, $0.key) }.map { ($0.key, $0.value) }
                ?? ("", 0)
        }
        let center = largest(places.map(\.dataCenter)).name
        let racks = places.filter { $0.dataCenter == center }.map(\.rack)
        let parts = [
            Set(places.map(\.dataCenter)).count - 1, Set(racks).count - 1, largest(racks).count - 1,
        ]
        let number = parts.reduce(0) { $0 * 10 + $1 }
        guard parts.allSatisfy({ (0...9).contains($0) }), parts.reduce(1, +) == places.count,
            let stored = UInt8(exactly: number)
        else { return nil }
        self.init(stored: stored)
    }
}

extension UInt64 {
    /// Returns the sum, saturating at `UInt64.max`.
    package func saturatingAdd(_ other: UInt64) -> UInt64 {
        let (sum, overflow) = addingReportingOverflow(other)
        return overflow ? .max : sum
    }

    /// Returns the product, saturating at `UInt64.max`.
    package func saturatingMultiply(_ other: UInt64) -> UInt64 {
        let (product, overflow) = multipliedReportingOverflow(by: other)
        return overflow ? .max : product
    }
}

extension MasterPb_VolumeListStreamResponse {
    /// Returns a stream message for one server and disk type; `fill` adds the volumes or shards.
    static func batch(
        of server: ServerNode, _ disk: String, _ fill: (inout Self) -> Void
    ) -> Self {
        .with {
            $0.dataCenter = server.dataCenter
            $0.rack = server.rack
            $0.dataNode = server.url
            $0.diskType = disk
            fill(&$0)
        }
    }
}
