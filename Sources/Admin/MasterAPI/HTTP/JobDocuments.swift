import AdminDocuments
import Cluster
import Master
import Model
import ReplicaControl

// These initializers fill the documents about jobs, moves and drains from the scheduler's state.

extension ListedJob {
    init(_ job: Job) {
        self.init(
            id: job.id, kind: job.kind, volume: job.volume, state: job.state, bytes: job.bytes,
            copied: job.shownCopied, asked: job.asked)
        collection = job.collection
        requested = job.request != nil
        if let current = job.step {
            step = current.name
            stepNumber = job.position + 1
            if job.stepProgress.isChecking { checking = true }
            stepPercent = job.stepProgress.share.map { UInt64(clamping: Int($0 * 100)) }
            stepSecondsLeft = job.stepProgress.secondsLeft
        }
        source = job.source?.url
        target = job.target?.url
        sourceDisk = job.disks?.source
        targetDisk = job.disks?.target
        begun = job.begun
        ended = job.ended
        error = job.error.unlessEmpty
        remark = job.remark.unlessEmpty
        if job.state == .failed { cause = job.failure.map { Reported(CauseName($0)) } }
        if job.state == .waiting { queued = job.isQueued }
        ratio = job.ratio?.description
        replication = job.replication?.description
        if job.lostFiles > 0 { lostFiles = job.lostFiles }
        shards = job.shards.map { PlacedShard($0) }.unlessEmpty
        damagedShards = job.damagedShards.map { PlacedShard($0) }.unlessEmpty
    }
}

extension JobPlan {
    init(_ job: Job) {
        self.init(bytes: job.bytes, steps: job.steps.map(\.name))
        volume = job.volume
        kind = Reported(job.kind)
        collection = job.collection
        remark = job.remark
        source = job.source?.url
        target = job.target?.url
        diskBytesBefore = job.diskBytes?.before
        diskBytesAfter = job.diskBytes?.after
        ratio = job.ratio?.description
        replication = job.replication?.description
        shards = job.shards.map { PlacedShard($0) }.unlessEmpty
    }
}

extension PlacedShard {
    fileprivate init(_ shard: ShardLocation) {
        self.init(number: shard.number, node: shard.server.http)
    }
}

extension MoveReports.Move {
    /// Describes a job as a move, or returns `nil` if `/vol/moves` omits its kind.
    init?(_ job: Job) {
        guard let moveReason = job.kind.policy.moveReason else { return nil }
        let phase: State =
            switch job.state {
            case .waiting: .waiting
            case .running: job.isStoppable ? .copying : .switching
            case .done: .done
            case .failed: .failed
            case .stopped: .stopped
            }
        self.init(
            id: job.id, volume: job.volume, source: job.source?.url ?? "",
            target: job.target?.url ?? "", state: phase, bytes: job.bytes, copied: job.shownCopied)
        collection = job.collection
        reason = moveReason
        asked = job.asked
        begun = job.begun
        ended = job.ended
        error = job.error.unlessEmpty
        remark = job.remark.unlessEmpty
    }
}

extension Job {
    /// The copied bytes, which for a finished move are at least the volume's size.
    fileprivate var shownCopied: UInt64 {
        state == .done && kind.isMove ? max(bytes, copied) : copied
    }
}

extension MoveReports.Drain {
    /// The maximum number of stuck volumes, and of problems, that a report lists.
    private static let namedVolumes = 100

    init(_ report: DrainReport) {
        let drain = report.drain
        self.init(
            node: drain.url, directory: drain.path, state: report.state,
            safeToRemove: report.state == .done, volumes: report.progress.volumes,
            volumesLeft: drain.volumes.count, bytes: report.progress.bytes, bytesLeft: drain.bytes)
        remark = drain.remarks.unlessEmpty?.joined(separator: "; ")
        since = report.progress.since
        bytesPerSecond = report.rate
        secondsLeft = report.secondsLeft
        let named = drain.stuck.sorted { $0.key < $1.key }.prefix(Self.namedVolumes)
        stuck = named.map { StuckVolume(volume: $0.key, error: $0.value) }.unlessEmpty
        error = drain.problems.unlessEmpty?.listed(Self.namedVolumes, separator: "; ")
        remarks = report.remarks.unlessEmpty
    }
}
