import Model
package import ReplicaControl

/// The slots and the space that a volume server reports, and what its replicas take of them.
package struct ServerStorage {
    /// What some replicas take.
    package struct Usage {
        package fileprivate(set) var volumes = 0
        /// Thin replicas and names volumes take no slot.
        fileprivate(set) var slots = 0
        /// The total size of the replicas' own files.
        fileprivate(set) var bytes: UInt64 = 0

        /// Returns `nil` if no replica is left.
        fileprivate func adding(_ replica: ReportedReplica, times sign: Int) -> Usage? {
            let sum = Usage(
                volumes: volumes + sign, slots: slots + (replica.takesSlot ? sign : 0),
                bytes: bytes &+ replica.localSize &* UInt64(truncatingIfNeeded: sign))
            return sum.volumes > 0 ? sum : nil
        }
    }

    /// The cap on the number of slots that a server reports for one disk type.
    static let slotLimit = 1 << 24

    /// The number of slots, each of which holds one volume, by disk type.
    package private(set) var maxVolumes: [String: Int] = [:]
    /// The total and free space, by disk type.
    package private(set) var diskSpace: [String: DiskSpace] = [:]
    /// What the replicas take, by disk type.
    package private(set) var usage: [String: Usage] = [:]
    /// The maximum number of volumes per directory, by ``VolumeInfo/diskID``.
    private(set) var directorySlots: [UInt32: DirectorySlots] = [:]
    private(set) var rooms: [UInt32: DirectoryRoom] = [:]
    private(set) var directoryUsage: [UInt32: Usage] = [:]

    /// Applies a heartbeat, and returns whether the disk types or the nearly full directories changed.
    ///
    /// SeaweedFS reports 0 slots while it does not know the count yet, so the previous count is kept
    /// unless `isZeroExact`.
    mutating func update(_ heartbeat: Heartbeat, isZeroExact: Bool) -> Bool {
        var hasChanged = false
        if !heartbeat.maxVolumes.isEmpty {
            var slots: [String: Int] = [:]
            for (type, count) in heartbeat.maxVolumes {
                let type = LayoutKey.canonical(type)
                let counted =
                    count > 0 || isZeroExact
                    ? min(max(0, count), Self.slotLimit) : (maxVolumes[type] ?? 0)
                slots[type] = min((slots[type] ?? 0) + counted, Self.slotLimit)
            }
            hasChanged = Set(slots.keys) != Set(maxVolumes.keys)
            maxVolumes = slots
        }
        if !heartbeat.directorySlots.isEmpty {
            hasChanged =
                hasChanged
                || heartbeat.rooms.contains {
                    $1.isNearlyFull != (rooms[$0]?.isNearlyFull ?? false)
                }
            directorySlots = heartbeat.directorySlots
            rooms = heartbeat.rooms
        }
        if !heartbeat.diskSpace.isEmpty {
            diskSpace = Dictionary(
                heartbeat.diskSpace.map { (LayoutKey.canonical($0.key), $0.value) }
            ) { first, _ in first }
        }
        return hasChanged
    }

    /// Counts a replica with a `sign` of 1, and takes that back with -1.
    mutating func count(_ replica: ReportedReplica, times sign: Int) {
        let type = LayoutKey.canonical(replica.info.diskType)
        let disk = replica.info.diskID
        usage[type] = (usage[type] ?? Usage()).adding(replica, times: sign)
        directoryUsage[disk] = (directoryUsage[disk] ?? Usage()).adding(replica, times: sign)
    }

    /// Returns the numbers of the directories of a disk type, in no order.
    func directories(_ diskType: String) -> [UInt32] {
        directorySlots.compactMap { LayoutKey.canonical($1.diskType) == diskType ? $0 : nil }
    }

    /// Returns the size at which volumes are full on these disks; `nil` if theirs is unknown.
    func preferredVolumeSize(_ diskType: String) -> UInt64? {
        guard let total = diskSpace[diskType]?.total, total > 0 else { return nil }
        return VacuumReserve.volumeSize(
            onDiskOf: total / UInt64(max(1, directories(diskType).count)))
    }
}
