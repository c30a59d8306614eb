import Allocation
import Cluster
import Master
import Model
import Pages
import ReplicaControl

/// Reports what the leader does, or cannot do, to keep room for uploads.
///
/// These are only notes, because uploads still succeed. If they fail, another issue says so.
struct SpaceIssues {
    let advice: Advice

    private var topology: Topology { advice.view.topology }

    var all: [HealthIssue] {
        [avoidedDisks, fillingDisks, lackOfSlots, unevenSpace, blockedSteps].compactMap(\.self)
    }

    /// The note about single disks, which the other disks of their server hide in its sum.
    private var avoidedDisks: HealthIssue? {
        let reasons = topology.sortedServers.filter {
            advice.fullDiskReasons(of: $0).isEmpty
        }.flatMap { server in
            server.nearlyFullDirectories.map { path, space in
                "\(server.url), \(path): \(Quantity.size(space.free)) of "
                    + "\(Quantity.size(space.total)) free"
            }
        }
        guard !reasons.isEmpty else { return nil }
        return HealthIssue(
            .note, Advice.count(reasons.count, "disk", "has", "have") + " little space left",
            reasons: reasons.limited,
            remedy: "New files go to other disks where possible. If another program has filled "
                + "the disk, free that space.")
    }

    /// The note about volumes that move early, and uploads that go to another disk type.
    private var fillingDisks: HealthIssue? {
        let servers = advice.view.scheduler.earlyMoves.servers.compactMap(topology.server)
        let diverted = topology.collections.divertedCollections(now: topology.now).compactMap {
            name -> String? in
            guard let rule = topology.catalog.rules.rule(for: name.text), let usual = rule[.disk],
                let other = rule[.moveTo]
            else { return nil }
            return
                "\(name.text.shellWord): recent uploads went to \(other), because \(usual) had no room"
        }
        guard !servers.isEmpty || !diverted.isEmpty else { return nil }
        let early = servers.map { "\($0.url): a disk has been filling, so volumes move early" }
        return HealthIssue(
            .note,
            "Files leave the disk type of their rule before -moveAfter"
                + (topology.catalog.rules.hasTierStep ? " or -tierAfter" : ""),
            reasons: (diverted + early.sorted()).limited,
            remedy: "Add disks of that type, or shorten that age; see "
                + advice.command("collection rules"))
    }

    /// The note about servers whose `-max` keeps them from using their free space.
    private var lackOfSlots: HealthIssue? {
        let reasons = topology.serversLackingSlots.map { $0.server.whyFull($0.diskType) }
        guard !reasons.isEmpty else { return nil }
        return HealthIssue(
            .note, "Uploads need new volumes, but servers with free space have no free slot",
            reasons: reasons.limited,
            remedy: "Raise their `-max`, or leave it out. Until then, closed volumes take files "
                + "again, which delays their expiry and their rule's steps.")
    }

    /// The note about free space that cannot be used, because the other replicas have no room.
    private var unevenSpace: HealthIssue? {
        let reasons = topology.serversLackingPartners.map {
            "\($0.server.url) has free \(DiskTypeName.shown($0.diskType)) space"
        }
        // No move makes up for a disk that is out of service.
        guard !reasons.isEmpty, !topology.servers.values.contains(where: \.hasFailingDisk) else {
            return nil
        }
        return HealthIssue(
            .note, "Too few servers have free space for all replicas of a new volume",
            reasons: reasons.limited,
            remedy: "Add disks to the other servers, or even out the space: "
                + advice.command("cluster balance -now"))
    }

    /// The note about volumes that cannot be moved, encoded or tiered as their rule says.
    private var blockedSteps: HealthIssue? {
        let blocked = advice.view.scheduler.blockedSteps
        guard !blocked.isEmpty else { return nil }
        return HealthIssue(
            .note,
            "\(Advice.count(blocked.count, "volume", "is", "are")) due for a blocked step of a rule",
            reasons: blocked.map { "volume \($0.volume): \($0.reason)" }.limited,
            remedy: "Unless it ends by itself, remove the obstacle, or change the rule; see "
                + advice.command("collection rules"))
    }
}
