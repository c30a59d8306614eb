import Allocation
import Cluster
import Model
import Platform
import ReplicaControl

/// A request to create new volumes for a ``Layout`` (a group of volumes with equal settings).
package struct GrowthPlan: Sendable {
    var layout: LayoutKey { didSet { assert(layout.replication == oldValue.replication) } }
    package var constraint: PlacementConstraint
    var volumes: Int
    var preallocate: UInt64
    /// The free bytes that a server needs for each volume; nonzero when a volume is restored from a
    /// backup.
    package var bytes: UInt64
    /// The servers, as `host:port`, that must not get a replica.
    package var excluded: Set<String>
    /// Whether to leave out the servers whose disks are nearly full.
    var sparesFullDisks: Bool
    /// The id of the only volume, if a mirror asks for one of the other site's.
    var id: VolumeID?
    /// The setting that chooses the servers; see ``ReducedPlacement``.
    var placement: ReplicaPlacement
    /// Whether a client has named the replication; see ``VolumeRow/keepsOneCopy``.
    var isReplicationNamed: Bool

    package init(
        layout: LayoutKey, constraint: PlacementConstraint = PlacementConstraint(), volumes: Int,
        preallocate: UInt64 = 0, bytes: UInt64 = 0, excluded: Set<String> = [],
        sparesFullDisks: Bool = false, isReplicationNamed: Bool = false
    ) {
        self.layout = layout
        placement = layout.replication
        self.constraint = constraint
        self.volumes = volumes
        self.preallocate = preallocate
        self.bytes = bytes
        self.excluded = excluded
        self.sparesFullDisks = sparesFullDisks
        self.isReplicationNamed = isReplicationNamed
    }
}

extension MasterShared {
    /// See ``Topology/place(_:count:random:)``.
    mutating func place(_ plan: GrowthPlan, count: Int)
        -> (volumes: [PlannedVolume], refusal: PlacementRefusal?)
    {
        topology.place(plan, count: count, random: &picks)
    }
}

extension Layout {
    /// Whether every writable volume is nearly full and no growth was attempted recently.
    var wantsRoom: Bool { roomy == 0 && !isGrowthPaused }
}

extension MasterShared {
    /// How long the leader waits before it adds volumes to a layout that has too few, in case the
    /// layout's servers are only restarting.
    private static let fewVolumesGrace = Duration.seconds(30)

    /// Returns the layouts to grow ahead of demand, each with the number of volumes to create.
    mutating func layoutsToGrow(now: ContinuousClock.Instant) -> [(LayoutKey, Int)] {
        var wanting: [(LayoutKey, Int)] = []
        for index in topology.layouts.indices where topology.servesClients {
            topology.layouts[index].isGrowthPaused = false
            topology.layouts[index].uploads.endPeriod(now: now)
            let layout = topology.layouts[index]
            let count: Int
            if let fixed = topology.fixedVolumeCount(of: layout.key) {
                let missing = min(fixed, volumesWithinQuota(of: layout.key)) - layout.roomy
                count = layout.uploads.isInUse && isSettled(index, now: now) ? missing : 0
            } else {
                let added = isSettled(index, now: now) ? additionsForLoad(on: layout) : 0
                count = max(replacements(in: index, now: now), added)
            }
            if count > 0 { wanting.append((layout.key, count)) }
        }
        return wanting
    }

    /// Returns whether a layout has lost no volume lately, which may be back after a restart.
    private mutating func isSettled(_ index: Int, now: ContinuousClock.Instant) -> Bool {
        topology.layouts[index].timeSinceLoss(now: now).map { $0 >= Self.fewVolumesGrace } ?? true
    }

    /// Returns how many volumes a layout needs in place of those that have closed.
    ///
    /// Each layout counts its volumes that have room for more files. It gets new ones if this
    /// count is below half of its peak at an assign, and stays so for ``fewVolumesGrace``. An idle
    /// collection thus gets no empty volumes when its own are encoded. A layout whose volumes close
    /// by their age instead gets as many as are in demand.
    private mutating func replacements(in index: Int, now: ContinuousClock.Instant) -> Int {
        let layout = topology.layouts[index]
        guard !topology.isAging(layout.key) else { return layout.volumesInDemand - layout.roomy }
        guard layout.isShortOfVolumes, layout.wasUsedInShortage else {
            topology.layouts[index].endShortage()
            return 0
        }
        let since = layout.shortageStart ?? now
        topology.layouts[index].shortageStart = since
        guard now - since >= Self.fewVolumesGrace else { return 0 }
        topology.layouts[index].endShortage()
        topology.layouts[index].peakVolumesWithRoom = layout.roomy
        return layout.peakVolumesWithRoom - layout.roomy
    }

    /// Returns how many more volumes would spread a lasting load over more disks.
    private mutating func additionsForLoad(on layout: Layout) -> Int {
        let key = layout.key
        var busy = layout.uploads.busyVolumes
        guard busy > Double(layout.roomy) else { return 0 }
        if let window = topology.window(of: key) {
            // More volumes than this would each close by their age while they are still small.
            let bytes = layout.uploads.bytesPerSecond * Double(window)
            busy = min(busy, bytes / Double(max(1, Intake.smallSize(of: topology.volumeSizeLimit))))
        }
        let directories = topology.servers.values.reduce(0) {
            $0 + $1.openDirectories(key.diskType)
        }
        return GrowthRule.additions(
            toRoomy: layout.roomy,
            busy: min(Int(min(busy, Double(directories))), volumesWithinQuota(of: key)),
            copies: key.replication.copies, directories: directories,
            free: topology.free(key.diskType))
    }

    private mutating func volumesWithinQuota(of layout: LayoutKey) -> Int {
        let left = topology.collections.withState(of: layout.collection, topology.catalog.rules) {
            $0.bytesLeft
        }
        return GrowthRule.volumes(toHold: left, each: topology.volumeSizeLimit)
    }

    /// Returns the growth for an assign that has found no volume.
    mutating func growthPlan(for layout: LayoutKey, _ request: AssignRequest) -> GrowthPlan {
        var plan = GrowthPlan(
            layout: layout, constraint: request.constraint,
            volumes: volumeCount(for: layout, asked: request.volumes),
            preallocate: request.preallocate, sparesFullDisks: request.sparesFullDisks,
            isReplicationNamed: request.layout.namesReplication)
        plan.placement = topology.placement(of: layout)
        return plan
    }

    /// Returns a growth ahead of demand; a `count` of 0 selects the default number of volumes.
    mutating func growthPlan(aheadFor layout: LayoutKey, count: Int) -> GrowthPlan {
        var plan = GrowthPlan(
            layout: layout, volumes: volumeCount(for: layout, asked: count), sparesFullDisks: true)
        // No request is at hand, so the new volumes are for the same clients as their siblings.
        let siblings = topology.layouts.find(layout).map { topology.layouts[$0].volumes } ?? []
        plan.isReplicationNamed = siblings.contains { topology.singleCopyVolumes[$0] == .requested }
        plan.placement = topology.placement(of: layout)
        return plan
    }

    /// Returns the number of volumes to create; `asked` is 0 or less if the request names none.
    private mutating func volumeCount(for layout: LayoutKey, asked: Int) -> Int {
        let limit = volumesWithinQuota(of: layout)
        guard asked <= 0 else { return min(limit, asked) }
        if let fixed = topology.fixedVolumeCount(of: layout) { return min(limit, fixed) }
        // A cluster may have thousands of buckets, most of them small.
        guard !topology.isAging(layout),
            topology.catalog.buckets.owner(of: layout.collection) == nil
        else { return 1 }
        let others = topology.layouts.count { $0.volumeCount > 0 && $0.key != layout }
        let free = topology.free(layout.diskType)
        return min(
            limit, GrowthRule.volumes(copies: layout.replication.copies, free: free, others: others)
        )
    }

    /// The maximum number of servers named in an error.
    private static let namedServers = 20

    /// Explains why a disk type has fewer than `wanted` free slots; `nil` if it has enough.
    func shortage(for wanted: Int, _ diskType: String) -> String? {
        let free = topology.free(diskType)
        guard free < wanted else { return nil }
        return "only \(free) volumes left, not enough for \(wanted): \(whyFull(diskType))"
    }

    /// Explains why no server can take another volume of a disk type.
    func whyFull(_ diskType: String) -> String {
        // Only a few servers are named, and sorting thousands would hold the lock for too long.
        let servers =
            topology.servers.count > MasterShared.namedServers
            ? topology.servers.values : topology.sortedServers
        if servers.isEmpty {
            return "no volume server is connected" + (foreignClusterRefusal.map { "; \($0)" } ?? "")
        }
        return servers.lazy.map { $0.whyFull(diskType) }
            .listed(MasterShared.namedServers, separator: "; ")
    }
}
