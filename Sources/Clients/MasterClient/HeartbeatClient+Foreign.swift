import PeerCalls
import RPC
import Log
public import Model
import Locks
import ReplicaControl
import WireMessages

/// A configured master that belongs to a different cluster than this volume server.
public struct ForeignMaster: Sendable, Equatable {
    /// The master's address.
    public var master: PeerAddress
    /// The id of the master's cluster.
    public var cluster: String
    /// The volume server's persisted record of its own cluster.
    public var own: ClusterMemory

    /// Creates a description of the mismatch.
    public init(master: PeerAddress, cluster: String, own: ClusterMemory) {
        self.master = master
        self.cluster = cluster
        self.own = own
    }
}

/// Handles *foreign* masters, which belong to a different cluster than this volume server.
///
/// The server is *orphaned* if foreign masters respond at the addresses of all its former masters.
/// The foreign cluster may then adopt the server.
extension HeartbeatClient {
    /// The timeout for asking a master for its cluster id at startup.
    private static let checkTime = Duration.seconds(1)
    /// The interval between cluster checks while no leader accepts heartbeats.
    private static let checkPause = Duration.seconds(5)

    /// The result of asking the configured masters for their cluster ids.
    private struct ClusterCheck: Sendable {
        var foreign: ForeignMaster?
        /// The leader of the foreign cluster.
        var leader: PeerAddress?
        /// Whether every configured master responded.
        var allResponded = true
    }

    /// The maximum number of attempts by an orphaned server to join a cluster with no leader yet.
    private static let orphanTries = 5
    private static let orphanPause = Duration.milliseconds(500)

    /// Returns whether heartbeats may start.
    ///
    /// The result is `false` if all configured masters are foreign, their cluster does not adopt
    /// this server, and `configuration.refuse` is set.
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
            guard look.allResponded, let refuse = configuration.refuse else { return true }
            refuse(found)
            return false
        }
        return true
    }

    /// Checks the configured masters periodically while no leader accepts heartbeats.
    ///
    /// A foreign cluster gets one heartbeat, so that it can either adopt this server or report the
    /// mismatch.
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

    /// Forgets this server's cluster if the server has no volumes, and returns whether it did.
    ///
    /// The only master of an unused cluster may leave to join another cluster. Its volume servers
    /// can follow only after forgetting the old cluster id.
    private func forgetClusterIfEmpty(for found: ForeignMaster) -> Bool {
        guard let report = state.withLock({ $0.report }), report.replicas.count == 0,
            report.openingVolumes.isEmpty, report.condition.heldVolumes.isEmpty,
            report.condition.problems.isEmpty, report.condition.closedDirectories.isEmpty,
            report.shards.count == 0, report.unconvertedShards.isEmpty
        else { return false }
        logger.notice(
            """
            the masters of cluster \(found.own.topologyID) now belong to \(found.cluster): this server has \
            no volumes and follows them
            """)
        state.withLock { $0.memory = ClusterMemory() }
        return true
    }

    /// Returns whether all of this server's former masters now respond as the foreign cluster.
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

    /// Asks the configured masters for their cluster ids.
    ///
    /// Returns `nil` if this server has no cluster yet, or if any master may belong to its cluster.
    private func look(within limit: Duration) async -> ClusterCheck? {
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
            var look = ClusterCheck()
            for await (master, response) in group {
                guard let response else {
                    look.allResponded = false
                    continue
                }
                // SeaweedFS sends no cluster id, so an empty id is not foreign.
                if ["", own.topologyID].contains(response.topologyID) { return nil }
                look.foreign = ForeignMaster(
                    master: master, cluster: String(response.topologyID.prefix(64)), own: own)
                look.leader = PeerAddress(advertised: response.leader)
            }
            return look
        }
    }

    /// Sends one heartbeat to a foreign master, and returns whether it adopted this server.
    ///
    /// Normally the master rejects the heartbeat, and reports the mismatch in its log and to its
    /// clients. A cluster that replaced all of this server's masters may adopt the server instead.
    /// The result is `nil` if the master is unreachable, denies access or is not the leader yet.
    private func introduce(to look: ClusterCheck, isOrphaned: Bool) async -> Bool? {
        guard let found = look.foreign, var report = state.withLock({ $0.report }) else {
            return nil
        }
        let master = look.leader ?? found.master
        // Do not disclose volumes or disks to a foreign cluster.
        report.volumes = []
        report.diskSpace = [:]
        report.condition.problems = []
        report.shards = ShardTable()
        report.unconvertedShards = []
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
            retryLogger.warning("cannot join cluster \(found.cluster): \(error)")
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
                recoveryNumber: response.topologyEpoch, isLeading: true))
        return true
    }
}
