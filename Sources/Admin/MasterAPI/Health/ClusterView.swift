import Access
import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl
import Synchronization

/// A snapshot of the cluster's health, for `/cluster/report`, the status page and the metrics.
struct ClusterView {
    /// The volume health and drain progress, which only the leader can compute.
    struct LeaderHealth {
        let view: LeaderView
        let health: Health
        let drains: [DrainReport]
        var unconvertedVolumes: [UnconvertedVolume] = []
        var losses = VolumeLosses()

        /// Returns the number of volumes with an issue, including ``unconvertedVolumes``.
        func count(_ kind: VolumeIssue.Kind) -> Int {
            health.count(kind) + unconvertedVolumes.count { $0.issue == kind }
                + (kind == .lost ? health.absentUnconvertedVolumes.count : 0)
        }
    }

    let masters: MastersView
    /// The health of the volumes, which is `nil` unless this master is the leader.
    let leader: LeaderHealth?
}

extension ClusterView {
    /// Returns a snapshot of the cluster's health, and calls `visit` for each volume with an issue.
    ///
    /// On the leader this is slow, because it evaluates every volume.
    static func of(_ core: MasterCore, visit: (VolumeHealth) -> Void = { _ in }) -> ClusterView {
        let masters = core.currentMasters
        guard masters.isOwn, let view = core.leaderView else {
            return ClusterView(masters: masters, leader: nil)
        }
        var losses = VolumeLosses()
        let health = Health(view.topology, view.scheduler, view.conditions) {
            losses.add($0, in: view.topology)
            visit($0)
        }
        return ClusterView(
            masters: masters,
            leader: .init(
                view: view, health: health, drains: core.drainReports(view),
                unconvertedVolumes: UnconvertedVolume.all(in: view.topology), losses: losses))
    }
}

extension ContinuousClock.Instant {
    /// The whole seconds elapsed since this instant.
    var secondsAgo: Int64 { max(0, (ContinuousClock.now - self).components.seconds) }
}
