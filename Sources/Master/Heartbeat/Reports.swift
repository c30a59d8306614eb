import Allocation
import Log
import Model
import Synchronization
import Wire

/// The side of a master that volume servers talk to.
struct MasterPeerSide: MasterPeer {
    let core: MasterCore

    func report(
        _ report: ServerReport, from peer: any VolumeServerPeer
    ) async throws(PeerError) -> ReportReply {
        try await core.report(report, from: peer)
    }

    func disconnected(_ serverID: String) async { core.disconnected(serverID) }

    func locations(of volume: VolumeID) async throws(PeerError) -> [String] {
        try core.locations(of: volume)
    }
}

extension MasterCore {
    /// Takes a server's report over the seam inside the process.
    func report(
        _ report: ServerReport, from peer: any VolumeServerPeer
    ) async throws(PeerError) -> ReportReply {
        var beat = Heartbeat(report)
        beat.largestKey = largestKey(report)
        do {
            try await take(beat, from: ServerLink(connection: ServerLink.inProcess, peer: peer))
        } catch let error as HeartbeatRefusal {
            throw PeerError(.refused, "\(error)")
        } catch {
            throw PeerError(.failed, "\(error)")
        }
        return ReportReply(
            volumeSizeLimit: configuration.volumeSizeLimit, topologyID: topologyID,
            masters: masterAddresses.map(\.http),
            closedDirectories: shared.withLock { $0.topology.drainedDirectories(of: report.id) })
    }

    /// Takes a server's message.
    ///
    /// What it says about ids and keys is in the log before its volumes count. Throws
    /// ``HeartbeatRefusal`` when it is not taken and ``ProposalError`` when this master does not lead or
    /// the log does not work.
    func take(_ beat: Heartbeat, from link: ServerLink) async throws {
        try requireLeadership()
        guard beat.topologyID.isEmpty || beat.topologyID == topologyID else {
            let refusal = HeartbeatRefusal.foreignTopology(
                server: beat.server.url, theirs: String(beat.topologyID.prefix(64)),
                ours: topologyID, adoption: adoption)
            shared.withLock { if $0.topology.servers.isEmpty { $0.foreigner = "\(refusal)" } }
            throw refusal
        }
        // Refused before it can raise ids or keys, and again below: others came meanwhile.
        let isNew = try shared.withLock { shared throws(HeartbeatRefusal) in
            try shared.topology.checkBounds(beat)
            _ = try shared.topology.checkIdentity(beat.server, on: link.connection)
            return shared.topology.serverKey(beat.server.id) == nil
        }
        try await raiseVolumeID(beat)
        try await raiseKeys(beat)
        for portion in beat.portions(isNew: isNew) {
            try change { $0.take(portion, from: link) }.get()
            await Task.yield()
        }
        let outcome = change { shared in
            shared.take(beat, from: link).map {
                shared.warmUp.reported(beat.server.id)
                shared.foreigner = nil
                shared.news += 1
                return News(
                    servers: isNew ? shared.topology.servers.values.map(\.id) : nil,
                    unwanted: shared.unwanted(beat), condemned: shared.condemned(beat),
                    strangers: shared.topology.takeStrangers())
            }
        }
        follow(try outcome.get(), beat, link)
        admitSoon()
        reportNews.tell()
    }

    private struct News {
        /// Every server, when one is new.
        var servers: [String]?
        /// Copies of volumes that were given up while they were being made.
        var unwanted: [VolumeID]
        /// Volumes of collections that were deleted while the server was away.
        var condemned: [VolumeID]
        /// Copies that do not belong to their volumes.
        var strangers: [String]
    }

    private func follow(_ news: News, _ beat: Heartbeat, _ link: ServerLink) {
        if let servers = news.servers {
            hints?.remember(servers)
            logger.info(
                "volume server connected",
                metadata: [
                    "url": "\(beat.server.url)", "volumes": "\(beat.volumes?.count ?? 0)",
                ])
        }
        for stranger in news.strangers { logger.error("\(stranger)") }
        if !news.condemned.isEmpty {
            Task { await deleteLate(news.condemned, on: beat.server, link) }
        }
        guard !news.unwanted.isEmpty else { return }
        Task {
            for id in news.unwanted {
                do throws(PeerError) {
                    try await link.peer.deleteEmptyVolume(id)
                } catch {
                    logger.warning(
                        "volume \(id) was created after its timeout and could not be deleted",
                        metadata: ["server": "\(beat.server.url)", "error": "\(error)"])
                }
            }
        }
    }

    /// Deletes volumes of collections that are deleted already; what fails is tried again at the next
    /// report.
    private func deleteLate(
        _ ids: [VolumeID], on server: ServerIdentity, _ link: ServerLink
    ) async {
        for id in ids {
            do throws(PeerError) {
                try await link.peer.deleteVolume(id)
            } catch {
                if error.kind != .notFound {
                    logger.warning(
                        "volume \(id) of a deleted collection could not be deleted yet",
                        metadata: ["server": "\(server.url)", "error": "\(error)"])
                    continue
                }
            }
            change { shared in
                shared.topology.departed.deleted(id, on: server)
                if let key = shared.topology.serverKey(server.id) {
                    shared.topology.deleted(id, on: key)
                }
            }
            logger.info(
                "volume \(id) deleted: its collection was deleted while the server was disconnected",
                metadata: ["server": "\(server.url)"])
        }
    }

    /// A stream has ended: if the server has no later one, its volumes are neither written to nor
    /// found any more.
    func disconnected(connection: ConnectionID) {
        let url = change { $0.topology.disconnect(connection: connection) }
        admitSoon()
        if let url { logger.warning("volume server disconnected", metadata: ["url": "\(url)"]) }
    }

    /// The server has gone: its volumes are neither written to nor found any more.
    func disconnected(_ serverID: String) {
        let url = change { shared -> String? in
            guard let key = shared.topology.serverKey(serverID) else { return nil }
            let url = shared.topology.servers[key]?.url
            shared.topology.disconnect(serverID)
            return url
        }
        admitSoon()
        if let url { logger.warning("volume server disconnected", metadata: ["url": "\(url)"]) }
    }

    /// Addresses of a volume's servers.
    func locations(of volume: VolumeID) throws(PeerError) -> [String] {
        let (urls, patience) = shared.withLock { shared in
            (shared.allPlaces(of: volume).map(\.url), shared.patience)
        }
        if urls.isEmpty, let patience {
            throw PeerError(.failed, "\(AssignRefusal.warmingUp(seconds: patience))")
        }
        if urls.isEmpty,
            let message = shared.withLock({ unavailability(of: volume, in: $0.topology) })
        {
            throw PeerError(.failed, message)
        }
        return urls
    }

    /// The largest key of a report that can have been given out by a master.
    private func largestKey(_ report: ServerReport) -> NeedleKey {
        var largest: NeedleKey = 0
        for volume in report.volumes {
            if volume.maxKey < MasterState.reportedKeyLimit {
                largest = max(largest, volume.maxKey)
            } else if shared.withLock({ $0.oddKeys.insert(volume.id, upTo: 10_000) }) {
                logger.warning(
                    "volume \(volume.id): \(MasterRefusal.keyJump(reported: volume.maxKey))",
                    metadata: ["server": "\(report.url)"])
            }
        }
        return largest
    }

    /// Keys to skip behind one that this cluster did not give out: some seconds' worth of a busy cluster.
    static let unknownKeys: NeedleKey = 1 << 20

    /// Lifts the ceiling of needle keys to what a message shows.
    ///
    /// A key that no master can have given out is not believed: a client may have chosen it, and
    /// it must not use up the keys.
    private func raiseKeys(_ beat: Heartbeat) async throws(ProposalError) {
        var reported = beat.largestKey
        guard reported < MasterState.reportedKeyLimit else {
            if shared.withLock({ $0.oddKeyServers.insert(beat.server.id, upTo: 10_000) }) {
                logger.warning(
                    "\(MasterRefusal.keyJump(reported: reported))",
                    metadata: ["server": "\(beat.server.url)"])
            }
            return
        }
        // Other masters gave it out. They gave out more, which clients have not used yet, or which reports do not
        // tell yet, as servers of the same cluster have not.
        let isForeign = shared.withLock { reported >= $0.keyCeiling || $0.keys.holds(reported) }
        if isForeign, reported > 0 {
            reported = min(reported + MasterCore.unknownKeys, MasterState.reportedKeyLimit - 1)
        }
        if reported >= shared.withLock({ $0.keyCeiling }) {
            let result = try await consensus.propose(.raiseKeyCeiling(reported))
            if case .keyCeiling(let ceiling) = result {
                shared.withLock { $0.keyCeiling = max($0.keyCeiling, ceiling) }
            }
        }
        let needsKeys = shared.withLock { shared in
            shared.keys.skip(through: reported)
            return shared.keys.startRefill()
        }
        if needsKeys { refillKeys() }
    }
}

extension MasterShared {
    fileprivate mutating func take(
        _ beat: Heartbeat, from link: ServerLink
    ) -> Result<Void, HeartbeatRefusal> {
        if reign == nil { return .failure(.notLeader) }
        return Result { () throws(HeartbeatRefusal) in
            try topology.take(beat, from: link, now: .now)
        }
    }

    /// Volumes in a message whose collection was deleted while their server was away; they take no files.
    fileprivate mutating func condemned(_ beat: Heartbeat) -> [VolumeID] {
        let ids = topology.departed.condemned(beat)
        for id in ids { topology.setRetiring(id, true) }
        return ids
    }

    /// Whether a volume is to be deleted for another reason than that it is empty.
    func isUnwanted(_ id: VolumeID) -> Bool {
        abandoned.contains(id) || topology.departed.isCondemned(id)
    }

    /// Copies in a message that belong to growths that failed; they take no files from now on.
    fileprivate mutating func unwanted(_ beat: Heartbeat) -> [VolumeID] {
        if abandoned.isEmpty { return [] }
        var unwanted: [VolumeID] = []
        var shown: Set<VolumeID> = []
        for list in beat.lists {
            for volume in list where abandoned.contains(volume.id) { shown.insert(volume.id) }
        }
        for id in shown {
            guard let entry = topology.volumes[id] else { continue }
            let copies = topology.copies(entry)
            if copies.contains(where: { $0.fileCount > 0 }) || entry.reason == nil {
                // Every server has made it after all.
                abandoned.remove(id)
                continue
            }
            topology.setRetiring(id, true)
            unwanted.append(id)
        }
        return unwanted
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
