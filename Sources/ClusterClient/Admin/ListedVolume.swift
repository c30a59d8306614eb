internal import Cluster
package import Model
internal import RPC
internal import ReplicaControl
package import WireMessages

/// A volume and its connected replicas, as listed by the leader.
package struct ListedVolume: Sendable {
    /// The volume's replica on one server.
    package struct Replica: Sendable {
        package var node: PeerAddress
        package var dataCenter, rack: String
        package var info: VolumeInfo
    }

    package let id: VolumeID
    package var replicas: [Replica]
    /// The reason why the volume is not writable, or `nil` if it is.
    package internal(set) var reason: String?
    let limit: UInt64
    /// The volume's row in the catalog, set only if a replica of the volume is missing.
    package internal(set) var entry: CatalogVolume?

    /// The settings and counters of the largest replica.
    package var info: VolumeInfo {
        replicas.map(\.info).max { $0.size < $1.size } ?? entry?.info ?? VolumeInfo(id: id)
    }
    /// The number of live files.
    package var files: UInt64 { info.files }
    /// Whether the volume has reached the size limit.
    package var isFull: Bool { info.size >= limit }
    package var isUnderReplicated: Bool { entry != nil || replicas.count < info.replication.copies }
    /// A message about missing replicas, or `nil` if none is missing.
    ///
    /// The message is derived from the catalog, so it is also `nil` if the leader keeps no catalog.
    package internal(set) var absence: String?
    /// Whether any replica is read-only.
    package var isReadOnly: Bool { replicas.contains { $0.info.isReadOnly } }

    /// Returns the replica on `node`, or all replicas if `node` is `nil`.
    ///
    /// Throws if the result would be empty.
    package func replicas(on node: PeerAddress?) throws(ClientFailure) -> [Replica] {
        let chosen = node.map { node in replicas.filter { $0.node == node } } ?? replicas
        guard !chosen.isEmpty else {
            throw ClientFailure(
                "volume \(id) is not on \(node?.http ?? "any server"), but on "
                    + replicas.map(\.node.http).joined(separator: ", "))
        }
        return chosen
    }

    /// The reason why the volume is not writable, inferred for masters that do not report one.
    fileprivate var inferredReason: String? {
        if let replica = replicas.first(where: { $0.info.isReadOnly }) {
            return "read-only on \(replica.node.http)"
        }
        if isUnderReplicated {
            return "\(replicas.count) of \(info.replication.copies) replicas connected"
        }
        return isFull ? "full" : nil
    }
}

extension AdminSession {
    /// Returns the volumes that have a connected replica, sorted by id.
    ///
    /// `collection` and `ids` filter the result if given. An empty collection name selects the
    /// default collection.
    package func volumes(
        collection: String? = nil, _ ids: [VolumeID] = []
    ) async throws(ClientFailure) -> [ListedVolume] {
        try await connectedVolumes(collection: collection, ids).volumes
    }

    /// Like ``volumes(collection:_:)``, but also names the volumes that exist only as erasure-coded
    /// shards.
    func connectedVolumes(
        collection: String?, _ ids: [VolumeID]
    ) async throws(ClientFailure) -> VolumeInventory {
        let response = try await ask(
            MasterPb_Seaweed.volumeList,
            .with {
                $0.collection = collection ?? ""
                $0.defaultCollectionOnly = collection == ""
                $0.volumeIds = ids
            })
        let limit = response.volumeSizeLimitMb << 20
        var found: [VolumeID: ListedVolume] = [:]
        var erasureCoded: [VolumeID: String] = [:]
        for center in response.topologyInfo.dataCenterInfos {
            for (rack, node) in center.rackInfos.flatMap({ rack in
                rack.dataNodeInfos.map { (rack.id, $0) }
            }) {
                guard let address = PeerAddress(node.address.isEmpty ? node.id : node.address)
                else { continue }
                let server = PeerAddress(
                    host: address.host, port: address.port, grpcPort: Int(node.grpcPort))
                for shards in node.diskInfos.values.flatMap(\.ecShardInfos) {
                    erasureCoded[shards.id] = shards.collection
                }
                for message in node.diskInfos.values.flatMap(\.volumeInfos) {
                    let replica = ListedVolume.Replica(
                        node: server, dataCenter: center.id, rack: rack, info: VolumeInfo(message))
                    found[
                        message.id,
                        default: ListedVolume(id: message.id, replicas: [], limit: limit)
                    ].replicas.append(replica)
                }
            }
        }
        // Older SeaweedFS masters ignore the filters in the request.
        let wanted = Set(ids)
        func isWanted(_ id: VolumeID, _ name: String) -> Bool {
            (wanted.isEmpty || wanted.contains(id)) && collection?.isExactly(name) ?? true
        }
        let volumes = found.values.filter { isWanted($0.id, $0.info.collection) }.map { volume in
            var volume = volume
            volume.replicas.sort { $0.node.http < $1.node.http }
            volume.reason = response.unwritableReasons[volume.id] ?? volume.inferredReason
            return volume
        }
        let names = erasureCoded.filter { found[$0.key] == nil && isWanted($0.key, $0.value) }
            .map { VolumeName(collection: $0.value, id: $0.key) }
        return VolumeInventory(
            volumes: volumes.sorted { $0.id < $1.id }, erasureCoded: names.sorted { $0.id < $1.id })
    }

    /// Returns the volumes with these ids, or throws if any is not found.
    ///
    /// A volume without a connected replica is found only with `includingLost`.
    package func volumes(named ids: [VolumeID], includingLost: Bool = false)
        async throws(ClientFailure)
        -> [ListedVolume]
    {
        let found = includingLost ? try await inventory(ids).volumes : try await volumes(ids)
        let missing = Set(ids).subtracting(found.map(\.id))
        guard missing.isEmpty else {
            let isOne = missing.count == 1
            throw ClientFailure(
                "volume\(isOne ? "" : "s") \(Array(missing).ranges): not on any "
                    + "connected server; see `weed volume list`")
        }
        return found
    }

    /// Returns `volumes` with current sizes and file counts, fetched from the volume servers.
    ///
    /// The figures in the leader's listing can be several seconds old.
    package func refreshed(_ volumes: [ListedVolume]) async -> [ListedVolume] {
        var refreshed: [ListedVolume] = []
        await OrderedWork.run(volumes, parallel: AdminSession.parallel) { volume in
            var volume = volume
            for index in volume.replicas.indices {
                // Keep the leader's figures if the server does not respond.
                guard let status = try? await status(of: volume.id, on: volume.replicas[index].node)
                else { continue }
                volume.replicas[index].info.fileCount = status.fileCount
                volume.replicas[index].info.deleteCount = status.fileDeletedCount
                volume.replicas[index].info.size = status.volumeSize
            }
            return volume
        } deliver: {
            refreshed.append($0)
        }
        return refreshed
    }

    /// The maximum number of concurrent status requests.
    private static let parallel = 32

    package func status(
        of id: VolumeID, on node: PeerAddress
    ) async throws(ClientFailure) -> VolumeServerPb_VolumeStatusResponse {
        try await ask(node, VolumeServerPb_VolumeServer.volumeStatus, .with { $0.volumeID = id })
    }
}
