package import ClusterClient
package import Model
import PeerCalls
import RPC
import ReplicaControl
package import WireMessages

/// The state of a volume's replicas, fetched from their servers before a command deletes a replica.
package struct ProbedReplicas: Sendable {
    /// A replica whose server responded.
    package struct Replica: Sendable {
        package var listed: ListedVolume.Replica
        /// Whether the master omits the replica from lookups.
        package var isStale: Bool
        package var status: VolumeServerPb_ReadVolumeFileStatusResponse

        package var node: PeerAddress { listed.node }
        package var name: VolumeName {
            VolumeName(collection: status.collection, id: status.volumeID)
        }
    }

    package let id: VolumeID
    package private(set) var replicas: [Replica] = []
    /// The errors of listed servers that did not respond.
    package private(set) var errors: [String] = []

    package var current: [Replica] { replicas.filter { !$0.isStale } }

    /// A message about missing replicas, or `nil` if none is missing.
    package var absence: String? {
        let wanted = current.map(\.listed.info.replication.copies).max() ?? 1
        guard current.count < wanted else { return nil }
        let why = errors.isEmpty ? "" : " (\(errors.joined(separator: "; ")))"
        return "only \(current.count) of \(wanted) replicas are connected and current\(why)"
    }

    /// Queries the master, and then each replica's server.
    ///
    /// - Parameter node: A server that must have a replica. It is queried even if the master does
    ///   not list it, because the master hides redundant stale replicas.
    package init(
        of id: VolumeID, including node: PeerAddress? = nil, _ cluster: AdminSession
    ) async throws(ClientFailure) {
        self.id = id
        let volume = try await cluster.volumes(named: [id])[0]
        var candidates = volume.replicas
        if let node, !candidates.contains(where: { $0.node == node }) {
            if let server = try await cluster.server(at: node),
                try await cluster.has(id, on: server)
            {
                candidates.append(.init(node: server, dataCenter: "", rack: "", info: volume.info))
            } else {
                candidates = try volume.replicas(on: node)
            }
        }
        let named = try await cluster.lookUp(id)
        for var listed in candidates {
            do throws(ClientFailure) {
                let status = try await cluster.ask(
                    listed.node, VolumeServerPb_VolumeServer.readVolumeFileStatus,
                    .with { $0.volumeID = id })
                // Ask the server for the replication setting. If a volume has surplus replicas, the
                // master lists a different setting, to keep tools from deleting those replicas.
                let own = try await cluster.ask(
                    listed.node, VolumeServerPb_VolumeServer.volumeSyncStatus,
                    .with { $0.volumeID = id })
                listed.info.replication =
                    (try? ReplicaPlacement(parsing: own.replication)) ?? listed.info.replication
                replicas.append(
                    Replica(listed: listed, isStale: !named.contains(listed.node), status: status))
            } catch {
                errors.append(error.description)
            }
        }
    }

    /// Verifies the checksums of `replicas`, and fetches their indexes for a comparison.
    package func audit(_ replicas: [Replica], _ cluster: AdminSession) async -> ReplicaAudit {
        await ReplicaAudit(
            of: replicas.first?.name ?? VolumeName(collection: "", id: id),
            replicas.map { ReplicaAudit.Replica(address: $0.node, isStale: $0.isStale) },
            scrubbing: replicas.map(\.node), channels: cluster.channels)
    }

    /// Probes the replicas again, and throws if they have changed, as they may during a long audit.
    package func checkUnchanged(_ cluster: AdminSession) async throws(ClientFailure) {
        // With replication 000, a write reaches only one replica. A changed size therefore means
        // that the replicas may no longer be equal.
        func state(_ set: ProbedReplicas) -> [PeerAddress: UInt64] {
            set.current.reduce(into: [:]) { state, replica in
                let isAlone = replica.listed.info.replication.copies == 1 && set.current.count > 1
                state[replica.node] = isAlone ? replica.status.datFileSize : 0
            }
        }
        guard state(try await ProbedReplicas(of: id, cluster)) == state(self) else {
            throw ClientFailure("nothing was deleted: the replicas changed meanwhile; try again")
        }
    }
}

extension AdminSession {
    /// Returns the servers that the leader lists in a lookup of the volume.
    package func lookUp(_ id: VolumeID) async throws(ClientFailure) -> Set<PeerAddress> {
        let response = try await ask(
            MasterPb_Seaweed.lookupVolume, .with { $0.volumeOrFileIds = ["\(id)"] })
        return Set(
            response.volumeIDLocations.flatMap(\.locations).compactMap { PeerAddress($0.url) })
    }

    /// Returns whether a server has a volume, or throws if the server is unreachable or refuses.
    fileprivate func has(_ id: VolumeID, on server: PeerAddress) async throws(ClientFailure) -> Bool
    {
        do throws(PeerError) {
            _ = try await channels.call(
                server, timeout: AdminSession.timeout, VolumeServerPb_VolumeServer.volumeStatus,
                .with { $0.volumeID = id })
            return true
        } catch {
            guard [.unreachable, .refused].contains(error.kind) else { return false }
            throw ClientFailure("\(error)")
        }
    }

    /// Returns `node` with its gRPC port, or `nil` if no volume server is connected there.
    fileprivate func server(at node: PeerAddress) async throws(ClientFailure) -> PeerAddress? {
        let response = try await ask(MasterPb_Seaweed.volumeList, .with { $0.topologyOnly = true })
        return response.topologyInfo.dataCenterInfos.flatMap(\.rackInfos).flatMap(\.dataNodeInfos)
            .compactMap(\.peerAddress).first { $0 == node }
    }
}
