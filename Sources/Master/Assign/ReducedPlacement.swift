import Allocation
import Cluster
import Model

/// Decides whether a layout takes new files with one replica fewer, because a server cannot take its own.
///
/// The reason does not matter, except that a cluster whose servers all fill up is never reduced.
///
/// The volumes keep their replication setting, so they get the missing replica when the server
/// returns. If only one of a machine's ``DiskServers`` is left, it takes files alone, but only after
/// the operator has run `weed volume degrade`.
struct ReducedPlacement {
    let topology: Topology
    let layout: LayoutKey

    /// The reduced setting by which new volumes are placed, or `nil` if the layout's own applies.
    var placement: ReplicaPlacement? {
        let full = layout.replication
        if full.copies > 1, isDegraded, topology.whyImpossible(full) == nil { return .single }
        guard topology.allowsFewerReplicas, let reduced = full.withOneFewer
        else { return nil }
        let candidates = Candidates(topology, layout)
        guard !full.fits(on: candidates.able(despite: [.reservation])), candidates.couldMeet(full)
        else { return nil }
        guard full.fits(on: candidates.able(despite: [.reservation, .room])) else { return reduced }
        let roomy = candidates.able(despite: [.reservation]).filter(hasPlentyOfRoom)
        return reduced.fits(on: roomy) ? reduced : nil
    }

    /// Returns whether a server is far from both its limits, that of its space and that of its slots.
    private func hasPlentyOfRoom(_ server: ServerNode) -> Bool {
        let type = layout.diskType
        let slots = server.storage.maxVolumes[type] ?? 0
        let hasSlots =
            (slots - server.takenSlots(type)) * 5 > slots || UsableSpace.mayAddSlots(server, type)
        return hasSlots && !server.roomyDisks(type).isEmpty
    }

    /// Whether the operator has let the last working disk take files alone.
    private var isDegraded: Bool {
        guard topology.servers.values.contains(where: { $0.ownDiskFailure != nil }) else {
            return false
        }
        let disks = DiskServers(topology)
        // With two replicas, only `weed volume degrade` begins a reduction. If one has begun, we need
        // not read every row of the catalog to learn whether that command has run.
        let hasBegun = layout.replication.copies == 2 && topology.reducedLayouts[layout] != nil
        return hasBegun ? disks.hasOneLeft : disks.isDegraded
    }
}

extension Topology {
    /// How long a layout stays reduced while the server that has returned catches up.
    ///
    /// Until it has caught up, no volume has all its replicas. Without this time, the leader would
    /// therefore create a volume for every bucket after every reboot.
    private static let catchUpSeconds: UInt64 = 30

    /// Returns the setting by which a layout's new volumes are placed.
    func placement(of layout: LayoutKey) -> ReplicaPlacement {
        guard reducedLayouts[layout] != nil else { return layout.replication }
        return ReducedPlacement(topology: self, layout: layout).placement ?? layout.replication
    }

    /// Lets a layout take files with one replica fewer, and returns `false` if that is not allowed.
    ///
    /// The result is also `true` if the layout is reduced already. Several assigns may have waited
    /// for the same growth, and each of them must try again.
    mutating func beginReduction(of layout: LayoutKey) -> Bool {
        guard ReducedPlacement(topology: self, layout: layout).placement != nil else {
            return false
        }
        if reducedLayouts.updateValue(now, forKey: layout) == nil { updateVolumes(of: layout) }
        return true
    }

    /// Ends the reduction of each layout that can get all its replicas again.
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

    /// Returns whether a layout stays reduced because none of its volumes has all replicas yet.
    ///
    /// `time` is the Unix second at which the layout last lacked a server.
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
