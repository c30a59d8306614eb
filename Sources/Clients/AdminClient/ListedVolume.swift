package import AdminDocuments
package import ClusterClient
package import Model
import PeerCalls
import ReplicaControl
package import WireMessages

/// A volume and its connected replicas, as listed by the leader.
package struct ListedVolume: Sendable {
    /// The volume's replica on one server.
    package struct Replica: Sendable {
        package var node: PeerAddress
        package var dataCenter, rack: String
        package var info: VolumeInfo
    }

    /// The connected shards of a volume that SeaweedFS has encoded.
    package struct UnconvertedShards: Sendable {
        var collection, diskType: String
        var holders: Set<String> = []
    }

    package let id: VolumeID
    /// The replicas that lookups return.
    package var replicas: [Replica]
    /// The other open replicas, which may lack changes; a command uses one only if it is named.
    package internal(set) var unlisted: [Replica] = []
    /// The reason why the volume is not writable, or `nil` if it is.
    package internal(set) var reason: String?
    /// The replication of a plain copy, set only if the replicas have another, as after an encode.
    package internal(set) var plainReplication: ReplicaPlacement?
    let limit: UInt64
    var isFullToLeader = false
    var isNearlyFullToLeader: Bool?
    /// The volume's row in the catalog, set only if a replica of the volume is missing.
    package internal(set) var entry: CatalogVolume?
    /// The volume's row in the catalog, set only if the volume is encoded or tiered.
    package internal(set) var encoded: CatalogVolume?
    package var isTiered: Bool { encoded?.isTiered == true }
    /// The volume's shards, set only if its files are in SeaweedFS's shards and in no replica.
    package internal(set) var unconverted: UnconvertedShards?
    /// Where the volume is, set only if nobody serves it and the catalog lacks it.
    package internal(set) var unserved: OmittedVolume?

    package var name: VolumeName { VolumeName(collection: info.collection, id: id) }
    /// The servers that have shards of the volume, sorted.
    package var shardHolders: [String] {
        (unconverted?.holders ?? Set(encoded?.shards.map(\.node) ?? [])).sorted()
    }

    /// The settings and counters of the largest replica.
    package var info: VolumeInfo {
        guard var info = replicas.map(\.info).max(by: { $0.size < $1.size }) else {
            let collection =
                unconverted?.collection ?? unserved?.name.collection
                ?? unlisted.first?.info.collection
            return entry?.info
                ?? VolumeInfo(
                    id: id, collection: collection ?? "", diskType: unconverted?.diskType ?? "")
        }
        // A lone replica keeps its replication until a second one has joined.
        if let entry { info.replication = entry.info.replication }
        return info
    }
    /// The number of live files.
    package var files: UInt64 { info.files }
    /// Whether the volume has reached its size limit, which is lower on a small disk.
    package var isFull: Bool { isFullToLeader || info.size >= limit }
    /// Whether the volume is in its last tenth; without a catalog entry, the size limit decides.
    package var isNearlyFull: Bool { isNearlyFullToLeader ?? (info.size >= limit - limit / 20) }
    package var isUnderReplicated: Bool {
        entry != nil || (unconverted == nil && replicas.count < info.replication.copies)
    }
    /// A message about missing replicas, or `nil` if none is missing.
    ///
    /// The message is derived from the catalog, so it is also `nil` if the leader keeps no catalog.
    package internal(set) var absence: String?
    /// Whether any replica is read-only.
    package var isReadOnly: Bool { replicas.contains { $0.info.isReadOnly } }

    /// Returns the replica on `node`, even an unlisted one, or ``replicas`` if `node` is `nil`.
    package func findReplicas(on node: PeerAddress?) -> [Replica] {
        node.map { node in (replicas + unlisted).filter { $0.node == node } } ?? replicas
    }

    /// Like ``findReplicas(on:)``, but throws if there is none.
    ///
    /// The error calls the volume `subject`, for a caller whose line already has the id.
    package func replicas(on node: PeerAddress?, subject: String? = nil) throws(ClientFailure)
        -> [Replica]
    {
        let chosen = findReplicas(on: node)
        guard chosen.isEmpty else { return chosen }
        let subject = subject ?? "volume \(id)"
        guard let node, !replicas.isEmpty else {
            throw ClientFailure("\(subject) has no current replica connected: see `weed status`")
        }
        throw ClientFailure(
            "\(subject) is not on \(node.http), but on "
                + replicas.map(\.node.http).joined(separator: ", "))
    }

    fileprivate mutating func add(_ replica: Replica, isUnlisted: Bool) {
        if isUnlisted { unlisted.append(replica) } else { replicas.append(replica) }
    }

    /// Returns the listing of a volume whose files are only in SeaweedFS's shards.
    static func inShards(_ id: VolumeID, _ shards: UnconvertedShards) -> ListedVolume {
        ListedVolume(
            id: id, replicas: [], reason: "in SeaweedFS's shards", limit: .max, unconverted: shards)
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

    /// Like ``volumes(collection:_:)``, but also names the volumes that exist only in SeaweedFS's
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
                $0.marksUnlisted = true
            })
        let limit = response.volumeSizeLimitMb << 20
        var found: [VolumeID: ListedVolume] = [:]
        var sharded: [VolumeID: ListedVolume.UnconvertedShards] = [:]
        var servers: [PeerAddress] = []
        for center in response.topologyInfo.dataCenterInfos {
            for (rack, node) in center.rackInfos.flatMap({ rack in
                rack.dataNodeInfos.map { (rack.id, $0) }
            }) {
                guard let server = node.peerAddress else { continue }
                servers.append(server)
                for shards in node.diskInfos.values.flatMap(\.ecShardInfos) {
                    sharded[
                        shards.id,
                        default: .init(collection: shards.collection, diskType: shards.diskType)
                    ].holders.insert(server.http)
                }
                for message in node.diskInfos.values.flatMap(\.volumeInfos) {
                    let replica = ListedVolume.Replica(
                        node: server, dataCenter: center.id, rack: rack, info: VolumeInfo(message))
                    found[
                        message.id,
                        default: ListedVolume(id: message.id, replicas: [], limit: limit)
                    ].add(replica, isUnlisted: message.isUnlisted)
                    if message.hasPlainReplicaPlacement {
                        found[message.id]?.plainReplication = ReplicaPlacement(
                            stored: UInt8(clamping: message.plainReplicaPlacement))
                    }
                }
            }
        }
        // SeaweedFS can leave an empty data file beside the shards, which must not hide them.
        for id in sharded.keys {
            let open = found[id].map { $0.replicas + $0.unlisted } ?? []
            if open.allSatisfy({ $0.info.fileCount == 0 }) { found[id] = nil }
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
        let unconverted = sharded.filter {
            found[$0.key] == nil && isWanted($0.key, $0.value.collection)
        }
        .map { ListedVolume.inShards($0.key, $0.value) }
        return VolumeInventory(
            volumes: volumes.sorted { $0.id < $1.id },
            unconverted: unconverted.sorted { $0.id < $1.id }, servers: servers,
            unservedHolders: response.unservedVolumes)
    }

    /// Returns the volumes with these ids, or throws if any is not found.
    ///
    /// A volume without a connected replica is found only with `includingLost`, and one in
    /// SeaweedFS's shards only with `includingUnconverted`.
    package func volumes(
        named ids: [VolumeID], includingLost: Bool = false, includingUnconverted: Bool = false
    )
        async throws(ClientFailure)
        -> [ListedVolume]
    {
        let listed =
            includingLost
            ? try await inventory(ids) : try await connectedVolumes(collection: nil, ids)
        if !includingUnconverted, !ids.isEmpty, let id = listed.unconverted.first?.id {
            throw ClientFailure("volume \(id): \(ClientFailure.unconverted(id))")
        }
        let found = includingUnconverted ? listed.all : listed.volumes
        let missing = Set(ids).subtracting(found.map(\.id))
        guard missing.isEmpty else {
            if let omission = try await inventory(Array(missing)).unserved.omission {
                throw ClientFailure(omission)
            }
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
        await Window.inOrder(volumes, width: AdminSession.parallel) { volume in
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
    static let parallel = 32

    package func status(
        of id: VolumeID, on node: PeerAddress
    ) async throws(ClientFailure) -> VolumeServerPb_VolumeStatusResponse {
        try await ask(node, VolumeServerPb_VolumeServer.volumeStatus, .with { $0.volumeID = id })
    }
}

extension MasterPb_DataNodeInfo {
    /// The server's address, for calls that no other server may serve.
    package var peerAddress: PeerAddress? {
        PeerAddress(advertised: address.isEmpty ? id : address, grpcPort: Int(grpcPort))
    }
}
