import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// Describes the disks of `weed server -eachDisk` by their directories, and what their loss would cost.
struct DiskAdvice {
    private let advice: Advice
    private let disks: DiskServers
    private let summary: ClusterSummary
    private let hosts: Set<String>
    /// The replicated volumes that depend on one machine; they are counted only if there are several.
    private let onOneMachine: Int

    /// Returns `nil` for a cluster without such disks.
    init?(_ advice: Advice, _ summary: ClusterSummary) {
        let topology = advice.view.topology
        disks = DiskServers(topology)
        guard !disks.all.isEmpty else { return nil }
        self.advice = advice
        self.summary = summary
        hosts = Set(topology.connectedServers.map(\.host))
        onOneMachine = hosts.count > 1 ? disks.countVolumesOnOneMachine() : 0
    }

    var issues: [HealthIssue] {
        [failed, sharedDevices, masterOnDataDisk, singleCopies, oneMachine].compactMap(\.self)
    }

    /// The losses that all stored data survives now.
    var survival: String {
        let health = advice.health
        if health.isWarmingUp { return "unknown until all disks have reported" }
        if health.count(.lost, .onlyStale, .underReplicated, .shardsMissing, .shardsLost) > 0 {
            return "perhaps no further loss: copies are missing"
        }
        if singleCopyCount > 0 {
            return
                "no loss of a disk: \(Advice.count(singleCopyCount, "volume", "has", "have")) one copy"
        }
        if summary.protection?.servers == 0 {
            return "no loss of a disk: encoded volumes have too many shards on one"
        }
        if !sharing.isEmpty { return "no loss of a disk: directories share a device" }
        if disks.hasOneLeft { return "no further loss: one disk is left" }
        if hosts.count == 1 { return "the loss of a disk, but not of the machine" }
        return onOneMachine == 0
            ? "the loss of a disk or of a machine" : "the loss of a disk, but not yet of a machine"
    }

    private var singleCopyCount: Int {
        summary.copies.filter { $0.copies == 1 && $0.ratio == nil && $0.isTiered != true }
            .reduce(0) { $0 + $1.volumes }
    }

    private func name(_ disk: DiskServers.Disk) -> String {
        hosts.count > 1 ? "\(disk.path) on \(disk.host)" : disk.path
    }

    private var failed: HealthIssue? {
        let lost = disks.all.filter { $0.failure != nil }
        guard let first = lost.first else { return nil }
        let stopsWrites = disks.hasOneLeft && !disks.isDegraded
        var remedy = ""
        if advice.health.count(.lost, .onlyStale) > 0 || lost.count == disks.all.count {
            remedy =
                "The other disks lack data, so bring back what you can before you replace any. "
        } else if stopsWrites, !summary.copies.isEmpty {
            remedy =
                "Reads go on, but writes need two disks. To go on with one copy: "
                + advice.command("volume degrade") + ". "
        } else if disks.isDegraded {
            remedy = "Writes go on with one copy. "
        }
        remedy +=
            "Mount the disk again, or a new, empty one in its place, and the missing copies are "
            + "restored without a command: see \"Replace a disk\" in the manual."
        return HealthIssue(
            stopsWrites ? .unwritable : advice.effectOfFailedDisk,
            lost.count == 1
                ? "The disk of \(name(first)) is out of service"
                : "\(lost.count) disks are out of service",
            reasons: lost.map { "\(name($0)): \($0.failure ?? "")" }.limited, remedy: remedy)
    }

    /// The groups of directories that are on one device.
    var sharing: [[DiskServers.Disk]] {
        Dictionary(grouping: disks.all.filter { $0.failure == nil }) { [$0.host, $0.own.device] }
            .values.filter { $0.count > 1 }.sorted { $0[0].url < $1[0].url }
    }

    private var sharedDevices: HealthIssue? {
        let lines = sharing.map { $0.map(name).listed(separator: " and ") + " are on one device" }
        guard !lines.isEmpty else { return nil }
        return HealthIssue(
            .note, "Directories on one device protect nothing", reasons: lines.limited,
            remedy: "All copies of a file may be on that device. This is enough for a trial; "
                + "otherwise give each directory a disk of its own.")
    }

    private var masterOnDataDisk: HealthIssue? {
        let shared = disks.all.filter { $0.own.holdsMaster && $0.failure == nil }
        guard !shared.isEmpty, sharing.isEmpty, hosts.count == 1 else { return nil }
        return HealthIssue(
            .note, "The master's state is on a data disk", reasons: shared.map(name).limited,
            remedy: "The loss of that disk stops the server until you follow \"The system disk is "
                + "lost\" in the manual. To avoid that, move `-master.dir` to another disk.")
    }

    private var singleCopies: HealthIssue? {
        guard singleCopyCount > 0, disks.all.count(where: { $0.failure == nil }) > 1 else {
            return nil
        }
        return HealthIssue(
            .note,
            Advice.count(singleCopyCount, "volume", "has", "have")
                + " one copy, which is lost with its disk",
            remedy: "To give all volumes two copies: "
                + advice.command("volume replication 001 -all"))
    }

    private var oneMachine: HealthIssue? {
        guard onOneMachine > 0, !advice.health.isWarmingUp else { return nil }
        let moves =
            advice.view.scheduler.settings.balanceInterval == nil
            ? "Balancing is off, so start their moves: " + advice.command("cluster balance -now")
            : "The leader moves replicas and shards to the other machines, if those have room."
        let encoded =
            summary.protection?.hosts == 0
            ? " Encoded volumes may need more parity for that: `weed help volume encode`." : ""
        return HealthIssue(
            .note, Advice.count(onOneMachine, "volume", "depends", "depend") + " on one machine",
            remedy: moves + encoded)
    }
}
