import Access
import RPC
import WireMessages

/// Registers the master's gRPC methods, grouped by the permission that they require.
extension MasterRPC {
    /// The maximum number of list entries in a heartbeat: all volumes, plus one change for each.
    ///
    /// A size limit is not enough, because decoded entries are far larger than encoded ones.
    static let heartbeatEntryLimit = FieldLimit(
        2 * Topology.serverVolumeLimit + 4096,
        refusal: "heartbeat has more than \(2 * Topology.serverVolumeLimit + 4096) entries: the "
            + "limit is \(Topology.serverVolumeLimit) volumes per server; move some to other "
            + "servers")

    func register(in routes: inout RPCRoutes) {
        routes.gate = RPCGate(refusal: { core.refusal($0, $1) })
        routes.identity = core.masters.identity
        routes.adminChanges = adminChanges
        routes.requiring(.anyone, registerOpen)
        routes.requiring(.assign, registerAssigns)
        routes.requiring(.lookUp, registerTopology)
        routes.requiring(.join) { routes in
            routes.bidirectional(
                MasterPb_Seaweed.sendHeartbeat, limit: MasterRPC.heartbeatEntryLimit,
                MasterRPC.offLoop(on: globalConcurrentExecutor, sendHeartbeat))
            routes.unary(MasterPb_Seaweed.requestLease) {
                try await requestLease(request: $0, context: $1)
            }
        }
        routes.requiring(.admin, registerAdministration)
        routes.requiring(.admin, SiteRPC(master: self).register)
    }

    /// The methods that change the cluster, whose calls are logged.
    private var adminChanges: AdminChanges {
        var changes = AdminChanges(logger: core.logger)
        changes.add(MasterPb_Seaweed.collectionDelete)
        changes.add(MasterPb_Seaweed.volumeGrow)
        changes.add(MasterPb_Seaweed.vacuumVolume)
        changes.add(MasterPb_Seaweed.disableVacuum)
        changes.add(MasterPb_Seaweed.enableVacuum)
        changes.add(MasterPb_Seaweed.volumeMarkReadonly)
        changes.add(MasterPb_Seaweed.requestReplicaChange)
        changes.add(MasterPb_Seaweed.requestReplication)
        changes.add(MasterPb_Seaweed.raftAddServer)
        changes.add(MasterPb_Seaweed.raftRemoveServer)
        changes.add(MasterPb_Seaweed.raftLeadershipTransfer)
        changes.add(MasterPb_Sites.changeSite)
        return changes
    }

    private func registerOpen(in routes: inout RPCRoutes) {
        routes.unary(MasterPb_Seaweed.getMasterConfiguration) {
            try await getMasterConfiguration(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.ping) {
            try await ping(request: $0, context: $1)
        }
    }

    private func registerAssigns(in routes: inout RPCRoutes) {
        routes.unary(MasterPb_Seaweed.assign) {
            try await assign(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.leaseAdminToken) {
            try await leaseAdminToken(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.releaseAdminToken) {
            try await releaseAdminToken(request: $0, context: $1)
        }
        routes.bidirectional(MasterPb_Seaweed.streamAssign) {
            try await streamAssign(request: $0, response: $1, context: $2)
        }
    }

    private func registerTopology(in routes: inout RPCRoutes) {
        routes.unary(MasterPb_Seaweed.lookupVolume) {
            try await lookupVolume(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.lookupShards) {
            try await lookupShards(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.lookupEcVolume) {
            try await lookupEcVolume(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.volumeMarkReadonly) {
            try await volumeMarkReadonly(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.requestReplicaChange) {
            try await requestReplicaChange(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.requestReplication) {
            try await requestReplication(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.collectionList) {
            try await collectionList(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.statistics, MasterRPC.offLoop(statistics))
        routes.unary(MasterPb_Seaweed.collectionStatistics, MasterRPC.offLoop(collectionStatistics))
        routes.unaryInParts(MasterPb_Seaweed.volumeList) { request, response, context in
            try await volumeList(request: request, response: response, context: context)
        }
        routes.unary(MasterPb_Seaweed.getAdminLockStatus) {
            try await getAdminLockStatus(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.raftListClusterServers) {
            try await raftListClusterServers(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.listClusterNodes) {
            try await listClusterNodes(request: $0, context: $1)
        }
        routes.serverStreaming(MasterPb_Seaweed.volumeListStream) { request, response, context in
            try await volumeListStream(request: request, response: response, context: context)
        }
        routes.bidirectional(MasterPb_Seaweed.keepConnected) {
            try await keepConnected(request: $0, response: $1, context: $2)
        }
    }

    private func registerAdministration(in routes: inout RPCRoutes) {
        routes.unary(MasterPb_Seaweed.collectionDelete, MasterRPC.offLoop(collectionDelete))
        routes.unary(MasterPb_Seaweed.volumeGrow) {
            try await volumeGrow(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.vacuumVolume) {
            try await vacuumVolume(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.disableVacuum) {
            try await disableVacuum(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.enableVacuum) {
            try await enableVacuum(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.raftAddServer) {
            try await raftAddServer(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.raftRemoveServer) {
            try await raftRemoveServer(request: $0, context: $1)
        }
        routes.unary(MasterPb_Seaweed.raftLeadershipTransfer) {
            try await raftLeadershipTransfer(request: $0, context: $1)
        }
    }

    /// Moves a handler that scans all volumes off the event loop, where it would delay other calls.
    private static func offLoop<Request: Sendable, Response: Sendable>(
        _ respond: @escaping @Sendable (Request, ServerContext) async throws -> Response
    ) -> @Sendable (Request, ServerContext) async throws -> Response {
        { request, context in
            try await withTaskExecutorPreference(ListingExecutor.shared) {
                try await respond(request, context)
            }
        }
    }

    /// Moves a handler with a response stream off the event loop.
    private static func offLoop<Request: Sendable, Response>(
        on executor: any TaskExecutor,
        _ respond:
            @escaping @Sendable (Request, RPCWriter<Response>, ServerContext) async throws ->
            Void
    ) -> @Sendable (Request, RPCWriter<Response>, ServerContext) async throws -> Void {
        { request, response, context in
            try await withTaskExecutorPreference(executor) {
                try await respond(request, response, context)
            }
        }
    }
}
