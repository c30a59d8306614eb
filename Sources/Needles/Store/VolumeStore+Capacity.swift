internal import Model
internal import Synchronization

/// How many more volumes each directory takes, and which one gets the next.
extension VolumeStore {
    /// The state of one directory.
    private struct Capacity {
        let reading: DirectorySpace.Reading
        /// Volumes in it, in any state.
        var taken = 0
        /// Those of them that may still grow.
        var growing = 0
        /// Bytes that they may still grow by.
        var claimed: UInt64 = 0
        /// More volumes that it takes.
        var free = 0
        /// Directories on its file system.
        var sharers = 1

        /// Growing volumes for each usable byte; the lowest gets the next volume.
        var load: (Double, Double, Int) {
            // in whole steps, or the writes between two readings of one disk would break ties
            let bytes = Double(max(1, reading.usable >> 24)) / Double(sharers)
            return (Double(growing) / bytes, -bytes, taken)
        }
    }

    /// Free slots that a directory without a fixed limit offers at least: one growth of a master.
    private static let spareSlots = 8
    /// Usable bytes for each of these slots.
    private static let bytesPerSpareSlot: UInt64 = 16 << 20

    /// How many volumes each directory may hold, beside those that cannot be used, in the order of
    /// ``VolumeInfo/diskID``.
    public var maxVolumesByDirectory: [Int] {
        let unusable = table.state.withLock { state in
            state.slots.values.reduce(into: [Int: Int]()) { counts, slot in
                switch slot {
                case .failed(let directory, _, _), .unmounted(let directory, _):
                    counts[directory, default: 0] += 1
                default: break
                }
            }
        }
        return capacities().enumerated().map { number, capacity in
            max(0, capacity.taken + capacity.free - unusable[number, default: 0])
        }
    }

    /// Space of every directory, looked at now.
    ///
    /// Volumes of a directory whose space has run out, or has come back, take no writes, or take them
    /// again, from here on.
    public var directoryStatuses: [DirectoryStatus] { readings().map(\.status) }

    /// The indexes of the usable directories, grouped by file system.
    package var fileSystems: [[Int]] { space.fileSystems }

    private func readings() -> [DirectorySpace.Reading] {
        // A server does not wait for a disk here: each directory is measured every second.
        if configuration.stallTimeout == nil { space.measureAll() }
        return space.readings
    }

    private func capacities() -> [Capacity] {
        var capacities = readings().map { Capacity(reading: $0) }
        let full = max(1, volumeSizeLimit)
        for slot in table.state.withLock({ Array($0.slots.values) }) {
            capacities[slot.directory].taken += 1
            let size: UInt64? =
                switch slot {
                case .open(let volume): volume.isReadOnly ? nil : volume.info.size
                case .opening: 0
                case .failed, .deleting, .unmounted: nil
                }
            guard let size, size < full else { continue }
            capacities[slot.directory].growing += 1
            capacities[slot.directory].claimed += min(full - size, 1 << 44)
        }
        let closed = closedDirectories
        for members in space.fileSystems {
            var automatic: [Int] = []
            for number in members {
                capacities[number].sharers = members.count
                // a master that knows it does not ask in vain, which costs a volume id each time
                guard capacities[number].reading.status.problem == nil,
                    !closed.contains(directoryIDs[number])
                else { continue }
                let (most, taken) = (
                    configuration.directories[number].maxVolumes, capacities[number].taken
                )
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

    /// 8 to 15 slots, so that the total changes in steps: each change costs a full heartbeat.
    private static func spare(_ taken: Int) -> Int { 2 * spareSlots - 1 - (taken + 7) % spareSlots }

    /// Divides the slots of a file system among its directories that go by the free space.
    ///
    /// There are as many as fit when every volume is full. Most volumes never fill up, though, so while
    /// bytes are free there are always some slots: the floor protects the disk, not their number.
    private func share(among automatic: [Int], of members: [Int], _ capacities: inout [Capacity]) {
        guard let usable = automatic.map({ capacities[$0].reading.usable }).max() else { return }
        let full = max(1, volumeSizeLimit)
        let claimed = members.reduce(0) { $0 + capacities[$1].claimed }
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

    /// The directory for a volume that comes with `bytes`: volumes are spread over the directories in
    /// proportion to their usable bytes.
    func chooseDirectory(_ diskType: String, _ bytes: UInt64) throws(NeedleError) -> Int {
        let wanted = diskType == "hdd" ? "" : diskType
        var best: (number: Int, load: (Int, Double, Double, Int))?
        var problems: [String] = []
        let names = configuration.settingNames
        for (number, capacity) in capacities().enumerated() {
            let directory = configuration.directories[number]
            guard directory.diskType == wanted else { continue }
            let reading = capacity.reading
            let isSlow = workers[number].monitor?.isSlow == true
            let load = (isSlow ? 1 : 0, capacity.load.0, capacity.load.1, capacity.load.2)
            if let problem = reading.status.problem {
                problems.append("\(directory.path): \(problem)")
            } else if closedDirectories.contains(directoryIDs[number]) {
                problems.append("\(directory.path): is being drained")
            } else if capacity.free <= 0 {
                problems.append(
                    "\(directory.path): holds \(capacity.taken) volumes, its \(names.maxVolumes)")
            } else if reading.usable < bytes {
                problems.append(
                    "\(directory.path): \(reading.usable) of \(bytes) bytes are free above "
                        + names.freeSpaceFloor)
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
}
