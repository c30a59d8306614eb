import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// Describes the cluster's health issues, with the commands that resolve them.
struct Advice {
    /// One issue of one replica.
    typealias Found = (volume: VolumeHealth, issue: VolumeIssue, url: String)

    let view: LeaderView
    let health: Health
    let unconvertedVolumes: [UnconvertedVolume]
    /// `host:port` of this master.
    let master: String
    let backups: BackupSchedules
    /// The volume that ``health`` describes, or `nil` if it describes the cluster.
    var only: VolumeID?
    /// Whether puts work, so that no step is urgent; see ``ServiceCheck/isWritable``.
    var isWritable = true

    init(_ leader: ClusterView.LeaderHealth, master: String, backups: BackupSchedules) {
        view = leader.view
        health = leader.health
        unconvertedVolumes = leader.unconvertedVolumes
        self.master = master
        self.backups = backups
    }

    func command(_ words: String) -> String { PrintedCommand.weed(words, master: master) }

    /// The effect of a failed disk, which endangers data if copies are missing.
    var effectOfFailedDisk: HealthIssue.Effect {
        health.count(.lost, .onlyStale, .underReplicated, .shardsMissing, .shardsLost) > 0
            ? .atRisk : .attention
    }

    /// Returns the sentences, each with a space at its end, that say how to bring back disconnected servers.
    ///
    /// The server of one disk cannot be started alone, and its machine restarts it.
    func restart(_ urls: [String]) -> String {
        let machines = Set(view.topology.servers.values.filter { $0.ownDisk != nil }.map(\.machine))
        let supervised = view.topology.catalog.directories.values.filter {
            $0.hasOwnServer && machines.contains($0.machine)
        }
        let own = urls.filter(Set(supervised.map(\.url)).contains)
        let others = urls.filter { !own.contains($0) }
        return (others.isEmpty ? "" : "Restart \(others.listed(5)). ")
            + (own.isEmpty
                ? ""
                : "The machine restarts \(own.listed(5)) by itself; if that fails, its log says why. ")
    }

    var remedies: Remedies<Topology> { Remedies(view.topology, view.scheduler, view.conditions) }

    /// Returns the job requests that resolve the volume's first issue of this kind.
    func commands(_ kind: VolumeIssue.Kind, of volume: VolumeHealth) -> [JobRequest] {
        volume.issues.first { $0.kind == kind }.map { remedies.commands(for: $0, of: volume) } ?? []
    }

    /// Returns the remedy for a volume and all examples that need the same.
    func remedy(_ kind: VolumeIssue.Kind, of volume: VolumeHealth) -> RemedyText? {
        let wanted = commands(kind, of: volume)
        // The advice for a blocked repair names one replication setting.
        let namesSetting = kind == .underReplicated && !volume.mayBeStale
        let alike = examples(kind).filter {
            (!namesSetting || $0.set.row.replication == volume.set.row.replication)
                && commands(kind, of: $0) == wanted
        }
        return RemedyText(self, kind, alike, wanted)
    }

    /// Returns the remedy for the first example that has one.
    func firstRemedy(_ kind: VolumeIssue.Kind) -> RemedyText? {
        examples(kind).first { !commands(kind, of: $0).isEmpty }.flatMap { remedy(kind, of: $0) }
    }

    /// Returns the repair of the examples that need nothing else.
    func repair(_ kind: VolumeIssue.Kind) -> RemedyText? {
        RemedyText(
            self, kind, examples(kind).filter { commands(kind, of: $0) == [.repair] }, [.repair])
    }

    func named(_ volumes: [VolumeHealth], _ kind: VolumeIssue.Kind) -> NamedVolumes {
        NamedVolumes(ids: volumes.map(\.set.id), total: health.count(kind))
    }

    /// Returns a sentence, without its full stop, whose command changes nothing.
    func inspection(of ids: NamedVolumes) -> String {
        "To see what is left: " + command("volume list \(ids)")
    }

    /// Formats a count with its noun and verb, such as `1 volume is` or `2 volumes are`.
    static func count(_ count: Int, _ noun: String, _ one: String, _ several: String) -> String {
        "\(Quantity.count(count, noun)) \(count == 1 ? one : several)"
    }

    /// Returns a bounded sample of the volumes with this kind of issue.
    func examples(_ kind: VolumeIssue.Kind) -> [VolumeHealth] {
        health.findings[kind]?.examples ?? []
    }

    /// Returns the affected replicas of the volumes in ``examples(_:)``.
    func replicas(_ kind: VolumeIssue.Kind) -> [Found] {
        examples(kind).flatMap { volume in
            volume.issues.filter { $0.kind == kind }.map { issue in
                (volume, issue, issue.directory.flatMap(volume.set.replica(in:))?.server.url ?? "")
            }
        }
    }

    /// Returns the longest time for which a volume with this issue has been missing a replica.
    func seconds(_ kind: VolumeIssue.Kind) -> Int64? {
        health.findings[kind]?.degradedSince.map { (view.conditions.now - $0).components.seconds }
    }

    /// Formats one line per reason with its volumes, the most frequent reason first.
    static func reasons(_ pairs: [(id: VolumeID, reason: String)]) -> [String] {
        Dictionary(grouping: pairs, by: \.reason)
            .sorted { ($1.value.count, $0.key) < ($0.value.count, $1.key) }
            .map { reason, pairs in "volume \(pairs.map(\.id).sorted().listed(8)): \(reason)" }
            .limited
    }
}
