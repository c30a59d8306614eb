import BucketMessages
import Buckets
import Locks
import Sockets

/// Decides whether a load balancer should send requests to this gateway.
///
/// The gateway is ready if it reaches the leader and a volume server, or a current replica of some
/// bucket's names. So a machine that is cut off is not ready, whereas the loss of the masters, which
/// stops no read, takes out no gateway. The gateways of a mirror's fenced site are not ready either.
final class Readiness: Sendable {
    /// How long a check may take.
    private static let timeout = Duration.seconds(2)
    /// How long the leader may take before the buckets are tried too.
    private static let leaderTime = Duration.milliseconds(200)
    /// How long a result is reused, so that callers without a key cannot cause much work.
    private static let lifetime = Duration.milliseconds(250)
    /// The most servers from which one check reads.
    private static let sampleCount = 8

    private let cache: BucketCache
    /// The latest check, and when its result expires; that time is `nil` while it runs.
    private let latest = Mutex<(check: Task<Bool, Never>, end: Duration?)?>(nil)

    init(_ cache: BucketCache) { self.cache = cache }

    func isReady(_ cluster: ClusterLink.OnLoop) async -> Bool {
        let check = latest.withLock { latest in
            if let latest, latest.end.map({ cluster.now < $0 }) ?? true { return latest.check }
            let check = Task { [self] in
                let isReady = await reachesCluster(cluster)
                self.latest.withLock { $0?.end = cluster.now + Self.lifetime }
                return isReady
            }
            latest = (check, nil)
            return check
        }
        return await check.value
    }

    /// Returns at the first success, because calls to a silent machine take long and ignore cancellation.
    private func reachesCluster(_ cluster: ClusterLink.OnLoop) async -> Bool {
        let (successes, feed) = AsyncStream.makeStream(of: Void.self)
        _ = cluster.loop.spawn {
            do throws(BucketError) {
                for server in try await cluster.ask(LeaderRequest(.sample)).servers {
                    cluster.spawn { if await cluster.failure(of: server) == nil { feed.yield() } }
                }
            } catch {
                if error.kind == .standby { feed.finish() }
            }
        }
        let reads = cluster.loop.spawn { [cache] in
            guard (try? await cluster.sleep(Self.leaderTime)) != nil else { return }
            for (request, server) in cache.sampleReads(count: Self.sampleCount) {
                cluster.spawn {
                    let reply = try? await cluster.send(
                        request, to: server, timeout: Self.timeout, silenceTimeout: .zero)
                    if reply != nil { feed.yield() }
                }
            }
            try? await cluster.sleep(Self.timeout - Self.leaderTime)
            feed.finish()
        }
        defer { reads.cancel() }
        return await successes.first { _ in true } != nil
    }
}
