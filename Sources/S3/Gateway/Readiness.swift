import BucketMessages
import Buckets
import Locks
import Model
import Sockets

/// Decides whether a load balancer should send requests to this gateway.
///
/// The gateway is ready if it can read some bucket's names from a current replica, on a server whose
/// disks do not all hang. It needs no leader for that, because the loss of the masters stops no read.
/// While the leader has no bucket to test, a server with a working disk is enough. A gateway whose
/// machine is cut off from most others is not ready, and neither is one on a mirror's fenced site.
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
        guard !cluster.isIsolated else { return false }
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

    /// Tries the leader's sample and the known buckets, and returns at the first success.
    ///
    /// The calls are no child tasks, because one to a silent machine takes long and ignores
    /// cancellation. A task group would wait for it.
    private func reachesCluster(_ cluster: ClusterLink.OnLoop) async -> Bool {
        let (stream, successes) = AsyncStream.makeStream(of: Void.self)
        cluster.spawn { await self.trySample(cluster, successes) }
        let further = cluster.loop.spawn { [self] in
            defer { successes.finish() }
            // The leader's sample usually succeeds in this time, and the check then cancels the rest.
            guard (try? await cluster.sleep(Self.leaderTime)) != nil else { return }
            Self.begin(cache.sampleReads(count: Self.sampleCount), cluster, successes)
            // A second sample outlasts the moment in which a bucket is being created or deleted.
            guard (try? await cluster.sleep(Self.timeout / 2 - Self.leaderTime)) != nil else {
                return
            }
            cluster.spawn { await self.trySample(cluster, successes) }
            try? await cluster.sleep(Self.timeout / 2)
        }
        defer { further.cancel() }
        for await _ in stream { return true }
        return false
    }

    /// Reads from the buckets that the leader suggests, or probes its servers if it suggests none.
    private func trySample(_ cluster: ClusterLink.OnLoop, _ successes: Successes) async {
        let sample: LeaderReply
        do {
            sample = try await cluster.ask(LeaderRequest(.sample))
        } catch {
            // The leader of a fenced site refuses in this way, which ends the check at once.
            if error.kind == .standby { successes.finish() }
            return
        }
        for name in sample.buckets.compactMap({ BucketName($0) }) {
            cluster.spawn { [cache] in
                let reads = try? await BucketHandle(name, cluster, cache).sampleReads()
                Self.begin(reads ?? [], cluster, successes)
            }
        }
        for server in sample.servers where sample.buckets.isEmpty {
            cluster.spawn {
                guard await cluster.failure(of: server) == nil else { return }
                if await cluster.isHealthy(server) { successes.yield() }
            }
        }
    }

    private static func begin(
        _ reads: [SampleRead], _ cluster: ClusterLink.OnLoop, _ successes: Successes
    ) {
        for (request, server) in reads {
            cluster.spawn {
                let reply = try? await cluster.send(
                    request, to: server, timeout: timeout, silenceTimeout: .zero)
                // The page cache can answer for a disk that hangs.
                if reply != nil, await cluster.isHealthy(server) { successes.yield() }
            }
        }
    }
}
