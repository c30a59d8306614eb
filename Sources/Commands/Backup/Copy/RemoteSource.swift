package import AdminClient
import AdminDocuments
package import ClusterClient
package import Model
import PeerCalls
import RPC
package import ReplicaControl
package import VolumeCopy
import Locks
import WireMessages

/// A running weed or SeaweedFS cluster, as the source of a backup.
package struct RemoteSource: BackupSource {
    /// How long volume servers get to report to a new leader that cannot say when they have.
    private static let reconnectTime = Duration.seconds(20)

    private let cluster: AdminSession
    private let access: CatalogAccess
    private let console: any Console
    private let tenure: Tenure

    package init(_ cluster: AdminSession, console: any Console) async throws(ClientFailure) {
        self.cluster = cluster
        self.console = console
        tenure = Tenure(cluster.leader)
        access = try await cluster.outlastingElections { try await cluster.catalogAccess() }
    }

    package var name: String { cluster.leader.http }

    package var hasCatalog: Bool { access == .available }

    package func topologyID() async throws -> String {
        try await cluster.outlastingElections { try await cluster.topologyID() }
    }

    package func volumes(in scope: VolumeScope) async throws -> SourceVolumes {
        try await cluster.outlastingElections { try await list(scope) }
    }

    private func list(_ scope: VolumeScope) async throws -> SourceVolumes {
        let shortfall = access == .absent ? nil : try await cluster.mirrorShortfall()
        let found = try await cluster.inventory(
            includingNamesOf: scope.collection, scope.ids, isExhaustive: true,
            access: access)
        let sizes = found.volumes.map { ($0.name, $0.info.size) }
        return SourceVolumes(
            sizes: Dictionary(sizes) { first, _ in first },
            unconverted: found.unconverted.map(\.name),
            gap: found.gap ?? found.divergence ?? shortfall)
    }

    package func issuedIDs() async throws -> IssuedIDs {
        try await cluster.outlastingElections {
            try await cluster.client.find(IssuedIDs.self, at: "/vol/ids") ?? IssuedIDs()
        }
    }

    package func rules() async throws -> [CollectionRule]? {
        if access == .disabled {
            console.notice(
                "the rules of collections are not saved, because the leader runs with -disableHttp")
        }
        return try await cluster.outlastingElections { try await cluster.rules()?.map(\.rule) }
    }

    package func leaderTime() async -> StatedTime? {
        let response = try? await cluster.outlastingElections {
            try await cluster.ask(MasterPb_Seaweed.getMasterConfiguration, .init())
        }
        if let time = response.flatMap({ StatedTime($0) }) { return time }
        return (try? await cluster.ask(MasterPb_Seaweed.ping, .init())).flatMap { StatedTime($0) }
    }

    package func members(of id: VolumeID) async throws -> VolumeMembers? {
        try await cluster.outlastingElections { () async throws -> VolumeMembers? in
            var members = try await knownMembers(of: id)
            func isAbsent() -> Bool {
                members?.nodes.isEmpty != false && members?.isDeleted != true
            }
            guard isAbsent() else { return members }
            // A new leader knows no replica until its server has reconnected.
            guard access != .available else {
                try await cluster.awaitWarmUp()
                return try await knownMembers(of: id)
            }
            while isAbsent(), tenure.age(of: cluster.leader) < RemoteSource.reconnectTime {
                try await Task.sleep(for: ClusterClient.pause)
                members = try await knownMembers(of: id)
            }
            return members
        }
    }

    private func knownMembers(of id: VolumeID) async throws -> VolumeMembers? {
        guard access == .available else {
            guard let volume = try await cluster.volumes([id]).first else { return nil }
            // Lookups leave out the replicas that the leader knows to be stale.
            let current = try await cluster.lookUp(id)
            let replicas = volume.replicas.filter { current.contains($0.node) }
            var info = volume.info
            info.replication = volume.plainReplication ?? info.replication
            return VolumeMembers(
                info: info,
                nodes: replicas.sorted { $0.info.files > $1.info.files }.map(\.node))
        }
        guard let volume = try await cluster.client.catalogVolume(id) else { return nil }
        // SeaweedFS may have encoded the volume since the run listed it.
        guard !volume.isUnconverted else { throw ClientFailure.unconverted(id) }
        // The backup holds a plain data file, so it needs the replication of the plain volume.
        var info = volume.info
        if let plain = volume.decodedReplication {
            info.replication = try ReplicaPlacement(parsing: plain)
        }
        // Prefer witnesses: a member that has just restarted may be running on an older disk, and
        // is not trusted until it is reconciled.
        let witnesses = volume.members.filter { $0.witness == true }
        return VolumeMembers(
            info: info,
            nodes: (witnesses.isEmpty ? volume.members : witnesses).compactMap(\.address),
            epoch: volume.epoch, differ: volume.has(.diverged), isDeleted: volume.isDeleted,
            base: volume.isTiered == true ? .objects : volume.hasBase ? .shards : nil)
    }

    package func status(
        of id: VolumeID, on node: PeerAddress
    ) async throws -> VolumeTransfer.FileStatus {
        try await VolumeTransfer.status(of: id, at: node, cluster.channels)
    }

    package func bytes(
        _ range: Range<UInt64>, of status: VolumeTransfer.FileStatus, on node: PeerAddress
    ) async throws -> [UInt8]? {
        var request = VolumeServerPb_CopyFileRequest(".dat", of: status)
        request.startOffset = range.lowerBound
        request.stopOffset = range.upperBound
        request.acceptsLoss = true
        return try await cluster.channels.call(node, timeout: AdminSession.timeout) {
            [request] client in
            try await client.serverStreaming(VolumeServerPb_VolumeServer.copyFile, request) {
                pieces -> [UInt8]? in
                for try await piece in pieces where !piece.fileContent.isEmpty {
                    return piece.startOffset == request.startOffset ? piece.fileContent : nil
                }
                return nil
            }
        }
    }

    package func transfer(
        from node: PeerAddress, to target: any TransferTarget, bytesPerSecond: Int,
        onProgress: @escaping @Sendable (Int) -> Void
    ) -> any ReplicaTransfer {
        var transfer = VolumeTransfer(from: node, cluster.channels, to: target) { try $0() }
        // Do not catch up with concurrent writes. The next backup will copy them.
        transfer.allowedLag = .max
        transfer.acceptsLoss = true
        transfer.bytesPerSecond = bytesPerSecond
        transfer.onProgress = onProgress
        return transfer
    }
}

/// Notices when the leader changes during a run.
private final class Tenure: Sendable {
    private let state: Mutex<(leader: PeerAddress, since: ContinuousClock.Instant?)>

    init(_ leader: PeerAddress) { state = Mutex((leader, nil)) }

    /// Returns how long ago `leader` was first seen; the run's first leader counts as old.
    func age(of leader: PeerAddress) -> Duration {
        state.withLock { state in
            if state.leader != leader { state = (leader, .now) }
            return state.since.map { .now - $0 } ?? .seconds(Int32.max)
        }
    }
}
