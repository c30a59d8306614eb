internal import Model
internal import Platform
internal import Synchronization

/// Whether the disk of one directory has room for writes; the volumes of the directory share it.
final class SpaceGate: Sendable {
    private let isLow = Atomic(false)
    private let text = Mutex<String?>(nil)
    /// Bytes that may be written before the disk is measured again.
    private let allowance = Atomic(Int64.max)
    private let remeasure = Mutex<(@Sendable () -> Void)?>(nil)
    /// `nil` where none is kept.
    let reserve: ReserveFile?

    init(reserve: ReserveFile? = nil) { self.reserve = reserve }

    /// Why the volumes of the directory take no writes; `nil` when they do.
    ///
    /// One load of an atomic when there is room.
    var reason: String? {
        isLow.load(ordering: .relaxed) ? text.withLock { $0 } : nil
    }

    /// Takes note of the space there is; returns whether the gate opened or closed.
    ///
    /// One that closed stays so until there is a tenth more than the floor, so that it does not open and
    /// close with every write. `vacuumBytes` are added to the floor.
    func look(
        at path: String, total: UInt64, free: UInt64, floor: FreeSpaceFloor,
        vacuumBytes: UInt64? = nil, names: SettingNames = .properties
    ) -> Bool {
        let least = floor.bytes(of: total) + (vacuumBytes ?? 0)
        let enough = max(least, min(least.addingReportingOverflow(least / 10).partialValue, total))
        let setting =
            vacuumBytes.map {
                " (default: \(floor) plus \(shown($0)) to vacuum the largest volume)"
            }
            ?? "=\(floor)"
        return text.withLock { text in
            let wasLow = text != nil
            let low = free < least || wasLow && free < enough
            text =
                low
                ? "disk of \(path) has \(shown(free)) free, below \(names.freeSpaceFloor)"
                    + "\(setting): delete files and vacuum, or add space; writes resume when "
                    + "\(shown(enough)) are free"
                : nil
            isLow.store(low, ordering: .relaxed)
            return low != wasLow
        }
    }

    /// Closes the gate whatever the space is; returns whether it was open.
    func close(_ reason: String) -> Bool {
        text.withLock { text in
            text = reason
            return !isLow.exchange(true, ordering: .relaxed)
        }
    }

    /// Sets what measures the disk when the allowance is used up.
    func onExhaustion(_ body: @escaping @Sendable () -> Void) { remeasure.withLock { $0 = body } }

    /// Sets how much may be written before the next measurement.
    func allow(_ bytes: UInt64) { allowance.store(Int64(clamping: bytes), ordering: .relaxed) }

    /// Counts written bytes: a fast disk would be filled between two periodic measurements.
    func spend(_ bytes: UInt64) {
        guard allowance.wrappingSubtract(Int64(clamping: bytes), ordering: .relaxed).newValue < 0
        else { return }
        remeasure.withLock { $0 }?()
    }

    /// Releases the reserve file if the disk lacks room for `bytes` of deletes or of a compaction.
    ///
    /// Blocks.
    func makeRoom(for bytes: UInt64) {
        // uploads must not take what was released
        if reserve?.release(ifShortOf: bytes) == true { remeasure.withLock { $0 }?() }
    }

    private func shown(_ bytes: UInt64) -> String {
        bytes < 1 << 20 ? "\(bytes) bytes" : "\(bytes >> 20) MiB"
    }
}

/// The space of every directory of a store, and the gates that close when it runs out.
struct DirectorySpace: Sendable {
    /// One measurement of a directory.
    struct Reading {
        var status: DirectoryStatus
        /// Bytes that are to stay free.
        var floor: UInt64 = 0

        /// Bytes above the floor.
        var usable: UInt64 { status.free - min(floor, status.free) }

        /// The reading of a directory of whose disk nothing is known.
        fileprivate static func unusable(_ path: String, _ problem: String) -> Reading {
            Reading(status: DirectoryStatus(path: path, all: 0, used: 0, free: 0, problem: problem))
        }
    }

    /// The least that may be written between two measurements.
    private static let leastAllowance: UInt64 = 64 << 10

    private let configuration: StoreConfiguration
    private let table: VolumeStore.Table
    /// One for each directory, in their order.
    let gates: [SpaceGate]
    /// Why a directory could not be used when the server started; `nil` for those that are.
    let failures: [String?]
    /// Where a volume may lie that was not found, and why nobody knows; `nil` when every directory can
    /// be used.
    let outOfReach: String?
    /// The directories that were on a read-only file system at the start.
    let readOnly: Set<Int>
    /// The usable directories, grouped by file system.
    let fileSystems: [[Int]]

    init(
        _ configuration: StoreConfiguration, table: VolumeStore.Table, failures: [String?],
        readOnly: Set<Int>
    ) {
        self.configuration = configuration
        self.table = table
        self.failures = failures
        self.readOnly = readOnly
        let places = zip(configuration.directories, failures).compactMap { directory, failure in
            failure.map { "it may be in \(directory.path), which is \($0)" }
        }
        outOfReach = places.isEmpty ? nil : places.joined(separator: "; ")
        gates = configuration.directories.map { directory in
            SpaceGate(
                reserve: configuration.keepsReserveFile
                    ? ReserveFile(in: directory.path, on: configuration.disk) : nil)
        }
        var groups: [(id: UInt64?, members: [Int])] = []
        for number in failures.indices where failures[number] == nil {
            let id = configuration.disk.fileSystemID(at: configuration.directories[number].path)
            if id != nil, let known = groups.firstIndex(where: { $0.id == id }) {
                groups[known].members.append(number)
            } else {
                groups.append((id, [number]))
            }
        }
        fileSystems = groups.map(\.members)
        for members in fileSystems {
            for number in members {
                gates[number].onExhaustion { [self] in
                    if look(members, table.volumes).isChanged { table.changed() }
                }
            }
        }
    }

    /// Measures every disk; one reading for each directory, and whether a gate opened or closed.
    func look() -> (readings: [Reading], isChanged: Bool) {
        var readings = zip(configuration.directories, failures).map {
            Reading.unusable($0.path, $1 ?? "")
        }
        var isChanged = false
        let volumes = table.volumes
        for members in fileSystems {
            let found = look(members, volumes)
            for (number, reading) in zip(members, found.readings) { readings[number] = reading }
            isChanged = isChanged || found.isChanged
        }
        return (readings, isChanged)
    }

    /// Measures the directories of one file system.
    private func look(
        _ members: [Int], _ volumes: [Volume]
    ) -> (readings: [Reading], isChanged: Bool) {
        let isNeeded = members.contains { configuration.directories[$0].keepsRoomToVacuum }
        let vacuumBytes =
            isNeeded ? roomToVacuum(volumes.filter { members.contains(Int($0.diskID)) }) : 0
        var isChanged = false
        let readings = members.map { number -> Reading in
            let directory = configuration.directories[number]
            let (path, gate) = (directory.path, gates[number])
            let space: (total: UInt64, available: UInt64)
            do throws(DiskError) {
                space = try configuration.disk.space(at: path)
            } catch {
                return .unusable(path, error.description)
            }
            let floor = directory.freeSpaceFloor ?? configuration.freeSpaceFloor
            let extra =
                directory.keepsRoomToVacuum
                ? vacuumBytes + (gate.reserve?.missingBytes(of: space.total) ?? 0) : nil
            let flips =
                readOnly.contains(number) || configuration.disk.isReadOnly(at: path)
                ? gate.close(
                    "\(path) is on a read-only file system: its volumes serve reads only; make it "
                        + "writable and restart")
                : gate.look(
                    at: path, total: space.total, free: space.available, floor: floor,
                    vacuumBytes: extra, names: configuration.settingNames)
            isChanged = isChanged || flips
            let reading = Reading(
                status: DirectoryStatus(
                    path: path, all: space.total,
                    used: space.total - min(space.available, space.total),
                    free: space.available, problem: gate.reason),
                floor: floor.bytes(of: space.total) + (extra ?? 0))
            // a written byte lowers the free space and may raise the floor
            gate.allow(max(reading.usable / 2 / UInt64(members.count), Self.leastAllowance))
            return reading
        }
        return (readings, isChanged)
    }

    /// Bytes that the compaction of the largest volume needs, less what running ones have reserved.
    private func roomToVacuum(_ volumes: [Volume]) -> UInt64 {
        var (largest, reserved): (UInt64, UInt64) = (0, 0)
        for volume in volumes {
            let bytes = volume.compactedBytes
            largest = max(largest, bytes)
            if volume.state.withLock({ $0.isCompacting }),
                configuration.disk.exists(volume.paths.compaction)
            {
                reserved += bytes
            }
        }
        return largest - min(reserved, largest)
    }

    /// Whether periodic checkpoints may write to a directory: a released reserve is for freeing the disk.
    func takesCheckpoints(_ number: Int) -> Bool {
        !readOnly.contains(number)
            && (gates[number].reason == nil || gates[number].reserve?.isReleased != true)
    }

    /// Allocates the reserve files that are missing, where there is room.
    ///
    /// Blocks.
    func restoreReserves(_ readings: [Reading]) {
        for (gate, reading) in zip(gates, readings) where reading.status.problem == nil {
            gate.reserve?.allocate(total: reading.status.all, free: reading.status.free)
        }
    }
}

extension Volume {
    /// About what a file takes beside its content, in the data file and the index.
    static let recordOverhead: UInt64 = 128
    /// What an index takes for a file, with room for pages that are not full.
    private static let indexBytesPerFile: UInt64 = 48
    /// What the fingerprint of a file adds to that.
    private static let fingerprintBytesPerFile: UInt64 = 56

    /// About how many bytes a compaction writes: the live records and their index.
    var compactedBytes: UInt64 {
        state.withLock { state in
            let files = state.counts.files - min(state.counts.deletes, state.counts.files)
            let perFile =
                Volume.indexBytesPerFile + (state.tally == nil ? 0 : Volume.fingerprintBytesPerFile)
            return state.end - min(state.counts.deletedBytes, state.end) + files * perFile
        }
    }
}
