import Model
import ReplicaControl

@testable import Cluster

/// Checks the invariants about automatic jobs against the model's own disks and deletes.
final class JobWatch {
    /// The first violation.
    private(set) var violation: Violation?

    /// What status said of the disks at the last check.
    private var complaints: Set<String> = []
    /// The jobs that have taken a step since then.
    private var suspects: [Job] = []

    func report(_ new: Violation) { violation = violation ?? new }

    /// Returns the violation that a job commits if it drops the files that were deleted before `cutoff`.
    static func objection(
        to job: Job, keepingDeletesAfter cutoff: UInt64?, in cluster: ModelCluster
    )
        -> Violation?
    {
        guard let volume = cluster.volumes[job.volume], !job.makesDeletesFinal else { return nil }
        let young = volume.files(deletedAfter: cluster.now - day)
        let lost = young - min(young, volume.files(deletedAfter: cutoff))
        guard lost > 0 else { return nil }
        let disks = cluster.disks.filter { disk in
            disk.replicas[volume.id] != nil || disk.shards.keys.contains { $0.volume == volume.id }
        }
        let lacksSlots = cluster.disks.contains { $0.freeSlots == 0 && !$0.isLow }
        let matters = volume.garbageShare > 0.09
        guard !matters || (!lacksSlots && !disks.contains(where: \.lacksRoom)) else { return nil }
        return Violation(
            invariant: .undo,
            text: "the \(job.kind) of volume \(volume.id) has dropped \(lost) files that were "
                + "deleted within a day\n\(cluster.summary)")
    }

    /// Accepts the present state of the disks, which uploads have caused.
    func begin(in cluster: ModelCluster) {
        complaints = Self.complaints(about: cluster)
        suspects = []
    }

    /// Checks the disks after a job's step, or later if some job is about to give space back.
    func noteStep(of job: ModelJob, among running: [ModelJob], in cluster: ModelCluster) {
        if !job.job.kind.isControl { suspects.append(job.job) }
        guard !suspects.isEmpty, !running.contains(where: { !$0.hasEnded && $0.isBorrowing }) else {
            return
        }
        let earlier = complaints
        let jobs = suspects
        begin(in: cluster)
        guard let new = complaints.subtracting(earlier).min(),
            !jobs.contains(where: { [.repair, .rebuild, .placement].contains($0.kind) })
        else { return }
        let names = Set(jobs.map { "\($0.kind) of \($0.volume)" }).sorted().joined(separator: ", ")
        report(Violation(invariant: .headroom, text: "\(new) after \(names)\n\(cluster.summary)"))
    }

    /// Returns what the status of the leader and of the servers says of the disks.
    private static func complaints(about cluster: ModelCluster) -> Set<String> {
        func isNearlyFull(_ disks: [ModelDisk]) -> Bool {
            10 * disks.reduce(0) { $0 + $1.space.free } <= disks.reduce(0) { $0 + $1.hardware.size }
        }
        var complaints: Set<String> = []
        for disk in cluster.disks {
            if disk.isBelowFloor { complaints.insert("\(disk.name) is full") }
            if disk.isBelowFloor || isNearlyFull([disk]) {
                complaints.insert("\(disk.name) is nearly full")
            }
            if isNearlyFull(disk.server.disks.filter { $0.hardware.type == disk.hardware.type }) {
                complaints.insert(
                    "\(disk.server.url) is nearly out of \(DiskTypeName.shown(disk.hardware.type)) space"
                )
            }
        }
        return complaints
    }
}
