import Model
import Needles
import Platform
import ReplicaControl
import Replication

/// What heartbeats say about each volume, updated only for the volumes that may have changed.
struct ReportedVolumes {
    /// The replicas that are served.
    private(set) var replicas = ReplicaTable()
    /// The reason why each other volume of the store is not served.
    private(set) var absences: [VolumeID: Absence] = [:]
    /// The directory of each volume that has expired and is not deleted yet.
    private(set) var expired: [VolumeID: Int] = [:]
    private(set) var held: Set<VolumeID> = []
    /// The volumes with damaged files or gaps.
    private(set) var damaged: Set<VolumeID> = []

    private let store: VolumeStore
    private let host: ReplicaHost
    private let hintLog: HintLog
    private let feed: ChangeFeed
    /// When each entry becomes outdated without an announcement; 0 stands for the next update.
    private var deadlines = Deadlines()
    private var updatedAt = TrustedTime(seconds: 0)
    /// The state of the clock at the last update, by which deletes are dated.
    private var trust: ClockTrust

    init(store: VolumeStore, host: ReplicaHost, hintLog: HintLog) {
        self.store = store
        self.host = host
        self.hintLog = hintLog
        feed = store.makeChangeFeed()
        trust = store.clock.state
    }

    /// Brings the entries up to date, and returns how many volumes it had to look at.
    ///
    /// The leader deletes the shards of a volume that is reported as expired, so `now` is trusted.
    @discardableResult
    mutating func update(now: TrustedTime) -> Int {
        var ids = feed.take().union(deadlines.due(at: now.seconds)).union(hintLog.volumesWithHints)
        let earlier = exchange(&trust, with: store.clock.state)
        // A clock that is set back undoes the deadlines that have passed, and a step moves them.
        if now.seconds < updatedAt.seconds || now.corrections != updatedAt.corrections
            || trust.hasShifted(since: earlier)
        {
            ids.formUnion(store.volumes.map(\.id))
        }
        updatedAt = now
        for id in ids.sorted() { update(id, now: now) }
        return ids.count
    }

    private mutating func update(_ id: VolumeID, now: TrustedTime) {
        absences[id] = nil
        expired[id] = nil
        held.remove(id)
        damaged.remove(id)
        switch store.presence(of: id) {
        case .open(let volume)?:
            if volume.hold != .none { held.insert(id) }
            if volume.damagedFileCount > 0 || volume.lostBytes > 0 || volume.damagedLastFile != nil
            {
                damaged.insert(id)
            }
            let info = volume.info
            if volume.expiry(by: info)?.isOver(now) == true {
                absences[id] = .expired
                expired[id] = volume.directory
            } else if var status = host.status(of: volume) {
                status.history.deletes = volume.recentDeletes(by: trust)
                return list(volume, info, status)
            } else {
                // The volume has just been closed, and the next update finds the reason.
                absences[id] = .opening
            }
        case .opening?: absences[id] = .opening
        case .unmounted?: absences[id] = .unmounted
        case .failed?: absences[id] = .failed
        case nil: break
        }
        replicas[id] = nil
        deadlines.set(id, to: nil)
        host.forgetIfClosed(id)
    }

    private mutating func list(_ volume: Volume, _ info: VolumeInfo, _ status: ReplicaStatus) {
        var entry = ListedReplica(info: info, status: status, isMarked: volume.isMarkedReadOnly)
        let key = largestMasterKey(of: volume, info)
        entry.info.maxKey = key ?? 0
        replicas[info.id] = entry
        let times: [UInt64?] = [
            volume.expiry(by: info)?.time(updatedAt), volume.nextExpiry(after: updatedAt),
            status.isScrubOverdue ? nil : volume.scrubDeadline,
            key == nil || status.hints > 0 ? 0 : nil,
        ]
        deadlines.set(info.id, to: times.compactMap(\.self).min())
    }

    /// Returns the volume's largest key in the range that masters assign.
    ///
    /// Larger keys were chosen by clients. The result is `nil` if the index is slow or unreadable.
    private func largestMasterKey(of volume: Volume, _ info: VolumeInfo) -> NeedleKey? {
        guard info.maxKey >= ServerReport.masterKeyLimit else { return info.maxKey }
        guard volume.monitor?.isSlow != true else { return nil }
        return try? volume.largestKey(below: ServerReport.masterKeyLimit)
    }
}
