import Allocation
import Cluster
import Locks
import Log
import Model
import ReplicaControl

/// Pings the servers for which something waits, so that one that is cut off is noticed in seconds.
///
/// Missing heartbeats take three intervals to show that, and say nothing about calls to the server.
struct SuspectedServers {
    /// How long a server has to answer.
    static let pingTimeout = Duration.seconds(1)
    /// The pause between two rounds of pings, and the delay that shows a pause of this process.
    private static let pause = Duration.milliseconds(200)

    let core: MasterCore

    /// Runs until the task is cancelled.
    func watch() async {
        let pinged = PingedServers()
        await withDiscardingTaskGroup { group in
            while (try? await Task.sleep(for: Self.pause)) != nil {
                let suspects = core.shared.withLock { shared in
                    let waiting = shared.leader?.scheduler.reconfigurations(shared.conditions)
                    return shared.topology.suspects(beside: waiting ?? []).map {
                        (key: $0.key, peer: $0.peer, count: $0.heartbeatCount)
                    }
                }
                for (key, peer, count) in suspects
                where pinged.keys.withLock({ $0.insert(key).inserted }) {
                    group.addTask {
                        await check(key, peer, heartbeatCount: count)
                        pinged.keys.withLock { _ = $0.remove(key) }
                    }
                }
            }
        }
    }

    private func check(_ key: ServerKey, _ peer: any VolumeServerPeer, heartbeatCount: UInt64) async
    {
        let latest = ContinuousClock.now + Self.pingTimeout + Self.pause
        if await peer.exchangesPings(with: core.ownAddress, within: Self.pingTimeout) {
            guard let url = core.change({ $0.topology.noteAnsweredPing(of: key) }) else { return }
            return core.logger.notice("volume server responds again", metadata: ["url": "\(url)"])
        }
        guard .now < latest, !Task.isCancelled,
            let url = core.change({ $0.topology.noteMissedPing(of: key, after: heartbeatCount) })
        else { return }
        core.logger.warning("volume server is not responding", metadata: ["url": "\(url)"])
    }
}

/// The servers whose ping is under way.
private final class PingedServers: Sendable {
    let keys = Mutex<Set<ServerKey>>([])
}

/// What pings have shown about the calls between the leader and one server.
struct PingRecord {
    /// The number of pings in a row that have failed.
    var misses = 0
    /// The server's count of heartbeats at the first of them.
    var firstMissAt: UInt64?
    /// Whether the server counts as silent until it answers one, whatever its heartbeats say.
    var isUnreachable = false
    /// The server's count of heartbeats when it last answered.
    var answeredAt: UInt64?
    /// Whether a survey has failed to reach the server since then.
    var hasMissedSurvey = false
}

extension Topology {
    /// The seconds after which a periodic heartbeat is overdue.
    private static let overdueSeconds = 7
    /// The seconds in which a reconfiguration ends, and its members report, if all is well.
    private static let reconfigurationSeconds = 2

    /// Returns the servers to ping, given the volumes that are being reconfigured and for how long.
    func suspects(beside reconfigurations: [(volume: VolumeID, age: Duration)]) -> [ServerNode] {
        let reported = Set(connectedServers.lazy.flatMap(\.peerFailures.keys))
        var involved = Set<ServerKey>()
        var slow = Set<ServerKey>()
        for (id, age) in reconfigurations {
            guard let keys = replicaServers[id] else { continue }
            involved.formUnion(keys)
            if age >= .seconds(Self.reconfigurationSeconds) { slow.formUnion(keys) }
        }
        return servers.values.filter { server in
            guard !server.isLeaving else { return false }
            let patience =
                involved.contains(server.key) ? Self.reconfigurationSeconds : Self.overdueSeconds
            let isLate =
                server.silentSeconds >= patience && server.pings.answeredAt != server.heartbeatCount
            return isLate || server.pings.misses > 0 || !server.pending.isEmpty
                || server.pings.hasMissedSurvey || reported.contains(server.url)
                || slow.contains(server.key)
        }
    }

    /// Has the servers of these directories pinged, since a blocked port shows in no heartbeat.
    mutating func suspectServers(of directories: [DirectoryID]) {
        for key in directories.compactMap({ server(holding: $0)?.key }) {
            withServer(key) { $0.pings.hasMissedSurvey = true }
        }
    }

    /// Counts a ping that has failed, and returns the server's address if it has become silent.
    ///
    /// A heartbeat since the ping may mean that the server has just resumed, so it gets a second one.
    mutating func noteMissedPing(of key: ServerKey, after heartbeatCount: UInt64) -> String? {
        // Without another server to take over, it is better to let clients try this one.
        let hasOthers = connectedServers.contains { $0.key != key && !$0.isSilent }
        withServer(key) { server in
            guard !server.hasWaitingHeartbeat else { return }
            server.pings.misses += 1
            server.pings.firstMissAt = server.pings.firstMissAt ?? server.heartbeatCount
            server.pings.isUnreachable =
                hasOthers && (server.heartbeatCount == heartbeatCount || server.pings.misses > 1)
        }
        return noteSilence(of: key).flatMap { servers[key]?.isSilent == true ? $0 : nil }
    }

    /// Notes an answered ping, and returns the server's address if that has ended its silence.
    mutating func noteAnsweredPing(of key: ServerKey) -> String? {
        withServer(key) { $0.pings = PingRecord(answeredAt: $0.heartbeatCount) }
        return noteSilence(of: key)
    }
}
