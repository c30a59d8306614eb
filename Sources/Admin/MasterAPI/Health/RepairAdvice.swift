import Allocation
import Cluster
import Master
import Model
import ReplicaControl

/// Says how under-replicated volumes get their replicas back, by steps that are possible and needed.
struct RepairAdvice {
    let advice: Advice

    private var view: LeaderView { advice.view }

    /// Returns the servers that cannot write a volume, if no other one could take their replicas.
    private func irreplaceableServers(of volume: VolumeHealth) -> [String] {
        let unwritable = volume.set.leftovers.filter {
            $0.isUnwritable && $0.server.directories.count == 1
        }
        let holders = Set((volume.set.members + unwritable).map(\.server.key))
        let hasOther = view.topology.connectedServers.contains { !holders.contains($0.key) }
        return hasOther ? [] : unwritable.map(\.server.url)
    }

    /// Returns the remedy for under-replicated volumes, which miss the `stopped` servers.
    func completion(of volumes: [VolumeHealth], stopped: [String]) -> String {
        var remedy = advice.restart(stopped)
        if case let waited = volumes.map(irreplaceableServers), !waited.contains(where: \.isEmpty) {
            return remedy + "The replicas catch up by themselves once the disk of "
                + "\(Set(waited.joined()).sorted().listed(5)) takes writes again. "
                + "Otherwise replace it, or add a server."
        }
        if volumes.allSatisfy(\.mayBeStale) {
            remedy += "Start all volume servers."
        } else if let holder = view.conditions.lockHolder {
            remedy += "Repair is paused while \(holder) holds the admin lock."
        } else if advice.repair(.underReplicated) == nil {
            // No server can take a copy, so there is no repair to wait for.
            remedy += stopped.isEmpty ? "" : "Its replicas then catch up by themselves."
        } else if let delay = view.scheduler.settings.repairDelay {
            remedy +=
                "Repair starts automatically after a volume has been under-replicated for "
                + "\(Quantity.time(delay.components.seconds))."
        } else {
            remedy += "Automatic repair is disabled (-repairAfterSeconds=0)."
        }
        let repaired = view.scheduler.running.values.filter(\.kind.isRepair)
        if !repaired.isEmpty {
            remedy += " Now repairing volume \(repaired.map(\.volume).sorted().listed(8))."
        }
        let blocked = volumes.first { advice.commands(.underReplicated, of: $0) != [.repair] }
        if let repair = advice.repair(.underReplicated) {
            remedy +=
                " " + repair.offer("If the missing replicas are lost for good, repair now")
                + (blocked == nil ? "" : ".")
        }
        if let blocked { remedy += (remedy.isEmpty ? "" : " ") + unblocking(blocked) }
        return remedy
    }

    /// Says how much has two copies instead of three or more, as uploads have while a server is away.
    var bytesWithTwoCopies: [String] {
        let topology = view.topology
        var bytes: UInt64 = 0
        for entry in topology.volumes.values
        where entry.lookup.count == 2 && topology.layouts[entry.layout].key.replication.copies > 2 {
            bytes &+= entry.liveBytes
        }
        return bytes > 0 ? ["files with only two copies: \(Quantity.size(bytes))"] : []
    }

    /// Returns whether a volume waits for a disk that its running server reports as out of service.
    private func lacksFailedDisk(_ volume: VolumeHealth) -> Bool {
        let topology = view.topology
        guard !topology.servers.values.contains(where: \.lacksOwnDisk) else { return true }
        return volume.set.awaited.contains { replica in
            guard let row = topology.catalog.directories[replica.directory] else { return false }
            return topology.server(at: row.url)?.condition.problems.contains {
                $0.directory == row.path && [.failed, .unusable].contains($0.kind)
            } == true
        }
    }

    /// Returns the remedy for an under-replicated volume that a repair cannot complete.
    private func unblocking(_ volume: VolumeHealth) -> String {
        let shared = advice.remedy(.underReplicated, of: volume)
        let ids = (shared?.named.ids ?? [volume.set.id]).listed(8)
        let setting = volume.set.row.replication
        let lack = "No server can take a replica of volume \(ids) as \(setting) requires."
        guard let shared else { return "\(lack) If none returns, add one." }
        if volume.mayBeStale {
            return
                "These masters have not seen all replicas of volume \(ids), so the connected ones may "
                + "be stale, and are not copied. "
                + shared.offer("If the others are lost, go on without them")
        }
        guard case .setReplication = shared.commands.last else {
            return
                "An unlisted replica of volume \(ids) is in the way of the repair: keep or discard it first."
        }
        // A lower setting would outlast the outage, and the disk's own issue has a better command.
        if lacksFailedDisk(volume) { return "\(lack) Replace the disk that is out of service." }
        let absence = volume.state?.degradedSince.map { view.conditions.now - $0 } ?? .zero
        let canWait = advice.isWritable && ShortOutage.covers(absence, view)
        var unwritable = volume.set.leftovers.filter(\.isUnwritable).map(\.server.url)
        // A volume that was created during the fault has no replica on that disk.
        if unwritable.isEmpty, canWait {
            unwritable = view.topology.sortedServers.filter { server in
                server.condition.problems.contains { $0.kind == .unwritable }
            }.map(\.url)
        }
        guard unwritable.isEmpty else {
            return
                "\(lack) Make the disk of \(unwritable.listed(5)) writable again, or add a server."
        }
        // A reboot or a broken link must not cost a volume its replication, unless clients cannot wait.
        let isAway =
            volume.set.awaited.contains { $0.server == nil }
            || view.topology.connectedServers.contains(where: \.isOutOfContact)
        if canWait, isAway {
            return "If a server is lost for good, see \"Replace a machine\" in the manual."
        }
        return "\(lack) \(isAway ? "If the missing one is lost for good, add" : "Add") one. "
            + shared.offer("If you have no other, go on with the servers that are there")
            + ". Set \(setting) again when you have more."
    }
}
