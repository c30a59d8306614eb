import Glibc
import Log
import Model
import Platform
import Locks

/// The periodic work of a store.
///
/// The threads do not retain the store, so that releasing one without open volumes can stop them.
extension VolumeStore {
    /// The interval of the periodic threads, unless the sync interval is shorter.
    private static let tickMilliseconds = 200
    /// Milliseconds between two measurements of free space.
    private static let spaceMilliseconds = 1000

    /// Starts the periodic work: one loop for each usable directory, a watch for stalled disks, and
    /// the updates of the inventory.
    func beginTicking() {
        for number in workers.indices where space.failures[number] == nil {
            let watch = DirectoryWatch(number, of: self)
            let closing = workers[number].closing
            let ranges = workers[number].syncedRanges
            workers[number].ticker.submit { [table, space, configuration, logger] in
                VolumeStore.tick(
                    number, table, space, configuration, watch, ranges, closing, logger)
            }
        }
        SystemThread.detach(name: "watch") { [table, monitors, bypass, logger] in
            VolumeStore.watch(table, monitors, bypass, logger)
        }
        guard let inventory else { return }
        recorder.submit { [table, directoryIDs, clock, runs] in
            runs?.advance()
            for round in 1... {
                usleep(UInt32(VolumeStore.tickMilliseconds) * 1000)
                guard !table.state.withLock({ $0.isClosed }) else { return }
                let isDue =
                    round * VolumeStore.tickMilliseconds % VolumeStore.spaceMilliseconds == 0
                if isDue,
                    directoryIDs.indices.contains(where: { runs?.forgetIfAccepted($0) == true })
                {
                    table.changed()
                }
                if isDue || inventory.isStale.load(ordering: .relaxed) {
                    inventory.update(table, ids: directoryIDs, now: clock.time)
                }
            }
        }
    }

    /// Runs one directory's periodic syncs, space checks and checkpoints until the store closes.
    private static func tick(
        _ number: Int, _ table: Table, _ space: DirectorySpace, _ configuration: StoreConfiguration,
        _ watch: DirectoryWatch?, _ ranges: SyncedRanges?, _ closing: Platform.Semaphore,
        _ logger: Logger
    ) {
        var pause = tickMilliseconds
        if case .interval(let milliseconds) = configuration.sync {
            // The interval is a whole number of ticks, and the nearest one syncs.
            let ticks = 1 + (max(1, milliseconds) - 1) / pause
            pause = max(1, milliseconds / ticks)
        }
        var lastSync = ContinuousClock.now
        var sinceMeasurement = 0
        var sinceCheckpoint = 0
        // With a shared feed, a checkpoint round could take a change before its sync.
        let syncFeed = table.makeFeed(directory: number)
        let checkpointFeed = table.makeFeed(directory: number)
        let censusFeed = table.makeFeed(directory: number)
        let faultFeed = table.makeFeed(directory: number)
        let census = CensusQueue()
        // These volumes refuse changes because of a failed append.
        var faulted: Set<VolumeID> = []
        // These volumes may need a checkpoint, or may have preallocated space to trim.
        var unsettled: Set<VolumeID> = []
        while true {
            guard !closing.wait(.milliseconds(pause)), !table.hasEnded.load(ordering: .relaxed)
            else { return }
            guard !table.state.withLock({ $0.isClosed }) else {
                // Closing begins with work that no monitor times, and must still notice a stall.
                space.touch(number)
                continue
            }
            if case .interval(let milliseconds) = configuration.sync,
                .now - lastSync > .milliseconds(milliseconds - pause / 2)
            {
                lastSync = .now
                for volume in table.volumes(syncFeed.take(), in: number) {
                    try? volume.syncIfDirty()
                }
            }
            sinceMeasurement += pause
            if sinceMeasurement >= spaceMilliseconds {
                sinceMeasurement = 0
                guard watch?.tick() != false else { continue }
                ranges?.sync()
                space.probeWrites(number, logger: logger)
                space.measure(number)
                space.restoreReserve(number)
                if !space.failsWrites(number) {
                    let volumes = table.volumes(faulted.union(faultFeed.take()), in: number)
                    faulted = Set(volumes.filter(FailedAppend.tick).map(\.id))
                }
                census.add(table.volumes(censusFeed.take(), in: number))
            }
            sinceCheckpoint += pause
            if sinceCheckpoint >= configuration.checkpointSeconds * 1000 {
                sinceCheckpoint = 0
                guard space.takesCheckpoints(number) else { continue }
                let volumes = table.volumes(unsettled.union(checkpointFeed.take()), in: number)
                unsettled = []
                for volume in volumes where volume.checkpointIfStale() {
                    unsettled.insert(volume.id)
                }
            }
        }
    }

    /// Polls the monitors for stalled disks, without accessing any disk.
    private static func watch(
        _ table: Table, _ monitors: [DiskMonitor?], _ bypass: CacheBypass?, _ logger: Logger
    ) {
        while !table.hasEnded.load(ordering: .relaxed) {
            usleep(UInt32(tickMilliseconds) * 1000)
            bypass?.releaseIdleBuffers()
            for case (let number, let monitor?) in monitors.enumerated()
            where monitor.check(after: .milliseconds(tickMilliseconds)) {
                table.announceAll(in: number)
                if let stall = monitor.stall {
                    logger.error("\(stall)")
                    for volume in table.volumes(in: number) {
                        volume.committer.failWaiting(.io(stall))
                    }
                } else {
                    logger.notice("the disk of \(monitor.path) responds again")
                }
                table.changed()
            }
        }
    }
}
