import Log
import Model
import Platform
import Locks

/// Stops writes to the volumes of one directory while its disk is low on space or fails writes.
final class SpaceGate: Sendable {
    /// The most bytes that ``overdraw(_:)`` allows while the gate stays closed.
    private static let overdraftLimit: UInt64 = 2 << 20

    private let isLow = Atomic(false)
    /// The bytes that ``overdraw(_:)`` still allows.
    private let overdraft = Mutex<UInt64>(0)
    private let text = Mutex<String?>(nil)
    /// Bytes that may be written before the disk is measured again.
    private let allowance = Atomic(Int64.max)
    private let remeasure = Callback<Void, Void>()
    let reserve: ReserveFile?

    init(reserve: ReserveFile? = nil) { self.reserve = reserve }

    /// The reason why writes are refused, or `nil` if the gate is open.
    ///
    /// Checking an open gate takes no lock.
    var reason: String? {
        isLow.load(ordering: .relaxed) ? text.withLock { $0 } : nil
    }

    /// Applies a measurement of free space, and returns whether the gate opened or closed.
    ///
    /// The gate closes when free space falls below `floor` plus `vacuumBytes`. To avoid flapping,
    /// it reopens only at 10% above that sum.
    func update(
        at path: String, total: UInt64, free: UInt64, floor: FreeSpaceFloor,
        vacuumBytes: UInt64? = nil, names: SettingNames = .properties
    ) -> Bool {
        let least = floor.bytes(of: total) + (vacuumBytes ?? 0)
        let enough = max(least, min(least.addingReportingOverflow(least / 10).partialValue, total))
        let setting =
            vacuumBytes.map {
                " (default: \(floor) plus \(shown($0)) to delete files and vacuum)"
            }
            ?? "=\(floor)"
        return text.withLock { text in
            let wasLow = text != nil
            let low = free < least || (wasLow && free < enough)
            text =
                low
                ? "disk of \(path) has \(shown(free)) free, below \(names.freeSpaceFloor)"
                    + "\(setting): delete files and vacuum, or add space; writes resume when "
                    + "\(shown(enough)) are free"
                : nil
            overdraft.withLock { $0 = min(wasLow && low ? $0 : Self.overdraftLimit, free / 4) }
            isLow.store(low, ordering: .relaxed)
            return low != wasLow
        }
    }

    /// Closes the gate unconditionally, and returns whether it was open.
    func close(_ reason: String) -> Bool {
        text.withLock { text in
            text = reason
            overdraft.withLock { $0 = 0 }
            return !isLow.exchange(true, ordering: .relaxed)
        }
    }

    /// Returns whether a write may pass the closed gate; see ``NeedleContent/mayOverdraw``.
    func overdraw(_ bytes: UInt64) -> Bool {
        overdraft.withLock { left in
            guard bytes <= left else { return false }
            left -= bytes
            return true
        }
    }

    /// Sets or removes the callback that measures the disk when the allowance is used up.
    func onExhaustion(_ body: (@Sendable () -> Void)?) { remeasure.set(body) }

    /// Sets how much may be written before the next measurement.
    func allow(_ bytes: UInt64) { allowance.store(Int64(clamping: bytes), ordering: .relaxed) }

    /// Subtracts `bytes` from the allowance, and measures the disk again if the allowance runs out.
    ///
    /// Periodic measurements alone are not enough, because a fast disk can fill up between them.
    func spend(_ bytes: UInt64) {
        guard allowance.wrappingSubtract(Int64(clamping: bytes), ordering: .relaxed).newValue < 0
        else { return }
        remeasure()
    }

    /// Makes room for deletes or a compaction by removing the ``ReserveFile``, if fewer than
    /// `bytes` are free.
    ///
    /// Blocks on the disk.
    func makeRoom(for bytes: UInt64) {
        // Measure again at once, so that the gate keeps uploads out of the released space.
        if reserve?.release(ifShortOf: bytes) == true { remeasure() }
    }

    private func shown(_ bytes: UInt64) -> String {
        bytes < 1 << 20 ? "\(bytes) bytes" : "\(bytes >> 20) MiB"
    }
}

/// Measures the free space of a store's directories, and opens or closes their ``SpaceGate``s.
struct DirectorySpace: Sendable {
    /// One measurement of a directory.
    struct Reading {
        var status: DirectoryStatus
        /// The number of bytes that must stay free.
        var floor: UInt64 = 0

        /// The free bytes above the floor.
        var usable: UInt64 { status.free - min(floor, status.free) }
        /// What the floor includes for vacuums; `nil` if an operator has set the floor.
        var reserve: VacuumReserve?
        /// Whether nothing but a lack of space can keep the directory from taking writes.
        var isSound = false
        /// The space that running compactions have taken on the file system.
        var borrowed: UInt64 = 0

        var report: SpaceReport {
            guard isSound else { return SpaceReport() }
            return SpaceReport(
                total: status.all, free: status.free, usable: status.problem == nil ? usable : 0,
                reserve: reserve, borrowed: min(borrowed, status.used))
        }

        /// Returns the reading of a directory that could not be measured.
        fileprivate static func unusable(_ path: String, _ problem: String) -> Reading {
            Reading(status: DirectoryStatus(path: path, all: 0, used: 0, free: 0, problem: problem))
        }
    }

    /// The raw result of measuring a directory.
    private struct Sample {
        var total: UInt64 = 0
        var available: UInt64 = 0
        var isReadOnly = false
        /// The verdict of the directory's ``WriteProbe``.
        var writeFailure: String?
        var reserve = VacuumReserve()
        /// The space that running compactions have already taken.
        var compacting: UInt64 = 0
        /// The space for the deletes that precede a compaction; see ``SpaceNeeds/Deletes``.
        var deletes: UInt64 = 0
        /// The bytes needed to restore the reserve file.
        var missingReserve: UInt64 = 0
    }

    private final class Latest: Sendable {
        /// Indexed by directory; a sample is `nil` if the directory could not be measured.
        let state: Mutex<(samples: [Sample?], readings: [Reading])>

        init(_ readings: [Reading]) { state = Mutex((readings.map { _ in nil }, readings)) }
    }

    /// The minimum number of bytes that may be written between two measurements.
    private static let minimumAllowance: UInt64 = 64 << 10

    private let configuration: StoreConfiguration
    private let table: VolumeStore.Table
    private let workers: [DirectoryWorkers]
    private let latest: Latest
    let usage: DirectoryUsage
    /// The gates, indexed by directory.
    let gates: [SpaceGate]
    /// The startup error of each directory; `nil` for a usable one.
    let failures: [String?]
    /// The text that tells a client which unusable directories may hold a volume that was not
    /// found.
    ///
    /// It is `nil` if all directories are usable.
    let outOfReach: String?
    /// The indexes of the directories that were on a read-only file system at startup.
    let readOnly: Set<Int>
    /// The usable directories, grouped by file system.
    let fileSystems: [[Int]]

    init(
        _ configuration: StoreConfiguration, table: VolumeStore.Table, failures: [String?],
        readOnly: Set<Int>, workers: [DirectoryWorkers]
    ) {
        self.workers = workers
        latest = Latest(
            zip(configuration.directories, failures).map { .unusable($0.path, $1 ?? "") })
        self.configuration = configuration
        self.table = table
        usage = DirectoryUsage(table, configuration)
        self.failures = failures
        self.readOnly = readOnly
        let places = zip(configuration.directories, failures).compactMap { directory, failure in
            failure.map { "it may be in \(directory.path), which is \($0)" }
        }
        outOfReach = places.isEmpty ? nil : places.joined(separator: "; ")
        gates = zip(configuration.directories, workers).map { directory, workers in
            SpaceGate(
                reserve: configuration.keepsReserveFile
                    ? ReserveFile(in: directory.path, on: workers.disk) : nil)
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
        for number in fileSystems.joined() {
            gates[number].onExhaustion { [self] in measure(number) }
        }
    }

    /// The latest reading of each directory; never blocks.
    var readings: [Reading] {
        let withdrawn = table.state.withLock { $0.slots.failures }
        return latest.state.withLock { $0.readings }.enumerated().map { number, reading in
            if let failure = withdrawn[number] { return .unusable(reading.status.path, failure) }
            guard let stall = workers[number].monitor?.stall else { return reading }
            let old = reading.status
            var stalled = reading
            stalled.status = DirectoryStatus(
                path: old.path, all: old.all, used: old.used, free: old.free, problem: stall)
            stalled.isSound = false
            return stalled
        }
    }

    /// Measures every directory, blocking on each disk.
    func measureAll() {
        for number in fileSystems.joined() { measure(number) }
    }

    /// Measures one directory, and opens or closes the gates of its file system.
    ///
    /// Blocks, but touches no other directory.
    func measure(_ number: Int) {
        guard let members = fileSystems.first(where: { $0.contains(number) }) else { return }
        let found = Result { () throws(DiskError) in try takeSample(number) }
        let isChanged = latest.state.withLock { state in
            switch found {
            case .success(let sample):
                state.samples[number] = sample
                for other in members {
                    state.samples[other]?.total = sample.total
                    state.samples[other]?.available = sample.available
                }
            case .failure(let error):
                state.samples[number] = nil
                state.readings[number] = .unusable(
                    configuration.directories[number].path, error.description)
            }
            let samples = members.compactMap { state.samples[$0] }
            let reserve = VacuumReserve(sharedBy: samples.map(\.reserve))
            let borrowed = samples.reduce(0) { $0 + $1.compacting }
            let vacuumBytes =
                reserve.replica - min(reserve.replica, borrowed)
                + reserve.shards + samples.reduce(0) { $0 + $1.deletes }
            var isChanged = false
            for other in members {
                guard let sample = state.samples[other] else { continue }
                let reason = gates[other].reason
                var (reading, flips) = updateGate(other, sample, vacuumBytes: vacuumBytes)
                if configuration.directories[other].keepsRoomToVacuum { reading.reserve = reserve }
                reading.borrowed = borrowed
                flips =
                    flips
                    || reading.report.isNearlyFull != state.readings[other].report.isNearlyFull
                // Announce under the lock, so that no heartbeat has the new reading without the
                // volumes that it affects.
                if gates[other].reason != reason { table.announceAll(in: other) }
                // Allow only half of the usable space. A write can count twice, because it also
                // raises the space kept free for compacting the largest volume.
                gates[other].allow(
                    max(reading.usable / 2 / UInt64(members.count), Self.minimumAllowance))
                state.readings[other] = reading
                isChanged = isChanged || flips
            }
            return isChanged
        }
        if isChanged { table.changed() }
    }

    private func takeSample(_ number: Int) throws(DiskError) -> Sample {
        let directory = configuration.directories[number]
        let disk = workers[number].disk
        var sample = Sample()
        let needs = usage.totals()[number]
        for volume in table.volumes(needs.compacting, in: number)
        where disk.exists(volume.paths.compaction) {
            sample.compacting += volume.compactedBytes
        }
        let space = try disk.space(at: directory.path)
        sample.total = space.total
        sample.available = space.available
        sample.deletes = needs.deletes.bytes
        sample.reserve = VacuumReserve(
            compaction: needs.largestCompaction, decoding: needs.largestDecoding,
            shards: needs.largestShardSet,
            volumeSize: VacuumReserve.volumeSize(onDiskOf: space.total))
        sample.isReadOnly = readOnly.contains(number) || disk.isReadOnly(at: directory.path)
        sample.writeFailure = workers[number].monitor?.health.writes.failure
        if directory.keepsRoomToVacuum {
            sample.missingReserve = gates[number].reserve?.missingBytes(of: space.total) ?? 0
        }
        return sample
    }

    /// Sets the gate of a directory; returns its reading, and whether the gate opened or closed.
    private func updateGate(_ number: Int, _ sample: Sample, vacuumBytes: UInt64) -> (Reading, Bool)
    {
        let directory = configuration.directories[number]
        let path = directory.path
        let gate = gates[number]
        let floor = directory.freeSpaceFloor ?? configuration.freeSpaceFloor
        let extra = directory.keepsRoomToVacuum ? vacuumBytes + sample.missingReserve : nil
        let least = floor.bytes(of: sample.total) + (extra ?? 0)
        // A lack of space explains failed writes, and has its own remedy.
        let writeFailure = sample.available < least ? nil : sample.writeFailure
        let flips =
            if sample.isReadOnly {
                gate.close(
                    "\(path) is on a read-only file system: its volumes serve reads only; make it "
                        + "writable and restart")
            } else if let writeFailure {
                gate.close(writeFailure)
            } else {
                gate.update(
                    at: path, total: sample.total, free: sample.available, floor: floor,
                    vacuumBytes: extra, names: configuration.settingNames)
            }
        var status = DirectoryStatus(
            path: path, all: sample.total, used: sample.total - min(sample.available, sample.total),
            free: sample.available, problem: gate.reason)
        status.failsWrites = writeFailure != nil
        let isSound = !sample.isReadOnly && writeFailure == nil
        return (Reading(status: status, floor: least, isSound: isSound), flips)
    }

    /// Makes one call to a directory's disk, so that its monitor can notice a stall; blocks.
    func touch(_ number: Int) {
        _ = try? workers[number].disk.space(at: configuration.directories[number].path)
    }

    /// Runs the ``WriteProbe`` of a directory, and logs a change; blocks.
    func probeWrites(_ number: Int, logger: Logger) {
        let status = latest.state.withLock { $0.readings[number].status }
        // On a full disk, the probe would take the space that deletes need.
        guard let probe = workers[number].monitor?.health.writes,
            status.problem == nil || status.failsWrites
        else { return }
        let before = probe.failure
        probe.run(in: status.path, on: workers[number].disk, isMounted: workers[number].isMounted)
        switch (before, probe.failure) {
        case (nil, let failure?): logger.error("\(failure)")
        case (_?, nil): logger.notice("\(status.path) takes writes again")
        default: break
        }
    }

    /// Returns whether a directory's ``WriteProbe`` fails for another reason than a lack of space.
    func failsWrites(_ number: Int) -> Bool {
        latest.state.withLock { $0.readings[number].status.failsWrites }
    }

    /// Returns whether periodic checkpoints may run in a directory.
    ///
    /// They pause on a full disk, so as not to use the space freed by releasing the reserve file.
    func takesCheckpoints(_ number: Int) -> Bool {
        !readOnly.contains(number)
            && (gates[number].reason == nil || gates[number].reserve?.isReleased != true)
    }

    /// Allocates the reserve file of a directory if it is missing and there is room.
    ///
    /// Blocks.
    func restoreReserve(_ number: Int) {
        let status = latest.state.withLock { $0.readings[number].status }
        guard status.problem == nil else { return }
        gates[number].reserve?.allocate(total: status.all, free: status.free)
    }
}
