import PeerCalls
import RPC
import Log
import Model
import Locks
import ReplicaControl
import WireMessages

/// A leader, as reported by a master.
struct FoundLeader: Sendable {
    var address: PeerAddress
    /// The cluster id; empty for SeaweedFS, which sends none.
    var topologyID: String
    /// A counter that increases each time an operator recovers the masters; unrelated to volume
    /// recovery numbers.
    var recoveryNumber: UInt64 = 0
    /// The master that has named the leader.
    var source: PeerAddress?

    /// What to add to a failure, if the leader has an address that may mean another machine here.
    var advice: String {
        guard let source, HostPort.isLoopback(address.host), !HostPort.isLoopback(source.host)
        else {
            return ""
        }
        return
            "; \(source) says that its leader is \(address): restart that master with -ip=<its address>"
    }
}

/// The result of a search for the leader.
private enum LeaderSearch: Sendable {
    case found(FoundLeader)
    /// No master named a leader; if any responded, an election is probably in progress.
    case none(why: String, hasResponded: Bool)
}

/// Finds the leader among the masters, and detects when it changes.
extension HeartbeatClient {
    /// Finds the leader and sends it heartbeats, reconnecting until the server stops.
    func run() async {
        guard await acceptsMasters() else { return }
        let watch = Task { await watchMasters() }
        defer { watch.cancel() }
        var pauses = SearchBackoff()
        var redirections = 0
        var shortStreams = 0
        var next: FoundLeader?
        var last: PeerAddress?
        var lastJoined: PeerAddress?
        while !isOver {
            let leader: FoundLeader
            if let known = next {
                leader = known
                next = nil
            } else {
                switch await findLeader(otherThan: last) {
                case .found(let found): leader = found
                case .none(let why, let hasResponded):
                    left(why)
                    await pauses.take(isShort: hasResponded)
                    continue
                }
            }
            let began = ContinuousClock.now
            let end = await report(to: leader)
            last = leader.address
            // Leaders that fail in turn are a series of elections, and no reason to back off.
            let isElection = end.wasMember && end.redirection == nil && last != lastJoined
            if end.wasMember {
                lastJoined = last
                shortStreams = .now - began < HeartbeatClient.steadyStream ? shortStreams + 1 : 0
                if shortStreams == 0 { retryLogger.flushRepeats() }
            }
            let wasSteady = end.wasMember && shortStreams <= HeartbeatClient.shortStreamLimit
            if wasSteady || isElection { pauses = SearchBackoff() }
            if let other = end.redirection {
                redirections = wasSteady ? 1 : redirections + 1
                if redirections <= HeartbeatClient.quickRedirections {
                    next = FoundLeader(address: other.advertised, topologyID: leader.topologyID)
                    continue
                }
            }
            redirections = 0
            left(end.problem + (end.wasMember ? "" : leader.advice))
            // An established stream broke. Retry at once, as there may be a new leader.
            if wasSteady, !end.isDuplicate { continue }
            if end.isDuplicate {
                retryLogger.error("\(end.problem)")
                try? await Task.sleep(for: HeartbeatClient.duplicatePause)
            }
            await pauses.take(isShort: isElection || (end.isUnreachable && !end.wasMember))
        }
        left("this server is stopping")
    }

    private var isOver: Bool { Task.isCancelled || state.withLock { $0.isStopping } }

    /// The backoff between searches for the leader.
    private struct SearchBackoff {
        private var short = 0
        private var long = 0

        /// Sleeps before the next search, with exponential backoff unless `isShort` is set.
        ///
        /// Set `isShort` if a leader is expected soon.
        mutating func take(isShort: Bool) async {
            var pause: Duration
            if isShort {
                short += 1
                pause =
                    short <= HeartbeatClient.quickPollLimit
                    ? HeartbeatClient.quickPause : HeartbeatClient.steadyPause
            } else {
                pause = min(
                    HeartbeatClient.firstPause * (1 << min(long, 10)), HeartbeatClient.longestPause)
                long += 1
            }
            try? await Task.sleep(for: pause * Double.random(in: 0.5...1))
        }
    }

    /// The configured masters, followed by those that were learned from the cluster and persisted.
    var candidates: [PeerAddress] {
        var seen: Set<PeerAddress> = []
        let remembered = memory.masters.compactMap { PeerAddress($0) }
        return (configuration.masters + remembered).filter { seen.insert($0).inserted }
            .prefix(HeartbeatClient.masterLimit).map { $0 }
    }

    /// The leader, followed by the other masters, which forward requests to it.
    var mastersToAsk: [PeerAddress] {
        let candidates = candidates
        guard let leader = membership?.master else { return candidates }
        return [leader] + candidates.filter { $0 != leader }
    }

    /// The host names or IP addresses of all known masters, including the heartbeat's target.
    public var masterHosts: Set<String> {
        let target = state.withLock { $0.target }
        return Set((candidates + [target].compactMap(\.self)).map(\.host))
    }

    /// Asks all masters concurrently for the leader, and returns the first usable result.
    ///
    /// The search waits briefly for a better result in two cases:
    ///
    /// - The named leader is `failed`, whose heartbeat stream has just ended.
    /// - The response is from a persisted master instead of a configured one. A persisted master
    ///   may belong to another cluster, and SeaweedFS sends no cluster id that would reveal this.
    private func findLeader(otherThan failed: PeerAddress?) async -> LeaderSearch {
        let candidates = candidates
        let told = configuration.masters
        typealias Response = Result<(leader: FoundLeader, isTold: Bool), PeerError>
        return await withTaskGroup(of: Response?.self) { group in
            for candidate in candidates {
                group.addTask {
                    do throws(PeerError) {
                        let isTold = told.isEmpty || told.contains(candidate)
                        return .success((try await self.askForLeader(candidate), isTold))
                    } catch {
                        return .failure(error)
                    }
                }
            }
            group.addTask {
                try? await Task.sleep(for: HeartbeatClient.alternativeLeaderWait)
                return nil
            }
            defer { group.cancelAll() }
            var problems: [PeerError] = []
            var second: FoundLeader?
            var left = candidates.count
            var isLate = false
            while left > 0, !(isLate && second != nil), let response = await group.next() {
                switch response {
                case .success((let leader, let isTold)):
                    left -= 1
                    if leader.address != failed, isTold { return .found(leader) }
                    if second == nil || second?.address == failed { second = leader }
                case .failure(let error):
                    left -= 1
                    problems.append(error)
                case nil: isLate = true
                }
            }
            if let second { return .found(second) }
            let text = problems.map(\.description).sorted().joined(separator: "; ")
            return .none(
                why: text.isEmpty ? "no master is configured" : text,
                hasResponded: problems.contains { $0.kind == .failed })
        }
    }

    /// Polls the other masters until `leader` has been replaced, and returns the new leader.
    ///
    /// Polling is needed because a hung leader does not close its streams. `isMember` returns
    /// whether `leader` has accepted this server; until then, polling is more frequent. Returns
    /// `nil` if cancelled.
    func findSuccessor(of leader: PeerAddress, _ isMember: @Sendable () -> Bool) async
        -> PeerAddress?
    {
        var turn = Int.random(in: 0..<HeartbeatClient.masterLimit)
        while !Task.isCancelled {
            let pause =
                isMember() ? HeartbeatClient.successorPause : HeartbeatClient.successorPause / 3
            guard (try? await Task.sleep(for: pause * Double.random(in: 0.7...1))) != nil else {
                return nil
            }
            var others = candidates.filter { $0 != leader }
            if isMember(), !others.isEmpty {
                // Rotate through the masters to keep all their connections open.
                turn += 1
                others = [others[turn % others.count]]
            }
            for other in others {
                guard
                    let named = try? await askForLeader(
                        other, within: HeartbeatClient.leaderProbeTimeout),
                    named.address != leader
                else { continue }
                // Switch only if the new leader confirms, and the old one no longer claims to lead.
                async let new = try? askForLeader(
                    named.address, within: HeartbeatClient.leaderProbeTimeout)
                async let old = try? askForLeader(
                    leader, within: HeartbeatClient.leaderProbeTimeout)
                let found = await new
                let denied = await old
                guard let found, found.address == named.address else { continue }
                // After a cluster recovery, ignore the old leader's claim: that master does not
                // know that it was replaced.
                let known = memory
                let isNewer =
                    found.topologyID == known.topologyID
                    && found.recoveryNumber > known.epoch
                if isNewer || denied?.address != leader { return named.address }
            }
        }
        return nil
    }

    private func askForLeader(
        _ master: PeerAddress, within limit: Duration = HeartbeatClient.responseTimeout
    ) async throws(PeerError) -> FoundLeader {
        let response = try await channels.call(
            master, timeout: limit, MasterPb_Seaweed.getMasterConfiguration,
            .with {
                $0.isVolumeServer = true
                $0.topologyID = memory.topologyID
            })
        let topologyID = response.topologyID
        if let foreign = foreign(topologyID, response.topologyEpoch, master) { throw foreign }
        // Trust the list of masters only if the cluster id matches or is absent. A server that has
        // no cluster id yet could not detect that a listed master belongs to another cluster.
        if topologyID.isEmpty || topologyID == memory.topologyID {
            remember(learn(masters: response.masters, topologyID: "", isLeading: false))
        }
        guard let leader = PeerAddress(advertised: response.leader) else {
            throw PeerError(.failed, "\(master) has no leader")
        }
        return FoundLeader(
            address: leader, topologyID: topologyID, recoveryNumber: response.topologyEpoch,
            source: master)
    }

    /// Returns this server's cluster id or, if it has none yet, the id reported with `leader`.
    func cluster(_ leader: FoundLeader) -> String {
        let known = memory.topologyID
        return known.isEmpty ? leader.topologyID : known
    }

    /// Returns an error if `master` belongs to another cluster, or missed this cluster's recovery.
    func foreign(
        _ id: String, _ recoveryNumber: UInt64, _ master: PeerAddress,
        sentBy leader: FoundLeader? = nil
    ) -> PeerError? {
        let known = memory
        if known.topologyID.isEmpty, !id.isEmpty, let sender = leader?.topologyID, !sender.isEmpty,
            id != sender
        {
            return PeerError(
                .refused,
                "master \(master) belongs to cluster \(id.prefix(64)), but a master of "
                    + "\(sender.prefix(64)) named it as its leader: start that leader with -ip=<its address>"
            )
        }
        guard !id.isEmpty, !known.topologyID.isEmpty else { return nil }
        if id != known.topologyID {
            return PeerError(
                .refused,
                "master \(master) belongs to cluster \(id.prefix(64)), this server to "
                    + "\(known.topologyID): check -mserver; weed raft adopt is for servers whose "
                    + "masters are all lost")
        }
        guard recoveryNumber < known.epoch else { return nil }
        return PeerError(
            .refused,
            "master \(master) is in stale epoch \(recoveryNumber); its cluster was recovered without it and "
                + "is in epoch \(known.epoch): stop it, run weed raft reset there, and let it rejoin"
        )
    }
}
