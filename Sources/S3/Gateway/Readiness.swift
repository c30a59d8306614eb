import BucketMessages
import Buckets
import Locks
import Sockets

/// Decides whether a load balancer should send requests to this gateway.
///
/// The gateway is ready if it reaches the leader and a volume server. It is also ready if it can read
/// some bucket's names from a current replica, because the loss of the masters stops no read. A gateway
/// whose machine is cut off can do neither, and one on a mirror's fenced site is never ready.
final class Readiness: Sendable {
    /// One check, whose result all callers share until it expires.
    private struct Check {
        let result: Task<Bool, Never>
        /// When the result expires, or `nil` while the check is running.
        var expiry: Duration?

        func isValid(at now: Duration) -> Bool {
            guard let expiry else { return true }
            return now < expiry
        }
    }

    /// Takes each success of a check; if it finishes without one, the check has failed.
    private typealias Successes = AsyncStream<Void>.Continuation

    /// How long a check may take.
    private static let timeout = Duration.seconds(2)
    /// How long a check waits for the leader before it also tries the buckets.
    private static let leaderTime = Duration.milliseconds(200)
    /// How long a result is reused, so that callers without a key cannot cause much work.
    private static let lifetime = Duration.milliseconds(250)
    /// The most servers from which one check reads.
    private static let sampleCount = 8

    private let cache: BucketCache
    private let latest = Mutex<Check?>(nil)

    init(_ cache: BucketCache) { self.cache = cache }

    func isReady(_ cluster: ClusterLink.OnLoop) async -> Bool {
        let result = latest.withLock { latest in
            if let latest, latest.isValid(at: cluster.now) { return latest.result }
            let result = Task { [self] in
                let isReady = await reachesCluster(cluster)
                self.latest.withLock { $0?.expiry = cluster.now + Self.lifetime }
                return isReady
            }
            latest = Check(result: result)
            return result
        }
        return await result.value
    }

    /// Tries both ways to be ready, and returns at the first success.
    ///
    /// The calls are no child tasks, because one to a silent machine takes long and ignores
    /// cancellation. A task group would wait for it.
    private func reachesCluster(_ cluster: ClusterLink.OnLoop) async -> Bool {
        let (stream, successes) = AsyncStream.makeStream(of: Void.self)
        cluster.spawn { await Self.probeServers(cluster, successes) }
        let reads = cluster.loop.spawn { [self] in
            // The leader usually answers in this time, and the check then cancels the reads.
            guard (try? await cluster.sleep(Self.leaderTime)) != nil else { return }
            readNames(cluster, successes)
            try? await cluster.sleep(Self.timeout - Self.leaderTime)
            successes.finish()
        }
        defer { reads.cancel() }
        for await _ in stream { return true }
        return false
    }

    /// Asks the leader for some volume servers, and probes each of them.
    private static func probeServers(_ cluster: ClusterLink.OnLoop, _ successes: Successes) async {
        do {
            for server in try await cluster.ask(LeaderRequest(.sample)).servers {
                cluster.spawn { if await cluster.failure(of: server) == nil { successes.yield() } }
            }
        } catch {
            // The leader of a fenced site refuses in this way, which ends the check at once.
            if error.kind == .standby { successes.finish() }
        }
    }

    /// Begins to read from the servers that have the names of buckets that this gateway knows.
    private func readNames(_ cluster: ClusterLink.OnLoop, _ successes: Successes) {
        for (request, server) in cache.sampleReads(count: Self.sampleCount) {
            cluster.spawn {
                let reply = try? await cluster.send(
                    request, to: server, timeout: Self.timeout, silenceTimeout: .zero)
                if reply != nil { successes.yield() }
            }
        }
    }
}
