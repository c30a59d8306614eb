internal import Cluster
internal import ClusterClient
internal import Model
internal import WireMessages

/// The volume servers that the leader lists, against which dry runs check the placement of replicas.
struct ConnectedServers: Sendable {
    private struct Server {
        let id: String
        let address: PeerAddress
        let location: Location
        /// The disk types that have a free slot.
        let diskTypes: [String]
    }

    private var servers: [Server] = []

    init(_ cluster: AdminSession) async throws {
        // The filter keeps the volumes out of the listing, which names every server regardless.
        let listing = try await cluster.ask(
            MasterPb_Seaweed.volumeList, .with { $0.volumeIds = [.max] })
        for center in listing.topologyInfo.dataCenterInfos {
            for rack in center.rackInfos {
                for node in rack.dataNodeInfos {
                    guard let address = node.peerAddress else { continue }
                    let types = node.diskInfos.values.filter { $0.freeVolumeCount > 0 }.map(\.type)
                    servers.append(
                        Server(
                            id: node.id, address: address,
                            location: Location(dataCenter: center.id, rack: rack.id),
                            diskTypes: types))
                }
            }
        }
    }

    /// Returns the address of the server with this address or id, or throws if it is not connected.
    @discardableResult
    func require(_ node: String) throws(CommandFailure) -> PeerAddress {
        guard let server = servers.first(where: { $0.id == node || $0.address.http == node }) else {
            throw CommandFailure("\(node) is not a connected volume server; see `weed status`")
        }
        return server.address
    }

    /// Throws if the servers cannot hold the replicas that `replication` requires.
    func checkPlacement(of volume: ListedVolume, as replication: ReplicaPlacement)
        throws(CommandFailure)
    {
        let count = replication.fit(
            volume.replicas.map(\.location) + targets(for: volume).map(\.location))
        guard count < replication.copies else { return }
        throw CommandFailure(
            "only \(count) of \(replication.copies) replicas can be placed as \(replication) requires: "
                + "add servers, or choose another replication")
    }

    /// Throws if neither `target` nor, without one, any server can take the replica on `source`.
    func checkMove(of volume: ListedVolume, from source: String, to target: PeerAddress? = nil)
        throws(CommandFailure)
    {
        let replication = volume.info.replication
        let staying = volume.replicas.filter { $0.node.http != source }.map(\.location)
        guard staying.count < replication.copies else { return }
        let pool = targets(for: volume).filter { target == nil || $0.address.http == target?.http }
            .map(\.location)
        let current = replication.fit(volume.replicas.map(\.location))
        guard pool.isEmpty || replication.fit(staying + pool) < current else { return }
        throw CommandFailure(
            "no eligible server: the target needs a free slot, in a rack that replication \(replication) allows"
        )
    }

    private func targets(for volume: ListedVolume) -> [Server] {
        let type = DiskTypeName.inner(volume.info.diskType)
        let holders = volume.replicas.map(\.node.http)
        // A thin replica needs no slot.
        return servers.filter {
            (volume.encoded != nil || $0.diskTypes.contains(type))
                && !holders.contains($0.address.http)
        }
    }
}

extension ListedVolume.Replica {
    fileprivate var location: Location { Location(dataCenter: dataCenter, rack: rack) }
}
