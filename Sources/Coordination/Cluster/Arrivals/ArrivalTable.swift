import Model
import ReplicaControl

/// The volumes that are being copied into the cluster, and those whose copy has recently ended.
///
/// A copier is a mirror process or a restore. It holds each volume that it is writing, which keeps
/// the leader from starting a rule's step. The table is not stored: copiers repeat their requests,
/// so a new leader learns it again.
struct ArrivalTable: Sendable {
    struct Entry: Sendable {
        var volume: ArrivingVolume
        /// The id of the copier that holds or held the volume.
        var copier: UInt64
        /// The end of the lease, or the time at which the copier has reported the end of the copy.
        var endsAt: Duration

        /// Returns whether the copy is still under way, which is so until its lease ends.
        func isHeld(at now: Duration) -> Bool { now < endsAt }
        /// Returns whether heartbeats may not show all of the copy yet.
        func isRecent(at now: Duration) -> Bool { now < endsAt + RoomClaims.reportDelay }
    }

    /// The maximum number of entries; beyond it, the one that ends first is dropped.
    private static let limit = 2 * ArrivalRequest.volumeLimit
    /// How long an entry outlasts its copy while no step runs, so that its own step has time to
    /// start.
    private static let stepDelay = Duration.seconds(60)

    private var byVolume: [VolumeID: Entry] = [:]
    /// Whether the source of each copied volume is encoded or tiered; a plain source is not listed.
    ///
    /// This outlasts the entries, because a step may be blocked for a long time.
    private(set) var sourceBases: [VolumeID: BaseKind] = [:]

    var isEmpty: Bool { byVolume.isEmpty }
    /// The entries, sorted by volume id.
    var entries: [Entry] { byVolume.values.sorted { $0.volume.id < $1.volume.id } }

    subscript(id: VolumeID) -> Entry? { byVolume[id] }

    /// Renews the copier's holds on `volumes`, ends its other holds, and returns the ids of the
    /// ended ones.
    mutating func hold(only volumes: [ArrivingVolume], for copier: UInt64, now: Duration)
        -> [VolumeID]
    {
        let kept = Set(volumes.map(\.id))
        let ended = entries.filter {
            $0.copier == copier && $0.isHeld(at: now) && !kept.contains($0.volume.id)
        }.map(\.volume.id)
        for id in ended { byVolume[id]?.endsAt = now }
        for volume in volumes { hold(volume, for: copier, now: now) }
        return ended
    }

    /// Holds a volume for the length of a lease.
    mutating func hold(_ volume: ArrivingVolume, for copier: UInt64, now: Duration) {
        byVolume[volume.id] = Entry(
            volume: volume, copier: copier, endsAt: now + ArrivalRequest.lease)
        if sourceBases.count >= RoomForecast.volumeLimit {
            sourceBases = sourceBases.filter { byVolume[$0.key] != nil }
        }
        sourceBases[volume.id] = volume.sourceBase
        guard byVolume.count > Self.limit,
            let oldest = byVolume.min(by: { ($0.value.endsAt, $0.key) < ($1.value.endsAt, $1.key) })
        else { return }
        byVolume[oldest.key] = nil
    }

    /// Forgets the volumes that no copy should wait for any longer, and returns the ids of those
    /// whose copy has just ended.
    mutating func expire(now: Duration, areStepsRunning: Bool) -> [VolumeID] {
        if !areStepsRunning {
            byVolume = byVolume.filter { now < $0.value.endsAt + Self.stepDelay }
        }
        return entries.filter { !$0.isHeld(at: now) && $0.isRecent(at: now) }.map(\.volume.id)
    }
}

extension Scheduler {
    /// The running jobs that move, encode or tier a volume, and so may free room.
    var runningSteps: [Job] {
        running.values.filter(\.kind.policy.isRuleStep).sorted { $0.id < $1.id }
    }
}
