import Access
import Model
import Needles
import PeerCalls
import Platform
import RPC
import ReplicaControl
import Replication
import Synchronization
import Volume
import WireMessages

/// The gRPC API of a volume server, used by masters, filers and tools.
///
/// Unregistered methods fail with `UNIMPLEMENTED`.
struct VolumeRPCService: RPCService {
    typealias Pb = VolumeServerPb_VolumeServer

    let service: VolumeService
    let peer: VolumePeer
    /// The connections to other servers.
    let channels: PeerChannels?
    let announce: Announcement?
    /// Returns the id of this server's cluster; empty if it has never reported to a weed master.
    let topologyID: @Sendable () -> String
    let joined = JoinedReplicas()
    /// Returns the hosts of the masters, which may call without being on the allow list.
    var masterHosts: @Sendable () -> Set<String> = { [] }

    /// Notifies the master that a local replica is marked read-only or writable.
    typealias Announcement = @Sendable (VolumeMark) async throws -> Void

    init(
        service: VolumeService, channels: PeerChannels? = nil, announce: Announcement? = nil,
        topologyID: @escaping @Sendable () -> String = { "" }
    ) {
        self.topologyID = topologyID
        self.service = service
        self.channels = channels
        self.announce = announce
        peer = VolumePeer(service: service)
    }

    var toolGuard: ToolGuard { ToolGuard(service: service) }

    func register(in routes: inout RPCRoutes) {
        routes.gate = gate
        routes.identity = service.identity
        routes.adminChanges = adminChanges
        routes.requiring(.peer, registerMethods)
    }

    private var adminChanges: AdminChanges {
        var changes = AdminChanges(logger: service.logger)
        changes.add(Pb.volumeDelete)
        changes.add(Pb.deleteCollection)
        changes.add(Pb.vacuumVolumeCommit)
        changes.add(Pb.volumeMount)
        changes.add(Pb.volumeUnmount)
        changes.add(Pb.volumeConfigure)
        changes.add(Pb.setState)
        changes.add(Pb.volumeServerLeave)
        changes.add(Pb.volumeMarkReadonly)
        changes.add(Pb.volumeMarkWritable)
        changes.add(Pb.volumeCopy)
        changes.add(Pb.volumeTailReceiver)
        return changes
    }

    private func registerMethods(in routes: inout RPCRoutes) {
        routes.unary(Pb.allocateVolume, allocateVolume)
        routes.unary(Pb.volumeDelete, volumeDelete)
        routes.unary(Pb.deleteCollection, deleteCollection)
        routes.unary(Pb.volumeStatus, volumeStatus)
        routes.unary(Pb.readVolumeFileStatus, readVolumeFileStatus)
        routes.unary(Pb.vacuumVolumeCheck, vacuumVolumeCheck)
        routes.serverStreaming(Pb.vacuumVolumeCompact, vacuumVolumeCompact)
        routes.unary(Pb.vacuumVolumeCommit, vacuumVolumeCommit)
        routes.unary(Pb.vacuumVolumeCleanup, vacuumVolumeCleanup)
        routes.unary(Pb.volumeMount, volumeMount)
        routes.unary(Pb.volumeUnmount, volumeUnmount)
        routes.unary(Pb.volumeConfigure, volumeConfigure)
        routes.unary(Pb.getState, getState)
        routes.unary(Pb.setState, setState)
        routes.unary(Pb.volumeServerLeave, volumeServerLeave)
        routes.unary(Pb.scrubVolume, scrubVolume)
        routes.unary(Pb.volumeSyncStatus, volumeSyncStatus)
        routes.serverStreaming(Pb.volumeIncrementalCopy, volumeIncrementalCopy)
        routes.serverStreaming(Pb.readAllNeedles, readAllNeedles)
        routes.unary(Pb.writeNeedleBlob, writeNeedleBlob)
        routes.clientStreaming(Pb.receiveFile, receiveFile)
        routes.clientStreaming(VolumeServerPb_Restore.restoreFile, restoreFile)
        routes.unary(Pb.volumeMarkReadonly, volumeMarkReadonly)
        routes.unary(Pb.volumeMarkWritable, volumeMarkWritable)
        routes.unary(Pb.volumeServerStatus, volumeServerStatus)
        routes.unary(Pb.ping, ping)
        routes.unary(Pb.batchDelete, batchDelete)
        routes.unary(Pb.readNeedleBlob, readNeedleBlob)
        routes.unary(Pb.readNeedleMeta, readNeedleMeta)
        routes.unary(Pb.volumeNeedleStatus, volumeNeedleStatus)
        routes.serverStreaming(Pb.copyFile, copyFile)
        routes.serverStreaming(Pb.volumeCopy, volumeCopy)
        routes.serverStreaming(Pb.volumeTailSender, volumeTailSender)
        routes.unary(Pb.volumeTailReceiver, volumeTailReceiver)
        routes.unary(VolumeServerPb_ReplicaReads.readReplica, readReplica)
        routes.serverStreaming(Pb.direct, direct)
        ShardRPCService(shards: service.shards).register(in: &routes)
        SiteRPCService(server: self).register(in: &routes)
        UnconvertedRPCService(server: self).register(in: &routes)
    }

    /// Runs blocking `work` on `pool`, and converts its errors to the gRPC statuses that SeaweedFS
    /// uses.
    ///
    /// The default pool is the one that all data directories share.
    func run<R: Sendable>(
        on pool: WorkerPool? = nil, _ work: @escaping @Sendable (VolumeStore) throws -> R
    ) async throws -> R {
        let store = service.store
        do {
            return try await (pool ?? service.directories.shared).run { try work(store) }
        } catch let busy as PoolBusy {
            throw RPCError(code: .unavailable, message: "\(busy)")
        } catch let error as NeedleError {
            throw VolumeRPCService.status(error)
        }
    }

    /// The threads for short work on a volume.
    func disk(_ id: VolumeID) -> WorkerPool { service.directories.readers(of: id) }

    /// The threads for long work on a volume.
    func admin(_ id: VolumeID) -> WorkerPool { service.directories.pool(\.admin, of: id) }

    static func status(_ error: NeedleError) -> RPCError {
        switch error {
        case _ where error.isBaseUnreachable: RPCError(code: .unavailable, message: "\(error)")
        case .noVolume, .notFound: RPCError(code: .notFound, message: "\(error)")
        case .overloaded: RPCError(code: .resourceExhausted, message: "\(error)")
        case .notEmpty: RPCError(code: .failedPrecondition, message: "\(error)")
        default: RPCError(code: .unknown, message: "\(error)")
        }
    }

    /// Returns an open volume, or throws `otherwise`.
    static func volume(
        _ id: VolumeID, _ store: VolumeStore, otherwise: RPCError
    ) throws -> Volume {
        guard let volume = store.volume(id) else { throw otherwise }
        return volume
    }
}

extension VolumeRPCService {
    /// Creates an empty volume, and returns once it and its directory entry are durable.
    func allocateVolume(
        request: VolumeServerPb_AllocateVolumeRequest, context: ServerContext
    ) async throws -> VolumeServerPb_AllocateVolumeResponse {
        try checkMaintenance()
        let replication: ReplicaPlacement
        let ttl: TimeToLive
        do {
            replication = try ReplicaPlacement(parsing: request.replication)
            ttl = try TimeToLive(parsing: request.ttl)
        } catch {
            throw RPCError(code: .invalidArgument, message: "\(error)")
        }
        guard request.version == 0 || request.version == 3 else {
            throw RPCError(
                code: .invalidArgument,
                message:
                    "cannot create a volume of version \(request.version): only version 3 can be created"
            )
        }
        guard request.volumeID > 0 else {
            throw RPCError(code: .invalidArgument, message: "invalid volume id 0: ids start at 1")
        }
        try await run { store in
            do {
                let volume = AllocateVolume(
                    id: request.volumeID, collection: request.collection, replication: replication,
                    ttl: ttl, diskType: DiskTypeName.inner(request.diskType),
                    preallocate: UInt64(clamping: request.preallocate))
                try peer.create(volume, in: store)
            } catch NeedleError.exists(let id) {
                throw RPCError(code: .unknown, message: "Volume Id \(id) already exists!")
            }
        }
        return .init()
    }

    /// Deletes the local replica.
    ///
    /// If the masters keep a catalog and the caller is not the leader, the leader must first
    /// approve the removal of the replica.
    func volumeDelete(
        request: VolumeServerPb_VolumeDeleteRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VolumeDeleteResponse {
        let id = request.volumeID
        let mustBeEmpty = request.onlyEmpty || request.onlyGarbage
        let isHere =
            switch service.store.lookup(id) {
            case .open: true
            case .failed: !mustBeEmpty
            default: false
            }
        if isHere, !request.isFromLeader, try await hasCatalog("delete volume \(id)") {
            try await remove(id, onlyEmpty: mustBeEmpty)
        } else {
            try await deleteHere(id, onlyEmpty: mustBeEmpty, keepsDuplicate: request.keepsDuplicate)
        }
        joined[id] = nil
        return .init()
    }

    /// Deletes the local replica without consulting the leader.
    ///
    /// With `onlyEmpty`, throws unless the volume is known to have no live files. With
    /// `keepsDuplicate`, a duplicate of the volume in another directory is opened instead of being
    /// deleted too.
    func deleteHere(_ id: VolumeID, onlyEmpty mustBeEmpty: Bool, keepsDuplicate: Bool) async throws
    {
        if !mustBeEmpty { await service.compatibility.replayer.replayBeforeDelete(id) }
        try await run(on: admin(id)) { store in
            if case .failed(let reason) = store.lookup(id) {
                guard !mustBeEmpty else {
                    throw RPCError(
                        code: .failedPrecondition,
                        message:
                            "delete volume \(id): cannot determine whether it is empty: \(reason)")
                }
                return keepsDuplicate ? try store.deleteReplica(id) : try store.delete(id)
            }
            if case .absent = store.lookup(id) {
                throw RPCError(code: .notFound, message: "delete volume \(id) not found on disk")
            }
            if keepsDuplicate, !mustBeEmpty { return try store.deleteReplica(id) }
            try store.delete(id, onlyEmpty: mustBeEmpty)
        }
        service.locationCache.forget(id)
    }

    /// Deletes every volume of a collection; an unknown collection is not an error.
    func deleteCollection(
        request: VolumeServerPb_DeleteCollectionRequest, context: ServerContext
    ) async throws -> VolumeServerPb_DeleteCollectionResponse {
        // An omitted name must not delete all volumes of the default collection.
        guard !request.collection.isEmpty else {
            throw RPCError(
                code: .invalidArgument,
                message:
                    "a collection name is required: delete volumes without a collection individually"
            )
        }
        try await peer.deleteCollection(request.collection)
        return .init()
    }

    /// Returns a volume's read-only flag, size and file counts.
    func volumeStatus(
        request: VolumeServerPb_VolumeStatusRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VolumeStatusResponse {
        let volume = try VolumeRPCService.volume(
            request.volumeID, service.store,
            otherwise: RPCError(
                code: .unknown, message: "not found volume id \(request.volumeID)"))
        let info = volume.info
        return .with {
            $0.verifiedBytes = volume.processedBytes { $0.verification }
            $0.isReadOnly = info.isReadOnly
            $0.volumeSize = info.size
            $0.fileCount = info.fileCount
            // SeaweedFS's tools compare the counts of replicas, at different times.
            $0.fileDeletedCount = context.isSeaweedFS ? volume.supersededRecords : info.deleteCount
        }
    }

    /// Returns the timestamps, sizes and revision of a volume's files, as ``copyFile`` sends them.
    func readVolumeFileStatus(
        request: VolumeServerPb_ReadVolumeFileStatusRequest, context: ServerContext
    ) async throws -> VolumeServerPb_ReadVolumeFileStatusResponse {
        let volume = try VolumeRPCService.volume(
            request.volumeID, service.store,
            otherwise: RPCError(
                code: .notFound, message: "not found volume id \(request.volumeID)"))
        await service.learnOffsetWidth(forSeaweedFS: context.isSeaweedFS)
        // Read the index size before the data size. A write in between then makes the index size
        // outdated, which `copyFile` detects.
        let (index, fileID) = try await run(on: disk(volume.id)) { _ in
            (try volume.legacyIndex().length, volume.dataFileID)
        }
        let base = volume.base
        let info = volume.info
        // The objects must belong to the revision that is reported, which a rebase changes.
        let objects = base?.kind == .objects && volume.base == base ? base : nil
        return .with {
            $0.objectsID = objects?.id ?? 0
            $0.objectsSize = objects?.baseSize ?? 0
            $0.volumeID = info.id
            $0.datFileID = fileID
            $0.datFileTimestampSeconds = UInt64(clamping: info.modifiedAtSecond)
            $0.idxFileTimestampSeconds = UInt64(clamping: info.modifiedAtSecond)
            $0.idxFileSize = index
            $0.datFileSize = info.size
            $0.fileCount = info.fileCount
            $0.compactionRevision = UInt32(info.compactRevision)
            if request.acceptsThin, volume.base != nil {
                let data = volume.snapshot
                $0.datFileSize = data.local.length
                $0.plainSize = data.length
                $0.compactionRevision = UInt32(data.revision)
            }
            $0.collection = info.collection
            $0.diskType = info.diskType
            $0.version = UInt32(info.version)
            let gaps = volume.inheritedGaps
            $0.gapBytes = gaps.bytes
            $0.isReadOnlyForGaps = gaps.isReadOnly
            $0.gapEnd = gaps.end
            $0.isThin = volume.base != nil
        }
    }
}
