import PeerCalls
import RPC
import Model
import Locks
import ReplicaControl
import WireMessages

/// The reason why a heartbeat stream ended.
struct HeartbeatEnd: Sendable {
    var problem: String
    /// Whether this server joined the cluster, that is, the leader accepted a heartbeat.
    var wasMember = false
    /// The leader to connect to next, if known.
    var redirection: PeerAddress?
    /// Whether the master knows another server with the same directory ids.
    var isDuplicate = false
    /// Whether the master is down or not the leader, so that a new leader is expected soon.
    var isUnreachable = false
}

extension HeartbeatClient {
    /// Sends heartbeats to `leader` until the stream ends or another master takes over.
    func report(to leader: FoundLeader) async -> HeartbeatEnd {
        let responded = HeartbeatStreamState()
        return await withTaskGroup(of: HeartbeatEnd?.self) { group in
            group.addTask { await self.stream(to: leader, responded) }
            group.addTask {
                let other = await self.findSuccessor(of: leader.address) { responded.isSet }
                return other.map {
                    HeartbeatEnd(
                        problem: "\(leader.address) is not responding, the leader is \($0)",
                        wasMember: responded.isSet, redirection: $0)
                }
            }
            defer { group.cancelAll() }
            for await end in group { if let end { return end } }
            return HeartbeatEnd(problem: "this server is stopping")
        }
    }

    private func stream(to leader: FoundLeader, _ watch: HeartbeatStreamState) async -> HeartbeatEnd
    {
        let master = leader.address
        let (wakes, wake) = AsyncStream.makeStream(
            of: Void.self, bufferingPolicy: .bufferingNewest(1))
        let isStopping = state.withLock { state in
            state.wake = wake
            state.target = master
            return state.isStopping
        }
        // A stop that was requested before `wake` was installed cannot wake this stream.
        guard !isStopping else { return HeartbeatEnd(problem: "this server is stopping") }
        defer {
            state.withLock { state in
                state.wake = nil
                state.target = nil
            }
            wake.finish()
        }
        let interval = Task { [interval = configuration.interval] in
            // The first tick comes early, to detect a timeout of the first heartbeat.
            var pause = min(interval, HeartbeatClient.responseTimeout * 1.1)
            while (try? await Task.sleep(for: pause)) != nil {
                wake.yield()
                pause = interval
            }
        }
        defer { interval.cancel() }
        do {
            // Reuse the shared connection, which the search for the leader has already opened.
            return try await channels.call(master, timeout: nil) { client in
                do {
                    return try await client.bidirectional(
                        MasterPb_Seaweed.sendHeartbeat,
                        requests: { try await self.send(to: leader, $0, wakes, watch) },
                        responses: { try await self.listen(to: leader, $0, watch) })
                } catch let error as RPCError where error == RPCError.outdatedTLS {
                    // Only the TLS settings changed, so reconnect to the same master.
                    return HeartbeatEnd(
                        problem: "\(error)", wasMember: watch.isSet, redirection: master)
                }
            }
        } catch {
            return HeartbeatEnd(
                problem: "\(error)", wasMember: watch.isSet,
                isUnreachable: error.kind == .unreachable)
        }
    }

    /// The state that a stream's receiving task shares with its sending task.
    ///
    /// `isSet` becomes true when the master has accepted a heartbeat.
    final class HeartbeatStreamState: Sendable {
        private let flag = Atomic(false)
        /// Whether a response has carried a cluster id.
        let namedCluster = Atomic(false)
        /// Whether the master accepts deltas, and so needs the full volume list only on request.
        let acceptsDeltas = Atomic(false)
        let wantsFullList = Atomic(false)

        var isSet: Bool { flag.load(ordering: .relaxed) }
        func set() { flag.store(true, ordering: .relaxed) }
    }

    private func send(
        to leader: FoundLeader, _ writer: RPCWriter<MasterPb_Heartbeat>,
        _ wakes: AsyncStream<Void>, _ responded: HeartbeatStreamState
    ) async throws {
        let clock = ContinuousClock()
        let begun = clock.now
        var lastSummary = begun
        let timeout = state.withLock { $0.firstResponseTimeout }
        var composer = HeartbeatComposer(id: configuration.id, leader: leader)
        guard let first = state.withLock({ $0.report }) else { return }
        try await writer.write(composer.full(first, topologyID: cluster(leader)))
        for await _ in wakes {
            let (report, isStopping) = state.withLock { ($0.report, $0.isStopping) }
            guard let report else { return }
            if isStopping {
                // Returning closes the request side, which ends the stream.
                return try await writer.write(composer.finalHeartbeat(report))
            }
            if !responded.isSet, clock.now - begun > timeout {
                state.withLock {
                    $0.firstResponseTimeout = min(timeout * 3, HeartbeatClient.maxResponseTimeout)
                }
                throw PeerError(
                    .unreachable, "\(leader.address) did not respond to the first heartbeat")
            }
            if responded.namedCluster.load(ordering: .acquiring) { composer.hasClusterID = true }
            let isDue = clock.now - lastSummary >= configuration.interval * 0.9
            let isWanted = responded.wantsFullList.exchange(false, ordering: .acquiring)
            if !isWanted, responded.acceptsDeltas.load(ordering: .acquiring) {
                let id = cluster(leader)
                guard let message = composer.changes(report, topologyID: id, isDue: isDue) else {
                    continue
                }
                lastSummary = clock.now
                try await writer.write(message)
            } else if isWanted || isDue || composer.needsFull(report) {
                lastSummary = clock.now
                try await writer.write(composer.full(report, topologyID: cluster(leader)))
            } else if let delta = composer.delta(report) {
                try await writer.write(delta)
            }
        }
    }

    private func listen(
        to leader: FoundLeader,
        _ responses: RPCAsyncSequence<MasterPb_HeartbeatResponse>, _ responded: HeartbeatStreamState
    ) async throws -> HeartbeatEnd {
        let master = leader.address
        for try await message in responses {
            let foreign = foreign(
                message.topologyID, message.topologyEpoch, master, sentBy: leader)
            if let foreign {
                return HeartbeatEnd(problem: "\(foreign)", wasMember: responded.isSet)
            }
            if !message.duplicatedUuids.isEmpty {
                let ids = message.duplicatedUuids.prefix(8).map { String($0.prefix(64)) }
                return HeartbeatEnd(
                    problem: "master \(master) has another server with the same directories "
                        + "(\(ids.joined(separator: ", "))): stop one of the two, or remove "
                        + "vol_dir.uuid from a directory that was copied",
                    isDuplicate: true)
            }
            if let leader = PeerAddress(message.leader), leader != master {
                remember(
                    learn(masters: message.masters, topologyID: "", isLeading: responded.isSet))
                return HeartbeatEnd(
                    problem: "\(master) is no longer the leader, the new leader is \(leader)",
                    wasMember: responded.isSet, redirection: leader)
            }
            responded.set()
            if let site = SiteState(words: message.site) {
                state.withLock { $0.site = (site, message.siteInDoubt) }
            }
            state.withLock { $0.serverCount = Int(message.serverCount) }
            if message.acceptsDeltas { responded.acceptsDeltas.store(true, ordering: .releasing) }
            if message.resendFullVolumeList {
                responded.wantsFullList.store(true, ordering: .releasing)
                state.withLock { $0.wake }?.yield()
            }
            if leader.topologyID.isEmpty, !message.topologyID.isEmpty,
                !responded.namedCluster.exchange(true, ordering: .acquiringAndReleasing)
            {
                state.withLock { $0.wake }?.yield()
            }
            let update = learn(
                masters: message.masters, topologyID: message.topologyID,
                recoveryNumber: message.topologyEpoch, isLeading: true)
            joined(
                master, volumeSizeLimit: message.volumeSizeLimit,
                metrics: MetricsGateway(
                    address: message.metricsAddress,
                    intervalSeconds: Int(message.metricsIntervalSeconds)),
                closed: Set(message.closedDirectories),
                catalogAuthority: message.catalogAuthority)
            remember(update)
        }
        return HeartbeatEnd(
            problem: "\(master) closed the stream", wasMember: responded.isSet)
    }
}
