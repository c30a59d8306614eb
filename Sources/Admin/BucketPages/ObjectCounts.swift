import Allocation
import BucketMessages
import Cluster
package import HTTPClient
import Locks
package import Master
import Model
import ReplicaControl

/// Finds the number of objects in each bucket without listing them.
///
/// Heartbeats tell how many records a names volume has. A few of those are settings and unfinished
/// uploads, which a short scan counts whenever the volume has changed.
package final class ObjectCounts: Sendable {
    /// What a scan has found in a volume of some size.
    private struct Scan {
        let size: UInt64
        let others: UInt64
        let isComplete: Bool
    }

    /// Anyone may load the page, so these limit the work that it causes, and the wait for it.
    private static let scanLimit = 32
    private static let pause = Duration.seconds(2)
    private static let timeout = Duration.seconds(1)

    private let scans = Mutex<[VolumeID: Scan]>([:])
    private let nextRound = Mutex(ContinuousClock.now)

    package init() {}

    /// Returns a bucket's objects as of the last heartbeat, or `nil` if its names are unreachable.
    func count(of bucket: BucketName, in view: LeaderView) -> (objects: UInt64, isExact: Bool)? {
        guard let info = Self.names(of: bucket, in: view) else { return nil }
        let scan = scans.withLock { $0[info.id] }
        // Every bucket has at least its descriptor.
        let others = min(info.files, scan?.others ?? 1)
        return (info.files - others, scan?.size == info.size && scan?.isComplete == true)
    }

    /// Scans some of the names volumes that have changed.
    package func update(_ core: MasterCore, _ client: HTTPClient) async {
        let isDue = nextRound.withLock { next in
            guard next <= .now else { return false }
            next = .now + Self.pause
            return true
        }
        guard isDue, let view = core.leaderView else { return }
        let all = view.topology.catalog.buckets.all.compactMap { bucket in
            Self.names(of: bucket, in: view).map { (bucket: bucket, info: $0) }
        }
        let ids = Set(all.map(\.info.id))
        let known = scans.withLock { scans in
            scans = scans.filter { ids.contains($0.key) }
            return scans
        }
        let changed = all.filter { known[$0.info.id]?.size != $0.info.size }
        await withTaskGroup(of: Void.self) { group in
            // The choice is random, so that busy buckets do not keep the others from their turn.
            for (bucket, info) in changed.shuffled().prefix(Self.scanLimit) {
                guard let server = try? view.find(bucket).servers.first else { continue }
                group.addTask { await self.scan(bucket, info, on: server, core, client) }
            }
        }
    }

    private func scan(
        _ bucket: BucketName, _ info: VolumeInfo, on server: String, _ core: MasterCore,
        _ client: HTTPClient
    ) async {
        let request = HostRequest(
            .scan(0...RecordKey.objects.lowerBound - 1), in: info.id, of: bucket)
        // After a failure, the page shows the number as an estimate.
        guard
            let reply = try? await request.send(to: server, core, client, timeout: Self.timeout)
        else { return }
        let scan = Scan(
            size: info.size, others: UInt64(reply.keys.count), isComplete: reply.next == nil)
        scans.withLock { $0[info.id] = scan }
    }

    private static func names(of bucket: BucketName, in view: LeaderView) -> VolumeInfo? {
        guard let id = view.topology.catalog.buckets[bucket].names.max() else { return nil }
        return ReplicaSet(id, in: view.topology)?.responsive.first?.info
    }
}
