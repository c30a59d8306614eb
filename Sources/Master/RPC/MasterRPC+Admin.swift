import Model
import RPC
import Synchronization
import ReplicaControl
import WireMessages

/// Serves the gRPC calls of admin tools.
extension MasterRPC {
    // MARK: Collections

    func collectionList(
        request: MasterPb_CollectionListRequest, context: ServerContext
    ) async throws -> MasterPb_CollectionListResponse {
        try core.requireLeadership()
        let topology = core.topology
        // Setting neither flag selects both kinds of volume.
        let isAll = request.includeNormalVolumes == request.includeEcVolumes
        var names: [String] = []
        if isAll || request.includeNormalVolumes {
            names += topology.shownLayouts.map(\.key.collection)
        }
        if isAll || request.includeEcVolumes { names += topology.shardCollections }
        return .with {
            $0.collections = ExactName.distinct(names).map { name in .with { $0.name = name } }
        }
    }

    func collectionDelete(
        request: MasterPb_CollectionDeleteRequest, context: ServerContext
    ) async throws -> MasterPb_CollectionDeleteResponse {
        try core.requireLeadership()
        guard !request.name.isEmpty else {
            throw RPCError(
                code: .invalidArgument,
                message: "collection is required: the default collection cannot be deleted")
        }
        _ = try await core.deleteCollection(request.name)
        return .init()
    }

    func statistics(
        request: MasterPb_StatisticsRequest, context: ServerContext
    ) async throws -> MasterPb_StatisticsResponse {
        try core.requireLeadership()
        let layout = try core.layout(
            collection: request.collection, replication: request.replication, ttl: request.ttl,
            diskType: request.diskType)
        let topology = core.topology
        let usage = topology.usage(ofCollection: request.collection)
        let slots = topology.slots
        let limit = topology.volumeSizeLimit
        let copies = UInt64(layout.replication.copies)
        return .with {
            $0.totalSize = limit.saturatingMultiply(UInt64(slots.max))
            $0.usedSize = usage.physicalSize
            $0.fileCount = usage.files
            $0.logicalUsedSize = usage.size
            let free = limit.saturatingMultiply(UInt64(slots.free)) / copies
            $0.logicalTotalSize = usage.size.saturatingAdd(free)
        }
    }

    func collectionStatistics(
        request: MasterPb_CollectionStatisticsRequest, context: ServerContext
    ) async throws -> MasterPb_CollectionStatisticsResponse {
        try core.requireLeadership()
        let topology = core.topology
        let names = ExactName.distinct(topology.shownLayouts.map(\.key.collection))
        return .with {
            $0.collections = names.map { name in
                let usage = topology.usage(ofCollection: name, isExact: true)
                return .with {
                    $0.collection = name
                    $0.fileCount = usage.files
                    $0.deleteCount = usage.deletes
                    $0.deletedByteCount = usage.deletedBytes
                    $0.size = usage.size
                    $0.physicalSize = usage.physicalSize
                    $0.volumeCount = usage.volumes
                }
            }
        }
    }

    // MARK: Volumes

    func volumeList(
        request: MasterPb_VolumeListRequest, context: ServerContext
    ) async throws -> MasterPb_VolumeListResponse {
        try core.requireLeadership()
        return core.topology.listing(VolumeFilter(request))
    }

    func volumeListStream(
        request: MasterPb_VolumeListRequest,
        response: RPCWriter<MasterPb_VolumeListStreamResponse>, context: ServerContext
    ) async throws {
        try core.requireLeadership()
        let topology = core.topology
        var filter = VolumeFilter(request)
        let names = filter.isTopologyOnly ? nil : filter
        filter.isTopologyOnly = true
        try await response.write(.with { $0.header = topology.listing(filter) })
        guard let names else { return }
        for server in topology.sortedServers {
            for (disk, shards) in server.shardsByDisk(names) {
                for start in stride(from: 0, to: shards.count, by: VolumeFilter.batch) {
                    let batch = shards[start..<min(start + VolumeFilter.batch, shards.count)]
                    try await response.write(
                        .batch(of: server, disk) { $0.ecShardInfos = batch.map(\.message) })
                }
            }
            for (disk, volumes) in server.volumesByDisk(names, in: topology) {
                for start in stride(from: 0, to: volumes.count, by: VolumeFilter.batch) {
                    let batch = volumes[start..<min(start + VolumeFilter.batch, volumes.count)]
                    try await response.write(
                        .batch(of: server, disk) { $0.volumeInfos = batch.map(\.message) })
                }
            }
        }
    }

    func volumeGrow(
        request: MasterPb_VolumeGrowRequest, context: ServerContext
    ) async throws -> MasterPb_VolumeGrowResponse {
        try core.requireLeadership()
        let layout = try core.layout(
            collection: request.collection, replication: request.replication, ttl: request.ttl,
            diskType: request.diskType)
        let count =
            request.writableVolumeCount > 0
            ? Int(request.writableVolumeCount)
            : GrowthRule.volumes(copies: layout.replication.copies)
        let (wanted, overflow) = count.multipliedReportingOverflow(by: layout.replication.copies)
        let shortage = core.shared.withLock {
            $0.shortage(for: overflow ? .max : wanted, layout.diskType)
        }
        if let shortage { throw RPCError(code: .unknown, message: shortage) }
        let report = await core.volumeCreator.grow(
            GrowthPlan(
                layout: layout,
                constraint: PlacementConstraint(
                    dataCenter: request.dataCenter, rack: request.rack, node: request.dataNode),
                volumes: count)
        ) {}
        if let failure = report.failure { throw RPCError(code: .unknown, message: failure) }
        return .init()
    }

    // MARK: Vacuum

    func vacuumVolume(
        request: MasterPb_VacuumVolumeRequest, context: ServerContext
    ) async throws -> MasterPb_VacuumVolumeResponse {
        try core.requireLeadership()
        let threshold = Double(request.garbageThreshold)
        guard threshold.isFinite else {
            throw RPCError(code: .invalidArgument, message: "garbage_threshold is not a number")
        }
        let refusal = await core.vacuum(
            threshold: threshold, volume: request.volumeID > 0 ? request.volumeID : nil,
            collection: request.collection.isEmpty ? nil : request.collection)
        if let refusal {
            throw RPCError(code: .resourceExhausted, message: refusal)
        }
        return .init()
    }

    func disableVacuum(
        request: MasterPb_DisableVacuumRequest, context: ServerContext
    ) async throws -> MasterPb_DisableVacuumResponse {
        core.setVacuumDisabled(true)
        return .init()
    }

    func enableVacuum(
        request: MasterPb_EnableVacuumRequest, context: ServerContext
    ) async throws -> MasterPb_EnableVacuumResponse {
        core.setVacuumDisabled(false)
        return .init()
    }

    // MARK: Locks

    func leaseAdminToken(
        request: MasterPb_LeaseAdminTokenRequest, context: ServerContext
    ) async throws -> MasterPb_LeaseAdminTokenResponse {
        try core.requireLeadership()
        var system = SystemRandomNumberGenerator()
        let lease = try core.shared.withLock { shared throws(AdminLockRefusal) in
            try shared.leader?.adminLocks.lease(
                request.lockName, token: request.previousToken, time: request.previousLockTime,
                client: request.clientName, message: request.message, now: AdminLocks.now,
                random: &system)
        }
        guard let lease else { throw ProposalError.leadershipLost }
        return .with {
            $0.token = lease.token
            $0.lockTsNs = lease.time
        }
    }

    func releaseAdminToken(
        request: MasterPb_ReleaseAdminTokenRequest, context: ServerContext
    ) async throws -> MasterPb_ReleaseAdminTokenResponse {
        try core.requireLeadership()
        core.change {
            $0.stateVersion += 1
            $0.leader?.adminLocks.release(
                request.lockName, token: request.previousToken, time: request.previousLockTime)
        }
        return .init()
    }

    func getAdminLockStatus(
        request: MasterPb_GetAdminLockStatusRequest, context: ServerContext
    ) async throws -> MasterPb_GetAdminLockStatusResponse {
        try core.requireLeadership()
        let held = core.shared.withLock {
            $0.leader?.adminLocks.status(request.lockName, now: AdminLocks.now)
        }
        return .with {
            $0.isLocked = held != nil
            $0.clientName = held?.client ?? ""
            $0.message = held?.message ?? ""
        }
    }
}
