import Allocation
import Cluster
import Log
import Metrics
import Model
import Synchronization
import ReplicaControl

extension MasterCore {
    /// Takes a server's message.
    ///
    /// What it says about ids and keys is in the log before its volumes count. Throws
    /// ``HeartbeatRefusal`` when it is not taken and ``ProposalError`` when this master does not lead or
    /// the log does not work. `accepted` is called in the course of a very long one, so that its server can
    /// be answered before it gives up. Returns false if the server's digest shows that it has to send its list.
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
        // Refused before it can raise ids or keys, and again below: others came meanwhile.
        try Topology.checkBounds(heartbeat)
        let isNew = try shared.withLock { shared throws(HeartbeatRefusal) in
            try shared.topology.checkCounts(heartbeat)
            do throws(HeartbeatRefusal) {
                _ = try shared.topology.checkIdentity(heartbeat.server, on: link.connection)
            } catch {
                shared.identityConflicts.note(error, of: heartbeat.server.url, now: .now)
                throw error
            }
            shared.identityConflicts.noteAccepted(heartbeat.server.url)
            return shared.topology.serverKey(heartbeat.server.id) == nil
        }
        try await raiseVolumeID(heartbeat)
        try await raiseKeys(heartbeat)
        for (number, part) in parts(of: heartbeat).enumerated() {
            if number > 0 {
                await Task.yield()
                // The stream has ended, and takes its server with it.
                try Task.checkCancellation()
            }
            if number == MasterCore.acceptedParts { try await accepted() }
            try change { $0.take(part, from: link) }.get()
        }
        let digest = change { shared in
            if shared.leader?.warmUp.reported(heartbeat.server, now: .now) == true {
                shared.stateVersion += 1
            }
            shared.foreignClusterRefusal = nil
            return shared.topology.digest(of: heartbeat.server.id)
        }
        // The same list again would not help.
        let isInSync =
            heartbeat.volumes != nil || heartbeat.digest == nil || heartbeat.digest == digest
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

    /// Runs `body` when it is the turn of a long message; `server` is its sender, if that is connected.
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

    /// Its copy of the server ends here: while there is one, a change would copy all the server's replicas.
    private func parts(of heartbeat: Heartbeat) -> some Sequence<Heartbeat> {
        let known =
            heartbeat.volumes == nil
            ? nil : shared.withLock { $0.topology.server(id: heartbeat.server.id) }
        return heartbeat.parts(after: known)
    }

    /// Parts after which a message has taken long.
    private static let acceptedParts = 32

    /// A stream has ended: if the server has no later one, its volumes are neither written to nor
    /// found any more.
    func disconnected(connection: ConnectionID) {
        let url = change { shared in
            shared.stateVersion += 1
            return shared.topology.disconnect(connection: connection)
        }
        if let url { logger.warning("volume server disconnected", metadata: ["url": "\(url)"]) }
    }

    /// Keys to skip behind one that this cluster did not give out: some seconds' worth of a busy cluster.
    static let unknownKeys: NeedleKey = 1 << 20

    /// Lifts the ceiling of needle keys to what a message shows.
    ///
    /// A key that no master can have given out is not believed: a client may have chosen it, and
    /// it must not use up the keys.
    private func raiseKeys(_ heartbeat: Heartbeat) async throws(ProposalError) {
        var reported = heartbeat.largestKey
        guard reported < MasterState.reportedKeyLimit else {
            if shared.withLock({ $0.oddKeyServers.insert(heartbeat.server.id, upTo: 10_000) }) {
                logger.warning(
                    "\(MasterRefusal.keyJump(reported: reported))",
                    metadata: ["server": "\(heartbeat.server.url)"])
            }
            return
        }
        // Other masters gave it out. They gave out more, which clients have not used yet, or which reports do not
        // tell yet, as servers of the same cluster have not.
        let isForeign = shared.withLock {
            reported >= $0.keyCeiling || $0.leader?.keys.holds(reported) == true
        }
        if isForeign, reported > 0 {
            reported = min(reported + MasterCore.unknownKeys, MasterState.reportedKeyLimit - 1)
        }
        try await raiseKeys(through: reported)
    }

    /// Makes sure that no key up to this one is issued any more, by any master.
    func raiseKeys(through key: NeedleKey) async throws(ProposalError) {
        if key >= shared.withLock({ $0.keyCeiling }) {
            let result = try await consensus.propose(.raiseKeyCeiling(key))
            if case .keyCeiling(let ceiling) = result {
                shared.withLock { $0.keyCeiling = max($0.keyCeiling, ceiling) }
            }
        }
        let needsKeys = shared.withLock { shared in
            shared.leader?.keys.skip(through: key)
            return shared.leader?.keys.startRefill() ?? false
        }
        if needsKeys { refillKeys() }
    }
}

extension MasterShared {
    fileprivate mutating func take(
        _ heartbeat: Heartbeat, from link: ServerLink
    ) -> Result<Void, HeartbeatRefusal> {
        guard leader?.environment != nil else { return .failure(.notLeader) }
        // Each increment wakes every waiting job.
        switch heartbeat.part {
        case .whole: if !heartbeat.isIdle { stateVersion += 1 }
        case .last: stateVersion += 1
        case .first, .middle: break
        }
        return Result { () throws(HeartbeatRefusal) in
            try topology.take(heartbeat, from: link)
        }
    }
}

extension Set {
    /// Inserts unless there are too many already.
    ///
    /// Returns whether it was inserted.
    mutating func insert(_ element: Element, upTo limit: Int) -> Bool {
        count < limit && insert(element).inserted
    }
}
