import Log
import Model
import Platform
import Raft
import RaftLog
import Sockets

extension Driver {
    // MARK: Startup

    /// Starts creating, joining or resuming a cluster, now that the master's port is bound.
    func bound(host: String, port: Int, _ configuration: RaftNode<State>.Configuration) {
        guard bootstrap == nil, !isClosed, stopped == nil else { return }
        do {
            let log = storage.log
            let image = try log.load()
            let recorded = try log.advertise
            let advertise = Self.advertise(host: host, port: port, configuration, recorded)
            var settings = BootstrapSettings(
                peers: configuration.peers, advertise: advertise,
                ownAddresses: Self.ownAddresses(host: host, port: port),
                directory: configuration.directory)
            settings.describeMachine()
            settings.foundingRefusal = configuration.foundingRefusal
            settings.onlyCluster = configuration.onlyCluster
            settings.remembered = configuration.remembered
            var random = SystemRandomNumberGenerator()
            let fresh = ClusterID(using: &random)
            bootstrap = Bootstrap(
                try stored(log, image), settings: settings, boot: boot,
                fresh: configuration.marksCluster ? fresh.marked : fresh, now: now)
            record(advertise, recorded)
        } catch {
            halt("cannot read the Raft log: \(error)")
        }
    }

    private func stored(_ log: RaftLog, _ image: LogImage) throws -> StoredBootstrapState {
        let nodeState = log.nodeState
        var stored = StoredBootstrapState(
            node: node, phase: nodeState.phase, identity: nodeState.identity)
        stored.genesis = try log.genesis
        stored.membership = image.membership
        for hint in try log.hints() {
            stored.hints.append(.init(node: hint.node, address: hint.address))
        }
        if nodeState.phase == .joining {
            for hint in stored.hints where !stored.joiningVia.contains(hint.address) {
                stored.joiningVia.append(hint.address)
            }
        }
        stored.removedAt = nodeState.removedAt ?? 0
        stored.hasAllocated = image.hasCommands
        if let snapshot = image.snapshot, !stored.hasAllocated {
            let state = try State(decoding: snapshot.state, pages: snapshot.pages)
            stored.hasAllocated = isUntouched.map { !$0(state) } ?? true
        }
        return stored
    }

    private static func advertise(
        host: String, port: Int, _ configuration: RaftNode<State>.Configuration,
        _ recorded: AdvertiseRecord?
    ) -> Advertise {
        let given = HostPort(configuration.advertise)?.host
        let usable = HostPort.isUnspecified(host) ? "localhost" : host
        if !configuration.advertiseIsExplicit, let recorded, recorded.source == .command,
            let commanded = HostPort(recorded.address)
        {
            return Advertise(
                address: HostPort(host: commanded.host, port: port).description,
                source: .readdressed(date: Timestamp(seconds: recorded.date).utcDay))
        }
        if !configuration.advertiseIsExplicit,
            let new = recorded?.replacementHost(listeningOn: host)
        {
            return Advertise(
                address: HostPort(host: new, port: port).description, source: .guessedAnew)
        }
        return Advertise.resolve(
            ip: configuration.advertiseIsExplicit ? given : nil, port: port,
            recorded: recorded.map { ($0.address, Timestamp(seconds: $0.date).utcDay) },
            guess: given ?? usable,
            defaultPort: port)
    }

    private static func ownAddresses(host: String, port: Int) -> [String] {
        guard HostPort.isUnspecified(host) else {
            return [HostPort(host: host, port: port).description]
        }
        return ["localhost:\(port)", "127.0.0.1:\(port)"]
    }

    /// Replaces the autodetected address with one that other machines can reach.
    func found(host: String) {
        guard stopped == nil, let old = bootstrap?.advertise, let port = HostPort(old)?.port else {
            return
        }
        let address = HostPort(host: host, port: port).description
        bootstrap?.guessed(address, now: now)
        guard bootstrap?.advertise == address else { return }
        record(
            Advertise(address: address, source: .guessedAnew),
            try? storage.log.advertise)
        settle(now)
    }

    private func record(_ advertise: Advertise, _ recorded: AdvertiseRecord?) {
        guard advertise.address != recorded?.address, let bootstrap else { return }
        let isGuess = [.guessed, .guessedAnew].contains(advertise.source)
        let source: AddressSource = isGuess ? .guess : .flags
        let record = AdvertiseRecord(
            address: advertise.address,
            version: max(bootstrap.addressVersion, (recorded?.version ?? 0) + 1),
            date: WallClock.seconds, source: source)
        storage.run({ (log) throws(RaftLogError) in try log.setAdvertise(record) }) {
            [logger] result in
            if case .failure(let error) = result {
                logger.warning("address not recorded", metadata: ["error": "\(error)"])
            }
        }
    }

    // MARK: Shutdown

    /// Transfers leadership before a shutdown, if this node is the leader.
    ///
    /// Calls `done` exactly once, at the latest when `limit` has elapsed.
    func handOver(limit: Milliseconds, _ done: @escaping @Sendable () -> Void) {
        leaving = (until: now + limit, done: done)
        continueShutdownTransfer(now)
    }

    /// Advances the leadership transfer that precedes shutdown.
    ///
    /// The node keeps running until the new leader has committed its first entry. Without this
    /// node's acknowledgement, that commit might have to wait for a slower master's disk.
    func continueShutdownTransfer(_ time: Milliseconds) {
        guard let leaving else { return }
        let isNeeded =
            stopped == nil && core != nil && time < leaving.until
            && (status?.membership.voters.count ?? 0) > 1
            && (status?.role == .leader || (hasLed && core?.isTermSettled == false))
        guard isNeeded else {
            self.leaving = nil
            return leaving.done()
        }
        if status?.role == .leader {
            hasLed = true
            if time >= handOverUntil { startTransfer(to: nil, time) }
        }
    }

    /// Shuts the driver down, and calls `done` when it will submit no more work to the storage.
    ///
    /// With `saving`, the driver first queues a snapshot and a compaction of the log.
    func close(saving: Bool, _ done: @escaping @Sendable () -> Void) {
        guard !isClosed else { return done() }
        if saving, stopped == nil, !isSaving, let snapshot = snapshot(), applied > 0 {
            let kept = LogIndex(settings.keptEntries)
            let index = applied > kept ? applied - kept : 0
            // Save and compact in a single job, because the storage is about to close.
            storage.run({ (log) throws(RaftLogError) in
                try log.saveSnapshot(snapshot, compactTo: index)
            }) { [logger] result in
                if case .failure(let error) = result {
                    logger.error("state not saved", metadata: ["error": "\(error)"])
                }
            }
        }
        isClosed = true
        leaving?.done()
        leaving = nil
        successor = status?.leader.flatMap { $0 == node ? nil : contact($0) }
        stop("it was shut down")
        ticker?.cancel()
        ticker = nil
        publish(now)
        transport.flush()
        transport.close()
        for event in inbox.close() { refuse(event) }
        done()
    }

    /// Rejects an event that arrives after shutdown.
    func refuse(_ event: Event) {
        let refusal = NodeError.stopped("it was shut down")
        switch event {
        case .received(let connection, _): connection.close()
        case .proposal(let proposal): proposal.respond(.failure(refusal))
        case .admin(_, let respond): respond(.refused(reason: "\(refusal)"))
        case .end(_, let done): done()
        case .call: break
        }
    }
}

extension LogImage {
    /// The latest membership in the log.
    var membership: Membership {
        for entry in entries.reversed() {
            switch EntryType(rawValue: entry.type) {
            case .membership:
                if let found = try? Membership(decoding: entry.payload) { return found }
            case .genesis:
                if let found = try? Genesis(decoding: entry.payload) { return found.membership }
            default: break
            }
        }
        return snapshot?.membership ?? Membership()
    }

    /// Whether the log holds commands of the state machine.
    var hasCommands: Bool { entries.contains { $0.type == EntryType.command.rawValue } }
}
