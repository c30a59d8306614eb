import Access
import Cluster
import Model
import RPC
import ReplicaControl
import Locks
import WireMessages

/// Serves the gRPC calls of admin tools.
extension MasterRPC {
    // MARK: Collections

    func collectionList(
        request: MasterPb_CollectionListRequest, context: ServerContext
    ) async throws -> MasterPb_CollectionListResponse {
        let topology = try core.leaderTopology()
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
                message: "collection is required: the default collection cannot be deleted; "
                    + "use `weed volume delete`")
        }
        _ = try await core.deleteCollection(request.name)
        return .init()
    }

    func statistics(
        request: MasterPb_StatisticsRequest, context: ServerContext
    ) async throws -> MasterPb_StatisticsResponse {
        try core.requireLeadership()
        let layout = core.layout(
            for: try core.layout(
                collection: request.collection, replication: request.replication, ttl: request.ttl,
                diskType: request.diskType))
        let topology = try core.leaderTopology()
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
        let topology = try core.leaderTopology()
        let names = ExactName.distinct(
            topology.shownLayouts.map(\.key.collection) + topology.shardCollections)
        let unconverted = Dictionary(
            grouping: topology.unconvertedServers.keys.compactMap {
                topology.servingHolders(of: $0).first
            }
        ) { Array($0.collection.utf8) }
        return .with {
            $0.collections = names.map { name in
                var usage = topology.usage(ofCollection: name, isExact: true)
                usage.volumes += UInt64(unconverted[Array(name.utf8)]?.count ?? 0)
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
        request: MasterPb_VolumeListRequest, response: RPCPartWriter, context: ServerContext
    ) async throws {
        try await list(request, context) { try await VolumeListEncoder($0, $1).send(to: response) }
    }

    func volumeListStream(
        request: MasterPb_VolumeListRequest, response: RPCWriter<MasterPb_VolumeListStreamResponse>,
        context: ServerContext
    ) async throws {
        try await list(request, context) { listing, filter in
            func send(_ message: MasterPb_VolumeListStreamResponse) async throws {
                try await listing.send { try await response.write(message) }
            }
            let topology = try listing.snapshot().topology
            let view = try ToolView(topology, filter)
            try await send(.with { $0.header = topology.outline(filter) })
            guard !filter.isTopologyOnly else { return }
            for server in topology.sortedServers {
                for (disk, shards) in view.shardsByDisk(on: server) {
                    for batch in shards.batches(of: VolumeFilter.batch) {
                        try await send(
                            .batch(of: server, disk) { $0.ecShardInfos = batch.map(\.message) })
                    }
                }
                let disks = view.volumesByDisk(on: server)
                for (disk, ids) in disks.sorted(by: { $0.key < $1.key }) {
                    for batch in ids.batches(of: VolumeFilter.batch) {
                        let volumes = view.messages(batch, on: server)
                        try await send(.batch(of: server, disk) { $0.volumeInfos = volumes })
                    }
                }
            }
        }
    }

    private func list(
        _ request: MasterPb_VolumeListRequest, _ context: ServerContext,
        _ send: @escaping @Sendable (Listing, VolumeFilter) async throws -> Void
    ) async throws {
        try core.requireLeadership()
        let filter = await ListingExecutor.run {
            VolumeFilter(request, isForSeaweedFS: context.isSeaweedFS)
        }
        // The tools would take the volumes of a server that is still reconnecting for lost.
        while filter.isForSeaweedFS, !filter.isTopologyOnly,
            core.shared.withLock({ $0.warmUpSecondsLeft != nil })
        {
            try await Task.sleep(for: .milliseconds(100))
        }
        let isNarrow = filter.isNarrow(core.configuration.listingLimits)
        try await Listing.run(on: core, kind: isNarrow ? .narrow : .rpc) {
            try await send($0, filter)
        }
    }

    func volumeGrow(
        request: MasterPb_VolumeGrowRequest, context: ServerContext
    ) async throws -> MasterPb_VolumeGrowResponse {
        try core.requireLeadership()
        let requested = try core.layout(
            collection: request.collection, replication: request.replication, ttl: request.ttl,
            diskType: request.diskType)
        let layout = core.layout(for: requested)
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
                volumes: count, isReplicationNamed: requested.namesReplication)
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
        // The shell takes silence for success, whereas weed's command checks the result itself.
        if context.isSeaweedFS, request.volumeID > 0, request.collection.isEmpty {
            try await core.vacuum(request.volumeID, threshold: threshold)
            return .init()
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
        setVacuum(isDisabled: true, forWorker: request.byPlugin, context)
        return .init()
    }

    func enableVacuum(
        request: MasterPb_EnableVacuumRequest, context: ServerContext
    ) async throws -> MasterPb_EnableVacuumResponse {
        setVacuum(isDisabled: false, forWorker: request.byPlugin, context)
        return .init()
    }

    private func setVacuum(isDisabled: Bool, forWorker: Bool, _ context: ServerContext) {
        core.shared.withLock {
            $0.toolPauses.setVacuum(
                isDisabled: isDisabled, forWorker: forWorker, by: context.caller.address,
                now: AdminLocks.now)
        }
    }

    // MARK: Locks

    func leaseAdminToken(
        request: MasterPb_LeaseAdminTokenRequest, context: ServerContext
    ) async throws -> MasterPb_LeaseAdminTokenResponse {
        try core.requireLeadership()
        let lease = try core.shared.withLock { shared throws(AdminLockRefusal) in
            try shared.leader?.adminLocks.lease(
                request.lockName, token: request.previousToken, time: request.previousLockTime,
                client: request.clientName, message: request.message, now: AdminLocks.now)
        }
        guard let lease else { throw ProposalError.leadershipLost }
        core.shared.withLock { $0.toolPauses.noteLease(of: request.lockName, now: lease.time) }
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
