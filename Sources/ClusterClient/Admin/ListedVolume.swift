internal import Cluster
package import Model
internal import RPC
internal import Wire
package import WireMessages

/// A volume with its copies, as the leading master lists them.
package struct ListedVolume: Sendable {
    /// What one server has of it.
    package struct Copy: Sendable {
        package var node: PeerAddress
        package var dataCenter, rack: String
        package var info: VolumeInfo
    }

    package let id: VolumeID
    package var copies: [Copy]
    /// Why it takes no files; `nil` when it does.
    package internal(set) var reason: String?
    let limit: UInt64
    /// What the catalog says of it, if it lacks a replica.
    package internal(set) var entry: CatalogVolume?

    /// What the largest copy has.
    package var info: VolumeInfo {
        copies.map(\.info).max { $0.size < $1.size } ?? entry?.info ?? VolumeInfo(id: id)
    }
    /// Files that can be read.
    package var files: UInt64 { info.files }
    /// Whether it has as many bytes as a volume may have.
    package var isFull: Bool { info.size >= limit }
    /// Whether it has fewer copies than it should.
    package var lacksCopies: Bool { entry != nil || copies.count < info.replication.copies }
    /// Says that a replica is absent; `nil` when none is, or the leader has no catalog.
    package internal(set) var absence: String?
    /// Whether a copy takes no files.
    package var isReadOnly: Bool { copies.contains { $0.info.isReadOnly } }

    /// Its copies, or the one on a server; throws when that has none.
    package func copies(on node: PeerAddress?) throws(ClientFailure) -> [Copy] {
        let chosen = node.map { node in copies.filter { $0.node == node } } ?? copies
        guard !chosen.isEmpty else {
            throw ClientFailure(
                "volume \(id) is not on \(node?.http ?? "any server"), but on "
                    + copies.map(\.node.http).joined(separator: ", "))
        }
        return chosen
    }

    /// Why it takes no files, from what is listed; masters of this kind say it themselves.
    fileprivate var guess: String? {
        if let copy = copies.first(where: { $0.info.isReadOnly }) {
            return "read-only on \(copy.node.http)"
        }
        if lacksCopies { return "\(copies.count) of \(info.replication.copies) replicas connected" }
        return isFull ? "full" : nil
    }
}

extension AdminSession {
    /// The connected volumes by id: all, those of a collection (empty for files without one), or some.
    package func volumes(
        collection: String? = nil, _ ids: [VolumeID] = []
    ) async throws(ClientFailure) -> [ListedVolume] {
        try await connectedVolumes(collection: collection, ids).volumes
    }

    /// The same, with the erasure-coded volumes that have no ordinary replica.
    func connectedVolumes(
        collection: String?, _ ids: [VolumeID]
    ) async throws(ClientFailure) -> VolumeInventory {
        let answer = try await ask(
            MasterPb_Seaweed.volumeList,
            .with {
                $0.collection = collection ?? ""
                $0.defaultCollectionOnly = collection == ""
                $0.volumeIds = ids
            })
        let limit = answer.volumeSizeLimitMb << 20
        var found: [VolumeID: ListedVolume] = [:]
        var encoded: [VolumeID: String] = [:]
        for center in answer.topologyInfo.dataCenterInfos {
            for (rack, node) in center.rackInfos.flatMap({ rack in
                rack.dataNodeInfos.map { (rack.id, $0) }
            }) {
                guard let address = PeerAddress(node.address.isEmpty ? node.id : node.address)
                else { continue }
                let place = PeerAddress(
                    host: address.host, port: address.port, grpcPort: Int(node.grpcPort))
                for shards in node.diskInfos.values.flatMap(\.ecShardInfos) {
                    encoded[shards.id] = shards.collection
                }
                for message in node.diskInfos.values.flatMap(\.volumeInfos) {
                    let copy = ListedVolume.Copy(
                        node: place, dataCenter: center.id, rack: rack, info: VolumeInfo(message))
                    found[
                        message.id,
                        default: ListedVolume(id: message.id, copies: [], limit: limit)
                    ].copies.append(copy)
                }
            }
        }
        // an older master of the original does not know how to leave others out
        let wanted = Set(ids)
        func isWanted(_ id: VolumeID, _ name: String) -> Bool {
            (wanted.isEmpty || wanted.contains(id)) && collection?.isExactly(name) ?? true
        }
        let volumes = found.values.filter { isWanted($0.id, $0.info.collection) }.map { volume in
            var volume = volume
            volume.copies.sort { $0.node.http < $1.node.http }
            volume.reason = answer.unwritableReasons[volume.id] ?? volume.guess
            return volume
        }
        let names = encoded.filter { found[$0.key] == nil && isWanted($0.key, $0.value) }
            .map { VolumeName(collection: $0.value, id: $0.key) }
        return VolumeInventory(
            volumes: volumes.sorted { $0.id < $1.id }, encoded: names.sorted { $0.id < $1.id })
    }

    /// Some volumes; throws when there is none of a number.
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

    /// Volumes with what their servers have at this moment; masters hear of it some seconds later.
    package func counted(_ volumes: [ListedVolume]) async -> [ListedVolume] {
        var counted: [ListedVolume] = []
        await OrderedWork.run(volumes, parallel: AdminSession.parallel) { volume in
            var volume = volume
            for place in volume.copies.indices {
                // who does not answer has what was listed
                guard let status = try? await status(of: volume.id, on: volume.copies[place].node)
                else { continue }
                volume.copies[place].info.fileCount = status.fileCount
                volume.copies[place].info.deleteCount = status.fileDeletedCount
                volume.copies[place].info.size = status.volumeSize
            }
            return volume
        } deliver: {
            counted.append($0)
        }
        return counted
    }

    /// Questions under way at once.
    private static let parallel = 32

    /// What a server has of a volume.
    package func status(
        of id: VolumeID, on node: PeerAddress
    ) async throws(ClientFailure) -> VolumeServerPb_VolumeStatusResponse {
        try await ask(node, VolumeServerPb_VolumeServer.volumeStatus, .with { $0.volumeID = id })
    }
}
