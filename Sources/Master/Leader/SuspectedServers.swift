import Cluster
import Locks
import Log

/// Pings the servers that their peers cannot reach, so that a silent one is noticed in seconds.
///
/// Missing heartbeats show the same, but take three intervals.
struct SuspectedServers {
    /// How long a server has to answer.
    static let pingTimeout = Duration.seconds(1)
    /// The pause between two rounds of pings, and the delay that shows a pause of this process.
    private static let pause = Duration.milliseconds(200)

    let core: MasterCore

    /// Runs until the task is cancelled.
    func watch() async {
        while (try? await Task.sleep(for: Self.pause)) != nil {
            let suspects = core.shared.withLock { shared in
                shared.topology.suspects.map {
                    (key: $0.key, peer: $0.peer, count: $0.heartbeatCount)
                }
            }
            await withDiscardingTaskGroup { group in
                for (key, peer, count) in suspects {
                    group.addTask { await check(key, peer, heartbeatCount: count) }
                }
            }
        }
    }

    private func check(_ key: ServerKey, _ peer: any VolumeServerPeer, heartbeatCount: UInt64) async
    {
        let latest = ContinuousClock.now + Self.pingTimeout + Self.pause
        guard await !peer.answersPing(within: Self.pingTimeout), .now < latest, !Task.isCancelled,
            let url = core.change({ $0.topology.noteMissedPing(of: key, after: heartbeatCount) })
        else { return }
        core.logger.warning("volume server is not responding", metadata: ["url": "\(url)"])
    }
}

extension Topology {
    /// The servers that count as responsive, although another cannot send them changes.
    ///
    /// Those that are creating a volume are included, because uploads wait for that, and no peer is involved.
    var suspects: [ServerNode] {
        let reported = Set(connectedServers.lazy.flatMap(\.peerFailures.keys))
        return servers.values.filter {
            (!$0.pending.isEmpty || reported.contains($0.url)) && !$0.isSilent && !$0.isLeaving
        }
    }

    /// Makes a server silent until its next heartbeat, unless it has sent one since the ping.
    ///
    /// - Returns: Its address, if it has become silent.
    mutating func noteMissedPing(of key: ServerKey, after heartbeatCount: UInt64) -> String? {
        withServer(key) { server in
            guard server.heartbeatCount == heartbeatCount, !server.hasWaitingHeartbeat else {
                return
            }
            server.silentSeconds = max(server.silentSeconds, ServerNode.silenceLimit)
        }
        return noteSilence(of: key)
    }
}
