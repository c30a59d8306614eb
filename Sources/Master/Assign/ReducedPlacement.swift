import Allocation
import Cluster
import Model

/// Decides whether new files and buckets go on with one replica fewer, because a server is out.
///
/// A server is out if it is away, or takes no replicas, as when its disk is full or read-only. A lack
/// of slots does not count, since that is the operator's own limit.
///
/// The volumes keep their setting, so they get that replica when the server returns. The last of
/// a machine's ``DiskServers`` goes on alone, but only after an operator's command.
struct ReducedPlacement {
    let topology: Topology
    let layout: LayoutKey

    /// The setting by which new volumes are placed, or `nil` unless such a server rules out the full one.
    var placement: ReplicaPlacement? {
        let full = layout.replication
        if full.copies > 1, isDegraded, topology.whyImpossible(full) == nil { return .single }
        guard topology.allowsFewerReplicas, let reduced = full.withOneFewer
        else { return nil }
        let shortage = PassingShortage(topology, layout: layout)
        let unlinked = shortage.unlinkedServers
        let open = topology.servers.values.filter {
            $0.hasSlotSoon(layout.diskType) && unlinked[$0.key] == nil
        }
        guard full.fit(open.compactMap(\.facts?.location)) < full.copies,
            !unlinked.isEmpty || shortage.serverCause != nil || hasClosedServer(beside: reduced),
            topology.whyImpossible(full) == nil
        else { return nil }
        return reduced
    }

    /// Returns whether a server takes no replicas while the others have plenty of room.
    ///
    /// A cluster that fills up evenly thus keeps all its replicas to the end.
    private func hasClosedServer(beside reduced: ReplicaPlacement) -> Bool {
        let servers = topology.servers.values.filter { $0.maxVolumes[layout.diskType] != nil }
        guard servers.contains(where: { $0.isClosed(layout.diskType) }) else { return false }
        let roomy = servers.filter { !$0.roomyDisks(layout.diskType).isEmpty }
        return reduced.fit(roomy.compactMap(\.facts?.location)) == reduced.copies
    }

    private var isDegraded: Bool {
        guard topology.servers.values.contains(where: { $0.ownDiskFailure != nil }) else {
            return false
        }
        let disks = DiskServers(topology)
        // A reduction for two replicas can only have begun with that command, which spares reading all rows.
        let hasBegun = layout.replication.copies == 2 && topology.reducedLayouts[layout] != nil
        return hasBegun ? disks.hasOneLeft : disks.isDegraded
    }
}

extension Topology {
    /// How long a layout goes on while the server that has returned catches up.
    ///
    /// Otherwise every reboot would add a volume to every bucket.
    private static let catchUpSeconds: UInt64 = 30

    /// Returns the setting by which a layout's new volumes are placed.
    func placement(of layout: LayoutKey) -> ReplicaPlacement {
        guard reducedLayouts[layout] != nil else { return layout.replication }
        return ReducedPlacement(topology: self, layout: layout).placement ?? layout.replication
    }

    /// Has a layout go on with one replica fewer; returns `false` if it may not.
    ///
    /// Several assigns can have waited for the same growth, and each of them has to try again.
    mutating func beginReduction(of layout: LayoutKey) -> Bool {
        guard ReducedPlacement(topology: self, layout: layout).placement != nil else {
            return false
        }
        if reducedLayouts.updateValue(now, forKey: layout) == nil { updateVolumes(of: layout) }
        return true
    }

    /// Has the layouts that can get all their replicas again insist on them.
    mutating func endReductions() {
        for (layout, time) in reducedLayouts {
            if ReducedPlacement(topology: self, layout: layout).placement != nil {
                reducedLayouts[layout] = now
            } else if !awaitsCatchUp(of: layout, since: time) {
                reducedLayouts[layout] = nil
                updateVolumes(of: layout)
            }
        }
    }

    /// Returns whether a layout that last lacked a server at the Unix second `time` has no whole volume yet.
    private mutating func awaitsCatchUp(of layout: LayoutKey, since time: UInt64) -> Bool {
        let copies = layout.replication.copies
        guard (time...time + Self.catchUpSeconds).contains(now), connectedServers.count == copies,
            let index = layouts.find(layout)
        else { return false }
        return layouts[index].slots.allSatisfy { $0.servers.count < copies }
    }

    private mutating func updateVolumes(of layout: LayoutKey) {
        updateSoon(layouts.find(layout).map { layouts[$0].volumes.sorted() } ?? [])
    }
}
