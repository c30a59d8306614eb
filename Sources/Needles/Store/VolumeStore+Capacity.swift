import Model
import Locks

/// Counts how many more volumes each directory accepts (its free slots), and places new volumes.
extension VolumeStore {
    private struct Capacity {
        let reading: DirectorySpace.Reading
        let totals: DirectoryUsage.Totals
        /// The number of free slots.
        var free = 0
        /// The number of directories on the same file system.
        var sharers = 1

        /// The number of full replicas that are on their way from other directories.
        var arriving = 0

        var taken: Int { totals.taken - totals.withoutSlot + totals.shardSlots + arriving }

        /// The sort key for placement: the directory with the lowest value gets the next volume.
        ///
        /// It compares growing volumes per usable byte, first those of the same collection, which are
        /// busy at the same time. Ties go to more usable space, and then to fewer volumes.
        func load(for collection: String) -> (Double, Double, Double, Int) {
            // Round to 16 MiB. Directories on one disk are measured at slightly different times,
            // and should compare equal despite any writes in between.
            let bytes = Double(max(1, reading.usable >> 24)) / Double(sharers)
            let own = totals.growingByCollection[collection] ?? 0
            return (Double(own) / bytes, Double(totals.growing) / bytes, -bytes, taken)
        }
    }

    /// The baseline number of free slots (spare slots) that a directory without a fixed volume
    /// limit reports.
    ///
    /// It is enough for one batch of new volumes.
    private static let spareSlots = 8
    /// The usable bytes required per spare slot.
    private static let bytesPerSpareSlot: UInt64 = 16 << 20

    /// The volume limit of each directory, minus its failed and unmounted volumes.
    package var maxVolumesByDirectory: [Int] {
        let capacities = capacities()
        let count = capacities.reduce(0) { $0 + $1.totals.taken }
        let most = configuration.refusalOfNewVolume(at: count) == nil ? Int.max : 0
        return capacities.map { max(0, $0.taken + min($0.free, most) - $0.totals.unusable) }
    }

    /// The space and state of every directory.
    ///
    /// If `stallTimeout` is configured, this returns cached measurements, so that a stalled disk
    /// cannot block the caller. Otherwise it measures the disks first, and the measured free space
    /// may stop or resume writes.
    package var directoryStatuses: [DirectoryStatus] { readings().map(\.status) }

    /// The indexes of the usable directories, grouped by file system.
    package var fileSystems: [[Int]] { space.fileSystems }

    /// Makes room for a small file in each directory whose disk is full; blocks.
    package func releaseReserves() {
        let responsive = fileSystems.joined().filter { !workers[$0].isStalled }
        _ = finish(in: responsive) { [space] in space.gates[$0].makeRoom(for: 0) }
    }

    private func readings() -> [DirectorySpace.Reading] {
        // A store with a stall timeout is called from event loops, which must not wait for a disk.
        // It uses the measurements that are taken every second.
        if configuration.stallTimeout == nil { space.measureAll() }
        return space.readings
    }

    private func capacities() -> [Capacity] {
        var capacities = zip(readings(), space.usage.totals(fullSize: max(1, volumeSizeLimit)))
            .map { Capacity(reading: $0, totals: $1) }
        for (id, move) in table.state.withLock({ $0.moves })
        where move.needsSlot && directory(of: id) != move.target {
            capacities[move.target].arriving += 1
        }
        let closed = closedDirectories
        for members in space.fileSystems {
            var automatic: [Int] = []
            for number in members {
                capacities[number].sharers = members.count
                // A directory that would refuse a volume reports no free slots, because each failed
                // creation costs the master a volume id.
                guard capacities[number].reading.status.problem == nil,
                    !closed.contains(directoryIDs[number])
                else { continue }
                let most = configuration.directories[number].maxVolumes
                let taken = capacities[number].taken
                if most == 0 {
                    automatic.append(number)
                } else {
                    capacities[number].free = most > 0 ? most - taken : VolumeStore.spare(taken)
                }
            }
            share(among: automatic, of: members, &capacities)
        }
        return capacities
    }

    /// Returns 8 to 15 free slots, such that `taken` plus the result changes only every 8 volumes.
    ///
    /// That sum is the reported volume limit, and each change of the limit costs a full heartbeat.
    private static func spare(_ taken: Int) -> Int { 2 * spareSlots - 1 - (taken + 7) % spareSlots }

    /// Divides the free slots of a file system among its directories with an automatic volume
    /// limit.
    ///
    /// `members` lists all directories of the file system. There is one slot for each additional
    /// full-size volume that fits. Most volumes never fill up, so a few slots are offered even if
    /// no full-size volume fits. The minimum free space setting still keeps the disk from filling.
    private func share(among automatic: [Int], of members: [Int], _ capacities: inout [Capacity]) {
        guard let usable = automatic.map({ capacities[$0].reading.usable }).max() else { return }
        let full = max(1, volumeSizeLimit)
        let claimed = members.reduce(0) { $0 + capacities[$1].totals.claimed }
        let fitting = Int(min((usable - min(claimed, usable)) / full, 1 << 24))
        let small = max(2, Int(clamping: usable / min(full, VolumeStore.bytesPerSpareSlot)))
        let taken = automatic.reduce(0) { $0 + capacities[$1].taken }
        let free = max(fitting, min(small, VolumeStore.spare(taken)))
        let emptiestFirst = automatic.sorted { capacities[$0].taken < capacities[$1].taken }
        for (rank, number) in emptiestFirst.enumerated() {
            let part = free / automatic.count + (rank < free % automatic.count ? 1 : 0)
            capacities[number].free = max(1, part)
        }
    }

    /// Chooses a directory of `diskType` with room for a new volume of `bytes`.
    ///
    /// It prefers disks that are neither crowded nor slow, then those that receive the fewest
    /// copies, and then the fewest growing volumes per usable byte.
    func chooseDirectory(
        _ diskType: String, _ bytes: UInt64, for collection: String = "", needsSlot: Bool = true
    )
        throws(NeedleError) -> Int
    {
        let wanted = diskType == "hdd" ? "" : diskType
        var best: (number: Int, load: (Int, Int, Double, Double, Double, Int))?
        let receiving = table.state.withLock { state in
            state.incoming.map { state.slots[$0]?.directory }
        }
        var problems: [String] = []
        let names = configuration.settingNames
        for (number, capacity) in capacities().enumerated() {
            let directory = configuration.directories[number]
            guard directory.diskType == wanted else { continue }
            let isSlow = workers[number].monitor?.isSlow == true
            let (own, all, space, count) = capacity.load(for: collection)
            let load = (
                2 * capacity.reading.report.crowding(withReplicaOf: bytes) + (isSlow ? 1 : 0),
                receiving.count { $0 == number },
                own, all, space, count
            )
            if let problem = obstacle(in: number, capacity, bytes: bytes, needsSlot: needsSlot) {
                problems.append("\(directory.path): \(problem)")
            } else if best.map({ load < $0.load }) ?? true {
                best = (number, load)
            }
        }
        guard let best else {
            let why =
                problems.isEmpty
                ? "no directory of disk type \"\(diskType)\" (\(names.diskType))"
                : problems.joined(separator: "; ")
            throw .diskFull("no room for another volume: \(why)")
        }
        return best.number
    }

    /// Throws unless a directory can take a volume of `bytes`.
    func requireRoom(in number: Int, for id: VolumeID, bytes: UInt64, needsSlot: Bool)
        throws(NeedleError)
    {
        let path = configuration.directories[number].path
        if let problem = obstacle(
            in: number, capacities()[number], bytes: bytes, needsSlot: needsSlot)
        {
            throw .diskFull("no room for the \(bytes) bytes of volume \(id): \(path): \(problem)")
        }
    }

    private func obstacle(in number: Int, _ capacity: Capacity, bytes: UInt64, needsSlot: Bool)
        -> String?
    {
        let reading = capacity.reading
        let names = configuration.settingNames
        if let problem = reading.status.problem { return problem }
        if closedDirectories.contains(directoryIDs[number]) { return "is being drained" }
        if needsSlot, capacity.free <= 0 {
            return "holds \(capacity.taken) volumes, its \(names.maxVolumes)"
        }
        guard reading.usable < bytes else { return nil }
        return "\(reading.usable) of \(bytes) bytes are free above \(names.freeSpaceFloor)"
    }
}
