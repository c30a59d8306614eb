import Model
import RPC
import Locks
import WireMessages

/// Serves the subscriptions through which filers, tools and other masters follow volume locations.
extension MasterRPC {
    /// Serves a subscription on the leader, or tells the client which master leads.
    func keepConnected(
        request: RPCAsyncSequence<MasterPb_KeepConnectedRequest>,
        response: RPCWriter<MasterPb_KeepConnectedResponse>, context: ServerContext
    ) async throws {
        // A call flagged as forwarded comes from another master that is filling its cache of volume
        // locations. If this master is a follower, it sends the locations that it has cached,
        // instead of redirecting the caller to the leader.
        if ForwardedCall.isMarked, !core.isLeading {
            let last = core.shared.withLock { $0.topology.previousLocations }
            for change in await ListingExecutor.run({ last.changes }) {
                try await response.write(MasterPb_KeepConnectedResponse(.locations(change)))
            }
            return
        }
        try await counted {
            try await whileLeading {
                try await keep(request, response, peer: context.remotePeer)
            } otherwise: { leader in
                try await response.write(.with { $0.volumeLocation.leader = leader.long })
            }
        }
    }

    /// Waits for the client's first message, which says who it is, and then sends it the changes.
    private func keep(
        _ request: RPCAsyncSequence<MasterPb_KeepConnectedRequest>,
        _ response: RPCWriter<MasterPb_KeepConnectedResponse>, peer: String
    ) async throws {
        let (introductions, introduce) = AsyncThrowingStream.makeStream(
            of: MasterPb_KeepConnectedRequest.self, bufferingPolicy: .bufferingOldest(1))
        // The call ends as soon as the client disconnects or the sending task stops.
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                do {
                    for try await message in request { introduce.yield(message) }
                    introduce.finish()
                } catch {
                    // Both tasks throw the error, so the client receives it whichever ends first.
                    introduce.finish(throwing: error)
                    throw error
                }
            }
            group.addTask {
                for try await message in introductions {
                    return try await watch(ClientIdentity(message, peer: peer), response)
                }
            }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    /// Sends a client the current locations and then every change, until either side ends the call.
    private func watch(
        _ client: ClientIdentity, _ response: RPCWriter<MasterPb_KeepConnectedResponse>
    ) async throws {
        guard let watching = await ListingExecutor.run({ [core] in core.watch(client) }) else {
            throw RPCError(
                code: .resourceExhausted,
                message:
                    "the limit of \(Watchers.limit) connected clients is reached on this master: "
                    + "disconnect some"
            )
        }
        defer { core.unwatch(watching.number) }
        var first = watching.first.map { MasterPb_KeepConnectedResponse($0) }
        // Clients wait for a first message that names the leader.
        if first.first?.hasVolumeLocation != true { first.insert(.init(), at: 0) }
        first[0].volumeLocation.leader = core.longAddress
        for message in first { try await response.write(message) }
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                for await event in watching.rest {
                    watching.backlog.remove(event)
                    try await response.write(MasterPb_KeepConnectedResponse(event))
                }
            }
            // This task ends the call even if the writer is blocked on a client that does not read.
            group.addTask { for await _ in watching.end {} }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    /// Lists the subscribed clients of one type, such as the filers.
    func listClusterNodes(
        request: MasterPb_ListClusterNodesRequest, context: ServerContext
    ) async throws -> MasterPb_ListClusterNodesResponse {
        guard request.allGroups || ClientIdentity.listedTypes.contains(request.clientType) else {
            return .init()
        }
        let nodes = core.shared.withLock {
            $0.watchers.nodes(
                request.clientType, group: request.allGroups ? nil : request.filerGroup)
        }
        let limit = request.limit > 0 ? Int(request.limit) : nodes.count
        return .with {
            $0.clusterNodes = nodes.prefix(limit).map { node in
                .with {
                    $0.address = node.client.address
                    $0.version = node.client.version
                    $0.createdAtNs = node.createdAt
                    $0.dataCenter = node.client.dataCenter
                    $0.rack = node.client.rack
                }
            }
        }
    }
}

extension ClientIdentity {
    /// The length in bytes at which each client-supplied string is truncated.
    private static let textBytes = 255

    fileprivate init(_ message: MasterPb_KeepConnectedRequest, peer: String) {
        func cut(_ text: String) -> String {
            text.utf8.count <= ClientIdentity.textBytes
                ? text
                : String(decoding: text.utf8.prefix(ClientIdentity.textBytes), as: UTF8.self)
        }
        self.init(
            type: cut(message.clientType),
            address: cut(message.clientAddress.isEmpty ? peer : message.clientAddress),
            group: cut(message.filerGroup), version: cut(message.version),
            dataCenter: cut(message.dataCenter), rack: cut(message.rack))
    }
}

extension MasterPb_KeepConnectedResponse {
    fileprivate init(_ event: WatcherEvent) {
        self.init()
        switch event {
        case .locations(let change):
            volumeLocation = .with {
                $0.url = change.server.url
                $0.publicURL = change.server.publicURL
                $0.dataCenter = change.server.dataCenter
                $0.grpcPort = UInt32(clamping: change.server.grpcPort)
                if change.areShards {
                    $0.newEcVids = change.added
                    $0.deletedEcVids = change.removed
                } else {
                    $0.newVids = change.added
                    $0.deletedVids = change.removed
                }
            }
        case .node(let update):
            clusterNodeUpdate = .with {
                $0.nodeType = update.client.type
                $0.address = update.client.address
                $0.isAdd = update.isAdded
                $0.filerGroup = update.client.group
                $0.createdAtNs = update.createdAt
            }
        case .ring(let ring):
            lockRingUpdate = .with {
                $0.filerGroup = ring.group
                $0.servers = ring.servers
                $0.version = ring.version
            }
        }
    }
}
