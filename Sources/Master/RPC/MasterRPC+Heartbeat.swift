import Access
import Allocation
import Cluster
import Log
import Model
import PeerCalls
import RPC
import Locks
import ReplicaControl
import WireMessages

/// Serves the calls of volume servers: the heartbeat stream, and changes of single replicas.
extension MasterRPC {
    /// A volume server's id, and the first response that was sent to it.
    private typealias Greeted = (server: String, response: MasterPb_HeartbeatResponse)

    /// The result of applying a heartbeat message.
    private enum Applied {
        case ignored
        /// The server's own cluster has lost its masters, and this cluster has taken the server
        /// over.
        ///
        /// The server must reconnect.
        case takenIn
        /// The stream claims the place of connected servers, which must be asked first.
        case contested([Rival], ServerIdentity, ServerLink)
        case taken(Heartbeat, isInSync: Bool)
    }

    func sendHeartbeat(
        request: RPCAsyncSequence<MasterPb_Heartbeat>,
        response: RPCWriter<MasterPb_HeartbeatResponse>, context: ServerContext
    ) async throws {
        do {
            try await counted {
                try await whileLeading {
                    try await takeHeartbeats(request, response, from: context)
                } otherwise: { leader in
                    // If this master is named as the leader, the server does not treat the response
                    // as a redirect, and uses the catalog authority in it. So wait until the
                    // catalog is ready.
                    if leader == core.ownAddress { try await core.awaitCatalog() }
                    try await response.write(core.greeting(leader))
                }
            }
        } catch let error as RPCError where error.code == .resourceExhausted {
            core.logger.error(
                "volume server rejected",
                metadata: ["peer": "\(context.remotePeer)", "reason": "\(error.message)"])
            throw error
        }
    }

    /// Applies a stream's heartbeats and pushes updates, until the stream ends or times out.
    private func takeHeartbeats(
        _ request: RPCAsyncSequence<MasterPb_Heartbeat>,
        _ response: RPCWriter<MasterPb_HeartbeatResponse>, from context: ServerContext
    ) async throws {
        try await core.awaitCatalog()
        let life = HeartbeatWatchdog()
        let connection = core.streams.nextConnection()
        let (greetings, greeted) = AsyncStream.makeStream(
            of: Greeted.self, bufferingPolicy: .bufferingOldest(1))
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                try await readHeartbeats(
                    request, response, from: context, connection, life, greeted)
            }
            group.addTask { try await life.waitForSilence(of: core.configuration.reportTimeout) }
            group.addTask {
                for await first in greetings {
                    try await sendChanges(after: first, on: connection, response)
                }
            }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    /// Sends another response whenever the list of masters, the role in a mirror, the server's
    /// drained directories or the count of servers change.
    private func sendChanges(
        after greeted: Greeted, on connection: ConnectionID,
        _ response: RPCWriter<MasterPb_HeartbeatResponse>
    ) async throws {
        var sent = greeted.response
        core.noteSent(authority: sent.catalogAuthority, to: greeted.server, on: connection)
        while !Task.isCancelled {
            func isOutdated() -> Bool {
                ![sent.masters, []].contains(core.masters.memberNames)
                    || core.siteOrder != (sent.site, sent.siteInDoubt)
                    || core.serverCount != sent.serverCount
                    || core.shared.withLock { $0.topology.drainedDirectories(of: greeted.server) }
                        != Set(sent.closedDirectories)
            }
            await core.masters.raftStatusChanged.wait(within: nil, unless: isOutdated)
            guard isOutdated() else { continue }
            sent = core.heartbeatResponse(for: greeted.server)
            try await response.write(sent)
        }
    }

    private func readHeartbeats(
        _ request: RPCAsyncSequence<MasterPb_Heartbeat>,
        _ response: RPCWriter<MasterPb_HeartbeatResponse>, from context: ServerContext,
        _ connection: ConnectionID, _ life: HeartbeatWatchdog,
        _ greeted: AsyncStream<Greeted>.Continuation
    ) async throws {
        defer { core.disconnected(connection: connection) }
        var reader = HeartbeatReader()
        var hasResponded = false
        var responses = ResponseRule()
        func greet(_ server: String) async throws {
            guard !hasResponded else { return }
            hasResponded = true
            var greeting = core.heartbeatResponse(for: server)
            greeting.leader = core.ownAddress.long
            try await response.write(greeting)
            greeted.yield((server, greeting))
        }
        var messages = request.makeAsyncIterator()
        while let encoded = try await messages.nextEncoded() {
            // A reload of the security settings may have removed the server from the white list.
            try require(.join, context)
            life.begin()
            defer { life.end() }
            // Large messages are applied one at a time across all streams, so sending a response to
            // a slow server from `apply` would delay every stream. `apply` therefore sends at most
            // the stream's first response; later responses are sent below.
            func apply(asksRivals: Bool) async throws -> Applied {
                let server = hasResponded ? reader.server?.id : nil
                func run() async throws -> Applied {
                    let revision = core.shared.withLock { shared in
                        server.flatMap { shared.topology.listRevision(of: $0) }
                    }
                    let message = try reader.decode(encoded, revision: revision)
                    return try await self.apply(
                        message, &reader, connection, context, asksRivals: asksRivals,
                        greet)
                }
                return encoded.byteCount <= IntakeQueue.shortBytes
                    ? try await run() : try await core.withTurn(of: server, run)
            }
            var applied: Applied
            do {
                applied = try await apply(asksRivals: !hasResponded)
                // A dead rival takes seconds to time out, which must not hold up other streams.
                if case .contested(let rivals, let server, let link) = applied {
                    try await core.challenge(rivals, for: server, on: link)
                    try Task.checkCancellation()
                    applied = try await apply(asksRivals: false)
                }
            } catch let refusal as HeartbeatRefusal {
                if case .notLeader = refusal { throw refusal }
                try await refuse(refusal, response)
            }
            switch applied {
            case .ignored, .contested: continue
            case .takenIn: return try await response.write(core.greeting(core.ownAddress))
            case .taken(let heartbeat, let isInSync):
                NamePrefetch.shared.add(heartbeat.server.url, refresh: !hasResponded)
                let id = heartbeat.server.id
                try await greet(id)
                let drained = core.shared.withLock { $0.topology.drainedDirectories(of: id) }
                guard
                    let due = responses.response(
                        to: heartbeat, isInSync: isInSync, drained: drained)
                else { continue }
                var message = core.heartbeatResponse(for: id)
                message.resendFullVolumeList = due.asksForList
                try await response.write(message)
            }
        }
    }

    private func apply(
        _ message: MasterPb_Heartbeat, _ reader: inout HeartbeatReader, _ connection: ConnectionID,
        _ context: ServerContext, asksRivals: Bool, _ greet: (String) async throws -> Void
    ) async throws -> Applied {
        guard let heartbeat = reader.read(message), let address = PeerAddress(heartbeat.server)
        else {
            if message.ip.isEmpty, !message.hasSummary { return .ignored }
            throw HeartbeatRefusal.nameless
        }
        try await JoinGuard(core).admit(heartbeat.server, from: context.caller, on: connection)
        if heartbeat.isOrphaned, try await core.admitsOrphanedServer(heartbeat) { return .takenIn }
        var link = ServerLink(
            connection: connection, peer: peers.volumeServer(address), host: context.caller.address
        )
        link.hasCertificate = context.caller.hasCertificate
        if let probe = context.probeClient { link.isAlive = probe }
        // A server of another cluster is refused in any case, and must not disturb this one.
        if asksRivals, ["", core.topologyID].contains(heartbeat.topologyID) {
            try Topology.checkBounds(heartbeat)
            let rivals = core.shared.withLock {
                $0.topology.rivals(of: heartbeat.server, on: connection)
            }
            guard rivals.isEmpty else { return .contested(rivals, heartbeat.server, link) }
        }
        let isInSync = try await core.take(heartbeat, from: link) {
            try await greet(heartbeat.server.id)
        }
        return .taken(heartbeat, isInSync: isInSync)
    }

    /// Logs a rejection, and ends the stream with it as the error.
    private func refuse(
        _ refusal: HeartbeatRefusal, _ response: RPCWriter<MasterPb_HeartbeatResponse>
    ) async throws -> Never {
        core.refusalLogger.error("volume server rejected", metadata: ["reason": "\(refusal)"])
        if case .duplicateDirectories(let ids, _, _) = refusal {
            var reply = core.greeting(core.ownAddress)
            reply.duplicatedUuids = ids
            try await response.write(reply)
        }
        throw RPCError(code: .unknown, message: "\(refusal)")
    }

    func volumeMarkReadonly(
        request: MasterPb_VolumeMarkReadonlyRequest, context: ServerContext
    ) async throws -> MasterPb_VolumeMarkReadonlyResponse {
        let url = PeerAddress(host: request.ip, port: Int(request.port)).http
        try admit(context, orServerAt: url)
        try core.requireLeadership()
        let isFound = core.change { shared in
            let id = request.volumeID
            guard let key = shared.topology.server(at: url)?.key,
                shared.topology.servers[key]?.volumes[id] != nil
            else { return false }
            let reason = request.isReadonly ? "marked read-only on the server" : nil
            shared.topology.withServer(key) {
                $0.withReplica(of: id) { $0.info.readOnlyReason = reason }
            }
            shared.topology.update([id])
            return true
        }
        guard isFound else {
            throw RPCError(
                code: .unknown, message: "volume \(request.volumeID) is not known on \(url)")
        }
        return .init()
    }

    func requestReplicaChange(
        request: MasterPb_ReplicaChangeRequest, context: ServerContext
    ) async throws -> MasterPb_ReplicaChangeResponse {
        try core.requireLeadership()
        try admit(context, orServerAt: request.url)
        guard let change = ReplicaChange(request) else {
            throw RPCError(
                code: .invalidArgument,
                message: "unknown kind of replica change \(request.kind): expected 1 or 2")
        }
        try await core.changeReplica(change)
        return .init()
    }

    func requestReplication(
        request: MasterPb_ReplicationRequest, context: ServerContext
    ) async throws -> MasterPb_ReplicationResponse {
        try core.requireLeadership()
        try admit(context, orServerAt: request.url)
        guard let setting = try? ReplicaPlacement(parsing: request.replication) else {
            throw RPCError(code: .invalidArgument, message: "replication must be like 001")
        }
        let committed = try await core.configure(request.volumeID, as: setting)
        return .with { $0.replication = committed.description }
    }

    func requestLease(request: MasterPb_LeaseRequest, context: ServerContext) async throws
        -> MasterPb_LeaseResponse
    {
        try await core.awaitCatalog()
        let lease = LeaseRequest(
            volume: request.volumeID, directory: DirectoryID(bits: request.directory),
            authority: request.catalogAuthority)
        let grant = try? await core.executor?.confirm(lease, freshTerm: .random(in: 1 ... .max))
        return .with {
            $0.isMember = grant != nil
            $0.term = grant?.term ?? 0
        }
    }

    /// Requires admin permission, unless the caller is the host of the volume server at `url`.
    private func admit(_ context: ServerContext, orServerAt url: String) throws {
        let host = core.shared.withLock { $0.topology.server(at: url)?.link.host }
        if host != context.caller.address { try require(.admin, context) }
    }
}

extension PeerAddress {
    fileprivate init?(_ server: ServerIdentity) {
        guard let address = PeerAddress(server.url) else { return nil }
        self = PeerAddress(host: address.host, port: address.port, grpcPort: server.grpcPort)
            .expecting(directories: server.disks)
    }
}

extension MasterCore {
    /// The first two servers change nothing for leases, so they cause no further response.
    fileprivate var serverCount: UInt32 {
        let count = consensus.state.catalog.serverCount
        return count > 2 ? UInt32(count) : 0
    }

    /// Records that a server was sent the catalog's authority.
    ///
    /// The server must receive the authority before the leader sends it any directive.
    func noteSent(authority: UInt64, to server: String, on connection: ConnectionID) {
        change { shared in
            guard let key = shared.topology.serverKey(server),
                shared.topology.servers[key]?.link.connection == connection
            else { return }
            shared.topology.withServer(key) { $0.sentAuthority = authority }
            shared.stateVersion += 1
        }
    }

    /// Returns an update for a connected server, with an empty `leader` to avoid a redirect.
    fileprivate func heartbeatResponse(for server: String) -> MasterPb_HeartbeatResponse {
        var message = greeting(ownAddress)
        message.leader = ""
        message.closedDirectories = shared.withLock { $0.topology.drainedDirectories(of: server) }
            .sorted()
        return message
    }

    /// Returns a stream's first response, which is a redirect if `leader` is another master.
    func greeting(_ leader: PeerAddress) -> MasterPb_HeartbeatResponse {
        .with {
            $0.volumeSizeLimit = configuration.volumeSizeLimit
            $0.leader = leader.long
            $0.topologyID = topologyID
            $0.topologyEpoch = masters.topologyEpoch
            $0.masters = masters.memberNames
            $0.catalogAuthority = consensus.state.catalog.authority
            $0.acceptsDeltas = true
            ($0.site, $0.siteInDoubt) = siteOrder
            $0.serverCount = serverCount
            guard let gateway = configuration.metricsGateway else { return }
            $0.metricsAddress = gateway.url
            $0.metricsIntervalSeconds = UInt32(gateway.intervalSeconds)
        }
    }
}
