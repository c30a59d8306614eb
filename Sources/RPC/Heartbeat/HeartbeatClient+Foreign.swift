internal import Log
public import Model
internal import Synchronization
internal import ReplicaControl
internal import WireMessages

/// A master that a volume server was told of, and that is of another cluster than the server.
public struct ForeignMaster: Sendable, Equatable {
    /// The master.
    public var master: PeerAddress
    /// Its cluster.
    public var cluster: String
    /// What the server remembers of its own.
    public var own: ClusterMemory

    /// What was found.
    public init(master: PeerAddress, cluster: String, own: ClusterMemory) {
        self.master = master
        self.cluster = cluster
        self.own = own
    }
}

extension HeartbeatClient {
    /// How long the first report waits to hear whose the masters are that this server was told of.
    private static let checkTime = Duration.seconds(1)
    /// Time between two looks at them while nobody takes reports.
    private static let checkPause = Duration.seconds(5)

    /// What came of a look.
    private struct Look: Sendable {
        var foreign: ForeignMaster?
        /// Where the cluster of that one is led.
        var leader: PeerAddress?
        /// Every master that was asked is foreign.
        var isSure = true
    }

    /// How often a master is asked that took the place of lost ones: it may not lead yet.
    private static let orphanTries = 5
    /// What is waited in between.
    private static let orphanPause = Duration.milliseconds(500)

    /// Whether reports may begin; not when all masters that this server was told of are of another cluster
    /// than the one it remembers, and do not take it in.
    func acceptsMasters() async -> Bool {
        for attempt in 0..<HeartbeatClient.orphanTries {
            if attempt > 0 { try? await Task.sleep(for: HeartbeatClient.orphanPause) }
            guard let look = await look(within: HeartbeatClient.checkTime),
                let found = look.foreign
            else { return true }
            let isOrphaned = await isOrphaned(by: found)
            if isOrphaned, forgetClusterIfEmpty(for: found) { return true }
            let isTaken = await introduce(to: look, isOrphaned: isOrphaned)
            if isTaken == true { return true }
            if isOrphaned, isTaken == nil { continue }
            guard look.isSure, let refuse = configuration.refuse else { return true }
            refuse(found)
            return false
        }
        return true
    }

    /// Looks at the masters it was told of while nobody takes reports: those of another cluster are told
    /// whose this server is, so that they can say why it does not come, or take it in.
    func watchMasters() async {
        var isTold = false
        while (try? await Task.sleep(for: HeartbeatClient.checkPause)) != nil {
            guard membership == nil else {
                isTold = false
                continue
            }
            guard !isTold, let look = await look(within: HeartbeatClient.responseTimeout),
                let found = look.foreign
            else { continue }
            let isOrphaned = await isOrphaned(by: found)
            if isOrphaned, forgetClusterIfEmpty(for: found) { continue }
            isTold = await introduce(to: look, isOrphaned: isOrphaned) != nil
        }
    }

    /// Lets a server without volumes follow its masters into another cluster; returns whether it does.
    ///
    /// A lone master that has allocated nothing joins another cluster by itself.
    private func forgetClusterIfEmpty(for found: ForeignMaster) -> Bool {
        guard let report = state.withLock({ $0.report }), report.volumes.isEmpty,
            report.openingVolumes.isEmpty, report.heldVolumes.isEmpty,
            report.directoryProblems.isEmpty, report.closedDirectories.isEmpty
        else { return false }
        logger.notice(
            """
            the masters of cluster \(found.own.topologyID) now belong to \(found.cluster): this server has \
            no volumes and follows them
            """)
        state.withLock { $0.memory = ClusterMemory() }
        return true
    }

    /// Whether no master of this server's cluster is left as far as it can know: wherever one was, one of
    /// another cluster answers.
    private func isOrphaned(by found: ForeignMaster) async -> Bool {
        for name in found.own.masters {
            guard let master = PeerAddress(name),
                let response = try? await channels.call(
                    master, timeout: HeartbeatClient.checkTime,
                    MasterPb_Seaweed.getMasterConfiguration, .init()),
                response.topologyID == found.cluster
            else { return false }
        }
        return !found.own.masters.isEmpty
    }

    /// Asks the masters it was told of for their cluster; `nil` when one is of its own, or none answers.
    private func look(within limit: Duration) async -> Look? {
        let own = memory
        guard !own.topologyID.isEmpty else { return nil }
        return await withTaskGroup(of: (PeerAddress, MasterPb_GetMasterConfigurationResponse?).self)
        {
            group in
            for master in configuration.masters {
                group.addTask {
                    let response = try? await self.channels.call(
                        master, timeout: limit, MasterPb_Seaweed.getMasterConfiguration, .init())
                    return (master, response)
                }
            }
            defer { group.cancelAll() }
            var look = Look()
            for await (master, response) in group {
                guard let response else {
                    look.isSure = false
                    continue
                }
                // the original does not tell
                if ["", own.topologyID].contains(response.topologyID) { return nil }
                look.foreign = ForeignMaster(
                    master: master, cluster: String(response.topologyID.prefix(64)), own: own)
                look.leader = PeerAddress(response.leader)
            }
            return look
        }
    }

    /// Reports once to a master of another cluster.
    ///
    /// That refuses it, and its log and its clients say why from then on. But a new one that took the place of
    /// all masters of this server's cluster may take it in: then this server belongs there. Returns whether it does;
    /// `nil` when that master does not answer, or not lead yet.
    private func introduce(to look: Look, isOrphaned: Bool) async -> Bool? {
        guard let found = look.foreign, var report = state.withLock({ $0.report }) else {
            return nil
        }
        let master = look.leader ?? found.master
        // what is here is no business of others
        (report.volumes, report.diskSpace, report.directoryProblems) = ([], [:], [:])
        let id = memory.topologyID
        var composer = HeartbeatComposer(
            id: configuration.id, leader: FoundLeader(address: master, topologyID: id))
        var message = composer.full(report, topologyID: id)
        message.isOrphaned = isOrphaned
        let response: MasterPb_HeartbeatResponse?
        do throws(PeerError) {
            response = try await channels.call(master, timeout: HeartbeatClient.responseTimeout) {
                [message] client in
                try await client.bidirectional(
                    MasterPb_Seaweed.sendHeartbeat, requests: { try await $0.write(message) },
                    responses: { responses -> MasterPb_HeartbeatResponse? in
                        for try await response in responses { return response }
                        return nil
                    })
            }
        } catch {
            guard error.kind == .refused else { return error.kind == .unreachable ? nil : false }
            // A master that denies access has not decided yet, and its white list may be corrected.
            logger.warning("cannot join cluster \(found.cluster): \(error)")
            return nil
        }
        guard let response, response.topologyID == found.cluster,
            PeerAddress(response.leader) == master
        else { return nil }
        guard isOrphaned else { return false }
        logger.notice(
            """
            the masters of cluster \(id) are lost: this server now belongs to \(found.cluster), \
            which replaced it
            """)
        state.withLock { $0.memory = ClusterMemory() }
        remember(
            learn(
                masters: response.masters, topologyID: response.topologyID,
                epoch: response.topologyEpoch, isLeading: true))
        return true
    }
}
