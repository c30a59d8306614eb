import AdminDocuments
import Buckets
import FoundationEssentials
import Log
import Model
import Needles
import Platform
import ReplicaControl
import Locks
import VolumeCopy
import WireMessages

@testable import AdminClient
@testable import Backup
@testable import ClusterClient

/// One command's requests to a ``ModelCluster``; the command can be stopped before and after each.
struct ModelConnection: Sendable {
    let cluster: ModelCluster
    var steps = Steps()
    var bug: PlantedBug?
    /// What other clients do before a request.
    var meanwhile: @Sendable () async throws -> Void = {}
    /// What they do before a listing of the volumes.
    var listing: @Sendable () async throws -> Void = {}

    fileprivate func request<Value>(_ body: () async throws -> Value) async throws -> Value {
        guard steps.take() else { throw Steps.Stopped() }
        try await meanwhile()
        let value = try await body()
        guard steps.take() else { throw Steps.Stopped() }
        return value
    }

    /// The data file of a volume, unless it was vacuumed since `status`.
    fileprivate func data(of status: VolumeTransfer.FileStatus) throws -> DataSnapshot {
        let snapshot = try cluster.volume(status.volumeID).snapshot
        guard snapshot.revision == status.compactionRevision else {
            throw ClientFailure("volume \(status.volumeID) was compacted")
        }
        return snapshot
    }

    func topologyID() async throws -> String {
        try await request { cluster.catalog.withLock { $0.topologyID } }
    }
}

extension ModelConnection: BackupSource {
    var name: String { "master:9333" }

    var hasCatalog: Bool { true }

    func rules() -> [CollectionRule]? { nil }

    func leaderTime() async -> StatedTime? {
        let now = Int64(WallClock.seconds)
        return StatedTime(wall: now, trusted: now, bootID: 0)
    }

    func volumes(in scope: VolumeScope) async throws -> SourceVolumes {
        try await listing()
        return try await request {
            let rows = cluster.volumes.filter {
                scope.contains($0.info.name) && (!$0.isDown || bug != .unavailableVolumesAreLeftOut)
            }
            let names = rows.filter { !$0.isErasureCoded }.map(\.info.name)
            return SourceVolumes(
                sizes: Dictionary(uniqueKeysWithValues: names.map { ($0, 0) }),
                unconverted: rows.filter(\.isErasureCoded).map(\.info.name))
        }
    }

    func issuedIDs() async throws -> IssuedIDs { try await request { IssuedIDs() } }

    func members(of id: VolumeID) async throws -> VolumeMembers? {
        try await request {
            cluster[id].map {
                VolumeMembers(
                    info: $0.info, nodes: $0.isDown ? [] : $0.members, epoch: $0.epoch,
                    isDeleted: $0.isDeleted)
            }
        }
    }

    func status(of id: VolumeID, on node: PeerAddress) async throws -> VolumeTransfer.FileStatus {
        try await request {
            let info = try cluster.volume(id).info
            let fileID = cluster[id]?.fileID ?? 0
            return .with {
                $0.datFileID = fileID
                $0.volumeID = id
                $0.collection = info.collection
                $0.datFileSize = info.size
                $0.compactionRevision = UInt32(info.compactRevision)
                $0.version = 3
                $0.gapBytes = 0
            }
        }
    }

    func bytes(
        _ range: Range<UInt64>, of status: VolumeTransfer.FileStatus, on node: PeerAddress
    ) async throws -> [UInt8]? {
        try await request { try data(of: status).read(at: range.lowerBound, count: range.count) }
    }

    func transfer(
        from node: PeerAddress, to target: any TransferTarget, bytesPerSecond: Int,
        onProgress: @escaping @Sendable (Int) -> Void
    ) -> any ReplicaTransfer {
        ModelTransfer(connection: self, node: node, target: target, onProgress: onProgress)
    }
}

private struct ModelTransfer: ReplicaTransfer {
    /// Small, so that a transfer can be stopped halfway.
    private static let pieceBytes = 2048

    let connection: ModelConnection
    let node: PeerAddress
    let target: any TransferTarget
    let onProgress: @Sendable (Int) -> Void

    func fetchData(
        _ status: VolumeTransfer.FileStatus, from start: UInt64
    ) async throws -> VolumeTransfer.Progress {
        for offset in stride(from: start, to: status.datFileSize, by: ModelTransfer.pieceBytes) {
            let range = offset..<min(offset + UInt64(ModelTransfer.pieceBytes), status.datFileSize)
            let bytes = try await connection.bytes(range, of: status, on: node) ?? []
            try target.write(bytes, at: offset)
            onProgress(bytes.count)
        }
        return VolumeTransfer.Progress(length: status.datFileSize, status: status)
    }

    func fetchIndex(after data: VolumeTransfer.Progress) throws -> (
        length: UInt64, origin: CopyOrigin
    ) {
        throw ClientFailure("the copy of an intact volume is damaged")
    }

    func heal(
        _ damaged: Set<NeedleKey>, of name: VolumeName, from replicas: [PeerAddress], logger: Logger
    ) -> Set<NeedleKey> { damaged }
}

extension ModelConnection: BucketAccess {
    func perform<Value>(in name: BucketName, _ body: (BucketHandle) async throws -> Value) throws
        -> Value
    {
        throw ClientFailure("the model has no gateway")
    }

    func expiryWarning(for objects: ObjectSelection) -> String? { nil }
}

extension ModelConnection: RestoreTarget {
    func raise(_ ids: IssuedIDs) async throws { try await request {} }

    // The model's disks have no size.
    func forecastRoom(for volumes: [ArrivingVolume]) -> RoomForecast { RoomForecast() }
    func admit(_ request: ArrivalRequest) -> ArrivalReply {
        ArrivalReply(count: request.wanted.count)
    }

    func volume(_ id: VolumeID) async throws -> CatalogVolume? {
        try await request {
            guard let row = cluster[id] else { return nil }
            let open = row.isDown ? nil : cluster.store.volume(id)?.info
            let replicas =
                row.members.map { ($0, "member") } + (row.unlisted.map { [($0, "unlisted")] } ?? [])
            let list = replicas.map { node, role in
                let counts = open.map { #","size":\#($0.size),"files":\#($0.files)"# } ?? ""
                return
                    #"{"node":"\#(node.http)","role":"\#(role)","state":"open","issues":[]\#(counts)}"#
            }
            let json = """
                {"volume":\(id),"collection":"\(row.info.collection)","diskType":"","issues":[],
                "replication":"\(row.info.replication)","ttl":"\(row.info.ttl)","mode":"epochs",
                "stage":"\(row.isDeleted ? "deleted" : "established")",
                "replicas":[\(list.joined(separator: ","))]}
                """
            return try JSONDecoder().decode(CatalogVolume.self, from: Data(json.utf8))
        }
    }

    func placement(of info: VolumeInfo, excluding servers: [PeerAddress]) async throws
        -> [PeerAddress]
    {
        try await request { ModelCluster.nodes.filter { !servers.contains($0) } }
    }

    func send(_ info: VolumeInfo, to node: PeerAddress, _ content: @escaping ByteStream)
        async throws
    {
        try await request {
            guard node != cluster.catalog.withLock({ $0.full }) else {
                throw ClientFailure("\(node.http): no space left on device")
            }
            var bytes = try await collect(content)
            if bug == .restoreSendsTheBackupsTTL, info.ttl.isNone {
                bytes[2] = 3
                bytes[3] = 3
            }
            let file = try cluster.store.receive(
                ".dat", of: info.id, collection: info.collection, diskType: "", length: info.size)
            try file.append(bytes)
            _ = try file.finish()
            try cluster.store.mount(info.id)
            let mounted = try cluster.volume(info.id).info
            cluster.catalog.withLock { catalog in
                // The leader adopts a volume that it has never known, and no replica of a deleted one.
                if catalog.rows[info.id] == nil {
                    catalog.rows[info.id] = ModelCluster.Row(info: mounted, members: [node])
                } else {
                    catalog.rows[info.id]?.unlisted = node
                }
            }
        }
    }

    func accept(_ id: VolumeID, on node: PeerAddress?) async throws {
        try await request {
            guard let node, cluster[id]?.unlisted == node else {
                throw ClientFailure("no such replica")
            }
            let info = try cluster.volume(id).info
            cluster.change(id) { $0 = ModelCluster.Row(info: info, members: [node]) }
        }
    }

    func replicate(_ id: VolumeID, as replication: ReplicaPlacement) async throws {
        try await request {
            cluster.change(id) { row in
                let others = ModelCluster.nodes.filter { !row.members.contains($0) }
                row.info.replication = replication
                row.members = Array((row.members + others).prefix(replication.copies))
            }
        }
    }

    func stat(_ key: NeedleKey, in name: VolumeName, on node: PeerAddress) async -> FileStatus {
        do {
            return try await request {
                let volume = try cluster.volume(name.id)
                guard let cookie = try volume.cookie(of: key)?.cookie,
                    let needle = try volume.read(key, cookie: cookie)
                else { return FileStatus(.missing) }
                var status = FileStatus(
                    .there(cookie: cookie, checksum: needle.toldChecksum, size: needle.recordSize))
                status.modified = needle.lastModified ?? 0
                status.ttl = needle.ttl
                if bug != .metadataIsNotCompared { status.metadataDigest = needle.metadataDigest }
                return status
            }
        } catch {
            return FileStatus(.unreachable("\(error)"))
        }
    }

    func readIndex(
        of name: VolumeName, on node: PeerAddress, _ note: (NeedleKey, _ isDeleted: Bool) -> Void
    ) async throws {
        let states: [KeyState] = try await request {
            let volume = try cluster.volume(name.id)
            try volume.prepareFingerprints()
            return try volume.keyStates(from: 0, through: .max, limit: 1000)
        }
        for state in states where bug != .deletesAreNotListed || !state.isDeleted {
            note(state.key, state.isDeleted)
        }
    }

    func write(
        _ record: @escaping ByteStream, version: UInt8, to id: VolumeID, on node: PeerAddress,
        replacing old: Replaceable
    ) async throws -> Bool {
        try await request {
            let bytes = try await collect(record)
            let volume = try cluster.volume(id)
            var receiver = try RecordReceiver(
                header: Array(bytes.prefix(DataSnapshot.headerBytes)), version: UInt32(version),
                for: volume)
            try receiver.take(Array(bytes.dropFirst(DataSnapshot.headerBytes)))
            let file = try receiver.finish()
            let isFree =
                if try !volume.isLive(file.key) { old != .damage } else { old == .anything }
            let isDamaged = try volume.isLive(file.key) && !volume.hasIntactFile(file.key)
            guard isFree || (isDamaged && old != .absence) else { return false }
            try await withCheckedThrowingContinuation { continuation in
                volume.apply([file]) { continuation.resume(with: $0) }
            }
            return true
        }
    }

    private func collect(_ stream: ByteStream) async throws -> [UInt8] {
        var bytes: [UInt8] = []
        try await stream { bytes += $0 }
        return bytes
    }
}
