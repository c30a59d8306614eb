import Log
import Model
import RPC
import Synchronization
import WireMessages

extension MasterRPC {
    /// The id of a server that was answered, and the masters that it was told of.
    private typealias Greeted = (server: String, masters: [String])

    func sendHeartbeat(
        request: RPCAsyncSequence<MasterPb_Heartbeat>,
        response: RPCWriter<MasterPb_HeartbeatResponse>, context: ServerContext
    ) async throws {
        do {
            try await counted {
                try await whileLeading {
                    try await takeHeartbeats(request, response, from: Caller.address(context))
                } otherwise: { leader in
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

    /// Takes the reports of a stream until it ends, or its server falls silent, and tells the server
    /// which masters there are.
    private func takeHeartbeats(
        _ request: RPCAsyncSequence<MasterPb_Heartbeat>,
        _ response: RPCWriter<MasterPb_HeartbeatResponse>, from host: String
    ) async throws {
        let life = LifeSigns()
        let (greetings, greeted) = AsyncStream.makeStream(
            of: Greeted.self, bufferingPolicy: .bufferingOldest(1))
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                try await readHeartbeats(request, response, from: host, life, greeted)
            }
            group.addTask { try await life.waitForSilence(of: core.configuration.reportPatience) }
            group.addTask {
                for await told in greetings { try await tellMasters(after: told, response) }
            }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    /// Names the masters again whenever there are others than the server was told of: it may have
    /// been told of one that is gone by now.
    private func tellMasters(
        after greeted: Greeted, _ response: RPCWriter<MasterPb_HeartbeatResponse>
    ) async throws {
        var told = greeted.masters
        while !Task.isCancelled {
            let known = told
            await core.standingNews.wait(within: nil) { ![known, []].contains(core.memberNames) }
            let masters = core.memberNames
            guard ![known, []].contains(masters) else { continue }
            told = masters
            try await response.write(core.news(for: greeted.server))
        }
    }

    private func readHeartbeats(
        _ request: RPCAsyncSequence<MasterPb_Heartbeat>,
        _ response: RPCWriter<MasterPb_HeartbeatResponse>, from host: String, _ life: LifeSigns,
        _ greeted: AsyncStream<Greeted>.Continuation
    ) async throws {
        let connection = core.nextConnection()
        defer { core.disconnected(connection: connection) }
        var reader = HeartbeatReader()
        var link: (server: PeerAddress, link: ServerLink)?
        var isAnswered = false
        for try await message in request {
            life.begin()
            defer { life.end() }
            guard let beat = reader.read(message), let address = PeerAddress(beat.server)
            else {
                if message.ip.isEmpty, !HeartbeatReader.isFull(message) { continue }
                try await refuse(.nameless, response)
            }
            if link?.server != address || link?.server.grpcPort != address.grpcPort {
                let peer = peers.volumeServer(address)
                link = (address, ServerLink(connection: connection, peer: peer, host: host))
            }
            guard let link = link?.link else { continue }
            do {
                if beat.isOrphaned, try await core.takesIn(beat) {
                    // It comes again, as one of this cluster.
                    return try await response.write(core.greeting(core.ownAddress))
                }
                try await core.take(beat, from: link)
                core.noteDirectories(beat)
            } catch let refusal as HeartbeatRefusal {
                if case .notLeader = refusal { throw refusal }
                try await refuse(refusal, response)
            }
            NamePrefetch.shared.add(address.http, refresh: !isAnswered)
            if !isAnswered {
                isAnswered = true
                var greeting = core.news(for: beat.server.id)
                greeting.leader = core.ownAddress.long
                try await response.write(greeting)
                greeted.yield((beat.server.id, greeting.masters))
            }
            if let closed = beat.closed, case let id = beat.server.id,
                closed != core.shared.withLock({ $0.topology.drainedDirectories(of: id) })
            {
                try await response.write(core.news(for: id))
            }
        }
    }

    /// Ends a stream, saying why.
    private func refuse(
        _ refusal: HeartbeatRefusal, _ response: RPCWriter<MasterPb_HeartbeatResponse>
    ) async throws -> Never {
        core.logger.error("volume server rejected", metadata: ["reason": "\(refusal)"])
        if case .duplicateDirectories(let ids, _, _) = refusal {
            var answer = core.greeting(core.ownAddress)
            answer.duplicatedUuids = ids
            try await response.write(answer)
        }
        throw RPCError(code: .unknown, message: "\(refusal)")
    }

    func volumeMarkReadonly(
        request: MasterPb_VolumeMarkReadonlyRequest, context: ServerContext
    ) async throws -> MasterPb_VolumeMarkReadonlyResponse {
        let url = PeerAddress(host: request.ip, port: Int(request.port)).http
        // A server speaks for its own copies, from where it reports.
        let host = core.shared.withLock { $0.topology.server(at: url)?.link.host }
        if host != Caller.address(context) { try admit(context) }
        try core.requireLeadership()
        let isFound = core.shared.withLock { shared in
            guard let server = shared.topology.server(at: url),
                server.volumes[request.volumeID] != nil
            else { return false }
            shared.topology.withCopy(of: request.volumeID, on: server.key) {
                $0.readOnlyReason = request.isReadonly ? "marked read-only on the server" : nil
            }
            return true
        }
        guard isFound else {
            throw RPCError(
                code: .unknown, message: "volume \(request.volumeID) is not known on \(url)")
        }
        return .init()
    }
}

extension PeerAddress {
    fileprivate init?(_ server: ServerIdentity) {
        guard let address = PeerAddress(server.url) else { return nil }
        self.init(host: address.host, port: address.port, grpcPort: server.grpcPort)
    }
}

extension MasterCore {
    /// What a connected server is to know; without a leader, so that it stays where it is.
    fileprivate func news(for server: String) -> MasterPb_HeartbeatResponse {
        var news = greeting(ownAddress)
        news.leader = ""
        news.closedDirectories = shared.withLock { $0.topology.drainedDirectories(of: server) }
            .sorted()
        return news
    }

    /// The answer to a volume server's first message, or the one that sends it to another leader.
    func greeting(_ leader: PeerAddress) -> MasterPb_HeartbeatResponse {
        .with {
            $0.volumeSizeLimit = configuration.volumeSizeLimit
            $0.leader = leader.long
            $0.topologyID = topologyID
            $0.topologyEpoch = topologyEpoch
            $0.masters = memberNames
            guard let gateway = configuration.metricsGateway else { return }
            $0.metricsAddress = gateway.address
            $0.metricsIntervalSeconds = UInt32(gateway.intervalSeconds)
        }
    }
}
