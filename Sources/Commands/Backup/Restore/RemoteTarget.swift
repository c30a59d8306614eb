package import AdminClient
package import AdminDocuments
package import ClusterClient
package import Model
import PeerCalls
import RPC
package import ReplicaControl
import VolumeCopy
import WireMessages

/// Restores volumes and files into a running cluster.
///
/// The masters must have a catalog, because a restore relies on the leader's jobs.
package struct RemoteTarget: RestoreTarget {
    private typealias Pb = VolumeServerPb_VolumeServer

    private let cluster: AdminSession
    private let verifiesTiered: Bool

    /// Throws if the leader does not support jobs, which a restore needs.
    ///
    /// With `verifiesTiered`, a comparison downloads tiered files to find damage that is not known yet.
    package init(_ cluster: AdminSession, verifiesTiered: Bool = false) async throws(ClientFailure)
    {
        try await cluster.requireJobs()
        self.cluster = cluster
        self.verifiesTiered = verifiesTiered
    }

    package var name: String { cluster.leader.http }

    package func topologyID() async throws -> String { try await cluster.topologyID() }

    package func raise(_ ids: IssuedIDs) async throws {
        _ = try await cluster.client.ask(
            IssuedIDs.self, "POST", "/vol/ids",
            [("maxVolumeId", "\(ids.maxVolumeId)"), ("maxFileKey", "\(ids.maxFileKey)")],
            retriesUnreachable: true)
    }

    package func volume(_ id: VolumeID) async throws -> CatalogVolume? {
        let row = try await cluster.client.catalogVolume(id)
        // A restored replica would hide the newer files and deletes in SeaweedFS's shards.
        if row?.hasMembers != true { try await cluster.client.checkConverted(id) }
        return row
    }

    package func forecastRoom(for volumes: [ArrivingVolume]) async throws(StepError)
        -> RoomForecast
    {
        try await cluster.channels.forecastRoom(for: volumes, at: cluster.leader)
    }

    package func admit(_ request: ArrivalRequest) async throws(StepError) -> ArrivalReply {
        do {
            return try await cluster.channels.admit(request, at: cluster.leader)
        } catch {
            // The next question goes to the new leader, if there has been an election.
            _ = try? await cluster.client.findLeader()
            throw error
        }
    }

    package func placement(
        of info: VolumeInfo, excluding servers: [PeerAddress]
    ) async throws -> [PeerAddress] {
        // A setting that is left empty would come from the rule of the default collection.
        let parameters = [
            ("replication", "\(info.replication)"), ("disk", DiskTypeName.shown(info.diskType)),
            ("size", "\(info.size)"),
            ("exclude", servers.map(\.http).joined(separator: ",")),
        ]
        return try await cluster.client.ask(
            PlacementPlan.self, "GET", "/vol/placement", parameters, retriesUnreachable: true
        ).nodes.compactMap { PeerAddress(advertised: $0) }
    }

    package func send(
        _ info: VolumeInfo, to node: PeerAddress, _ content: @escaping ByteStream
    ) async throws {
        let head = VolumeServerPb_ReceiveFileInfo.with {
            $0.volumeID = info.id
            $0.collection = info.collection
            $0.ext = ".dat"
            $0.fileSize = info.size
            $0.diskType = DiskTypeName.inner(info.diskType)
            $0.mounts = true
        }
        let response = try await cluster.channels.stream(node, timeout: VolumeTransfer.timeout) {
            try await $0.clientStreaming(Pb.receiveFile) { requests in
                try await requests.write(.with { $0.info = head })
                try await content { bytes in
                    try await requests.write(.with { $0.fileContent = bytes })
                }
            }
        }
        guard response.error.isEmpty else { throw ClientFailure("\(node.http): \(response.error)") }
        guard response.bytesWritten == info.size else {
            throw ClientFailure("\(node.http) wrote \(response.bytesWritten) of \(info.size) bytes")
        }
    }

    package func accept(_ id: VolumeID, on node: PeerAddress?) async throws {
        try await cluster.accept(id, on: node)
    }

    package func replicate(_ id: VolumeID, as replication: ReplicaPlacement) async throws {
        try await cluster.perform(
            .replication(replication), id, orElse: "its replication was not set")
        _ = try await cluster.awaitPlacement(of: id)
        // `awaitPlacement` gives up on a copy that shows no progress, as during a long
        // verification. Keep waiting while the job exists.
        while let now = try await volume(id), now.absence != nil, now.job != nil {
            try await Task.sleep(for: ClusterClient.pause)
        }
    }

    package func stat(_ key: NeedleKey, in volume: VolumeName, on node: PeerAddress) async
        -> FileStatus
    {
        await ReplicaReader(address: node, channels: cluster.channels)
            .stat(key, in: volume, acceptsLoss: true, verifiesTiered: verifiesTiered)
    }

    package func readIndex(
        of volume: VolumeName, on node: PeerAddress, _ note: (NeedleKey, _ isDeleted: Bool) -> Void
    ) async throws {
        try await cluster.channels.readIndex(of: volume, on: node, timeout: nil) { row in
            note(row.key, row.isDelete)
        }
    }

    package func write(
        _ record: @escaping ByteStream, version: UInt8, to id: VolumeID, on node: PeerAddress,
        replacing old: Replaceable
    ) async throws -> Bool {
        let head = VolumeServerPb_RestoreFileRequest.with {
            $0.volumeID = id
            $0.version = UInt32(version)
            $0.overwrites = old != .absence
            $0.onlyDamaged = old == .damage || old == .absenceOrDamage
            $0.addsMissing = old == .absenceOrDamage
        }
        return try await !cluster.channels.call(node, timeout: VolumeTransfer.timeout) { client in
            try await client.clientStreaming(VolumeServerPb_Restore.restoreFile) { requests in
                try await record { bytes in
                    var piece = head
                    piece.record = bytes
                    try await requests.write(piece)
                }
            }
        }.exists
    }
}
