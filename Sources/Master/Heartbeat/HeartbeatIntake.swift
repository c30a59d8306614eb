import Allocation
import Cluster
import Log
import Metrics
package import Model
import Locks
import ReplicaControl

extension MasterCore {
    /// Validates and applies a heartbeat.
    ///
    /// Its largest volume id and needle key are committed to Raft before its volumes are applied.
    /// `accepted` is called partway through a very long heartbeat, so that the caller can respond
    /// before the server times out.
    ///
    /// Returns `false` if the heartbeat's checksum of the volume list differs from the leader's;
    /// the server must then send its full list. Throws ``HeartbeatRefusal`` for a rejected
    /// heartbeat, and ``ProposalError`` if this master is not the leader or cannot commit.
    @discardableResult
    func take(
        _ heartbeat: Heartbeat, from link: ServerLink, accepted: () async throws -> Void = {}
    ) async throws -> Bool {
        var isTaken = false
        defer { if !isTaken { counters.heartbeats.add("error") } }
        try await awaitCatalog()
        guard heartbeat.topologyID.isEmpty || heartbeat.topologyID == topologyID else {
            let refusal = HeartbeatRefusal.foreignTopology(
                server: heartbeat.server.url, theirs: String(heartbeat.topologyID.prefix(64)),
                ours: topologyID, adoption: adoption)
            shared.withLock {
                if $0.topology.servers.isEmpty { $0.foreignClusterRefusal = "\(refusal)" }
            }
            throw refusal
        }
        // Validate first, so that an invalid heartbeat cannot raise the largest volume id or key.
        // The topology repeats these checks, because other heartbeats may be applied in between.
        try Topology.checkBounds(heartbeat)
        let isNew = try shared.withLock { shared throws(HeartbeatRefusal) in
            try shared.topology.checkCounts(heartbeat)
            do throws(HeartbeatRefusal) {
                if heartbeat.isTooOld { throw .tooOld(server: heartbeat.server.url) }
                _ = try shared.topology.checkIdentity(heartbeat.server, on: link.connection)
            } catch {
                shared.rejectedServers.note(error, of: heartbeat.server, link, now: .now)
                throw error
            }
            shared.rejectedServers.noteAccepted(heartbeat.server, link)
            return shared.topology.serverKey(heartbeat.server.id) == nil
        }
        try await raiseVolumeID(heartbeat)
        try await raiseKeys(heartbeat)
        await LeaderSite(core: self).adopt(heartbeat.site)
        for (number, part) in parts(of: heartbeat).enumerated() {
            if number > 0 {
                await Task.yield()
                // Cancellation means that the stream ended, which disconnects the server anyway.
                try Task.checkCancellation()
            }
            if number == MasterCore.partsBeforeEarlyResponse { try await accepted() }
            try change { $0.take(part, from: link) }.get()
        }
        let isInSync = change { shared in
            if shared.leader?.warmUp.reported(heartbeat.server, now: .now) == true {
                shared.stateVersion += 1
            }
            shared.foreignClusterRefusal = nil
            if let requests = heartbeat.requests { shared.history.add(requests) }
            return shared.topology.isInSync(after: heartbeat)
        }
        if !isInSync { counters.heartbeats.add("digestMismatch") }
        heartbeatApplied.notifyAll()
        isTaken = true
        counters.count(heartbeat, isNew: isNew)
        guard isNew else { return isInSync }
        logger.info(
            "volume server connected",
            metadata: [
                "url": "\(heartbeat.server.url)", "volumes": "\(heartbeat.volumes?.count ?? 0)",
            ])
        return isInSync
    }

    /// Runs `body` once no other long heartbeat is being applied; `server` is `nil` for a new
    /// server.
    func withTurn<R>(of server: String?, _ body: () async throws -> R) async throws -> R {
        func note(isWaiting: Bool) {
            shared.withLock { shared in
                guard let key = server.flatMap(shared.topology.serverKey) else { return }
                shared.topology.withServer(key) { $0.hasWaitingHeartbeat = isWaiting }
            }
        }
        note(isWaiting: true)
        defer { note(isWaiting: false) }
        return try await intake.withTurn(isNewServer: server == nil, body)
    }

    /// Splits a heartbeat into parts, so that applying each part holds the lock only briefly.
    ///
    /// This is a separate function so that its copy of the server's state is released on return.
    /// While that copy exists, changing the server triggers a copy-on-write of all its replicas.
    private func parts(of heartbeat: Heartbeat) -> some Sequence<Heartbeat> {
        let known =
            heartbeat.volumes == nil
            ? nil : shared.withLock { $0.topology.server(id: heartbeat.server.id) }
        return heartbeat.parts(after: known)
    }

    /// The number of parts after which a long heartbeat gets an early response.
    private static let partsBeforeEarlyResponse = 32

    /// Removes the server of an ended stream from the topology, unless it has a newer stream.
    func disconnected(connection: ConnectionID) {
        let url = change { shared in
            shared.stateVersion += 1
            return shared.topology.disconnect(connection: connection)
        }
        if let url { logger.warning("volume server disconnected", metadata: ["url": "\(url)"]) }
    }

    /// The number of needle keys to skip after a reported key that this cluster did not assign.
    ///
    /// Skipping them costs little: a busy cluster uses a million keys in seconds.
    static let unknownKeys: NeedleKey = 1 << 20

    /// Ensures that future needle keys are larger than the largest key in a heartbeat.
    ///
    /// An implausibly large key is ignored: a client may have chosen it, and continuing from there
    /// could exhaust the key space.
    private func raiseKeys(_ heartbeat: Heartbeat) async throws(ProposalError) {
        var reported = heartbeat.largestKey
        guard reported < MasterState.reportedKeyLimit else {
            if shared.withLock({
                $0.implausibleKeyServers.insert(heartbeat.server.id, upTo: 10_000)
            }) {
                logger.warning(
                    "\(MasterRefusal.keyJump(reported: reported))",
                    metadata: ["server": "\(heartbeat.server.url)"])
            }
            return
        }
        // If the masters of a previous cluster assigned this key, they may also have assigned
        // larger ones that are not yet written or reported, so a margin is skipped. A standby sees
        // such keys all the time, and skips far more when it is promoted.
        let isForeign = shared.withLock {
            $0.topology.servesClients
                && (reported >= $0.keyCeiling || $0.leader?.keys.holds(reported) == true)
        }
        if isForeign, reported > 0 {
            reported = min(reported + MasterCore.unknownKeys, MasterState.reportedKeyLimit - 1)
        }
        try await raiseKeys(through: reported)
    }

    /// Ensures that no master assigns a key up to and including `key` from now on.
    package func raiseKeys(through key: NeedleKey) async throws(ProposalError) {
        try await raiseKeyCeiling(above: key)
        let needsKeys = shared.withLock { shared in
            shared.leader?.keys.skip(through: key)
            // The sites of a mirror would keep raising each other's keys if both reserved new ones.
            return shared.topology.servesClients && shared.leader?.keys.startRefill() ?? false
        }
        if needsKeys { refillKeys() }
    }
}

extension MasterShared {
    fileprivate mutating func take(
        _ heartbeat: Heartbeat, from link: ServerLink
    ) -> Result<Void, HeartbeatRefusal> {
        guard leader?.environment != nil else { return .failure(.notLeader) }
        if heartbeat.wakesJobs { stateVersion += 1 }
        return Result { () throws(HeartbeatRefusal) in
            try topology.take(heartbeat, from: link)
        }
    }
}

extension Set {
    /// Inserts `element` unless the set has `limit` elements; returns whether it was inserted.
    mutating func insert(_ element: Element, upTo limit: Int) -> Bool {
        count < limit && insert(element).inserted
    }
}
