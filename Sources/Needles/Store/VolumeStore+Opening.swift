import Glibc
import Log
package import Model
import Platform
import Locks

extension VolumeStore {
    /// The messages about what the store found at startup.
    package var startReport: [String] { table.state.withLock { $0.report } }

    /// Opens the volumes of all directories, two at a time in each.
    ///
    /// `files` lists the file names of each directory, or is `nil` for an unusable directory.
    func openAll(_ files: [[String]?]) {
        var found: [(Int, VolumeName)] = []
        for (number, names) in files.enumerated() {
            for file in names ?? [] where file.hasSuffix(VolumePaths.incomingSuffix) {
                try? configuration.disk.remove("\(configuration.directories[number].path)/\(file)")
            }
            for file in names ?? [] where file.hasSuffix(".dat") {
                guard let name = VolumeName(baseName: String(file.dropLast(4))) else { continue }
                found.append((number, name))
            }
        }
        space.measureAll()
        if configuration.servesUnconvertedShards {
            found = removingEmptyDataFiles(of: found, files: files)
        }
        noteUnserved(files, served: Set(found.map(\.1.id)))
        var duplicateDirectories: [VolumeID: [Int]] = [:]
        for (number, name) in found {
            table.state.withLock { state in
                if let other = state.slots[name.id], other.name == name {
                    duplicateDirectories[name.id, default: [other.directory]].append(number)
                } else if let other = state.slots[name.id] {
                    state.duplicates[name.id, default: []].append(
                        DuplicateCopy(directory: number, name: name))
                    state.report.append(
                        """
                        duplicate volume \(name.id), as \(other.place(configuration)) and in \
                        \(configuration.directories[number].path) as \(name).dat: ignoring the \
                        second
                        """)
                } else {
                    state.slots[name.id] = .opening(directory: number, name)
                    state.unopened.insert(name.id)
                }
            }
        }
        let unopened = table.state.withLock { state in
            state.slots.notOpen.values.compactMap { slot -> (Int, VolumeName)? in
                if case .opening(let directory, let name) = slot { (directory, name) } else { nil }
            }
        }.sorted { $0.1.id < $1.1.id }
        let began = ContinuousClock.now
        let indexes = findIndexes()
        var replicaFiles: [String: [Int]] = [:]
        for (number, names) in files.enumerated() {
            for file in names ?? [] where file.hasSuffix(".replica") {
                replicaFiles[String(file.dropLast(".replica".count)), default: []].append(number)
            }
        }
        let besideData = files.map { VolumePaths.indexGenerations($0 ?? []) }
        for (rank, (number, name)) in unopened.enumerated() {
            let directory = configuration.paths(number, name).indexDirectory
            let isElsewhere = directory != configuration.directories[number].path
            let hasStrayIndex = isElsewhere && besideData[number]["\(name)"] != nil
            let known: [UInt64]? = hasStrayIndex ? nil : indexes[directory]?["\(name)"] ?? []
            let places = duplicateDirectories[name.id] ?? [number]
            let hasNoIndex = known == [] && indexes[directory] != nil && places.count == 1
            let holders = replicaFiles["\(name)"] ?? []
            workers[number].openers.submit {
                self.open(
                    places, name, indexes: known, hasNoIndex: hasNoIndex, replicaFilesIn: holders,
                    startingAfter: rank)
            }
        }
        waitForOpening(since: began)
    }

    /// Removes partial files, and returns the index generations by directory and volume.
    ///
    /// An index generation is the `n` in the file name `<volume>.<n>.lmdb`. A directory that
    /// cannot be listed is left out.
    private func findIndexes() -> [String: [String: [UInt64]]] {
        // List each directory only once, because it may hold thousands of volumes.
        var indexes: [String: [String: [UInt64]]] = [:]
        guard configuration.obstacle == nil else { return indexes }
        for directory in Set(configuration.directories.map { $0.indexPath ?? $0.path }) {
            guard let files = try? PosixDisk().list(directory) else { continue }
            for file in files where file.hasSuffix(VolumePaths.incomingSuffix) {
                try? configuration.disk.remove("\(directory)/\(file)")
            }
            indexes[directory] = VolumePaths.indexGenerations(files)
        }
        let isComplete = zip(configuration.directories, space.failures).allSatisfy {
            $1 != nil || indexes[$0.indexPath ?? $0.path] != nil
        }
        let ids = indexes.values.flatMap(\.keys).compactMap { VolumeName(baseName: $0)?.id }
        table.state.withLock { $0.slots.largestFormerID = isComplete ? ids.max() ?? 0 : .max }
        return indexes
    }

    private func waitForOpening(since began: ContinuousClock.Instant) {
        let limit = Duration.seconds(configuration.openWaitSeconds)
        while ContinuousClock.now - began < limit,
            table.state.withLock({ !$0.unopened.isEmpty })
        {
            usleep(500)
        }
        let still = openingVolumes
        let seconds = ((ContinuousClock.now - began) / .milliseconds(1)).rounded() / 1000
        table.state.withLock { state in
            state.report.insert(
                "opened \(state.slots.count - still.count) volumes in \(seconds) s", at: 0)
            if !still.isEmpty {
                state.report.append(
                    "volumes \(still) are still being indexed; the others are served meanwhile")
            }
        }
    }

    /// The volumes found at startup that are not open yet.
    package var openingVolumes: [VolumeID] { table.state.withLock { $0.unopened.sorted() } }

    /// Opens a volume; `holders` are the directories that have its replica file, if that is known.
    ///
    /// `count` is the number of volumes that the start opens first. Only the start is limited, so that
    /// a replica that was just replaced can be reopened.
    func open(
        _ places: [Int], _ name: VolumeName, indexes: [UInt64]?, hasNoIndex: Bool = false,
        replicaFilesIn holders: [Int]? = nil, startingAfter count: Int = 0
    ) {
        var number = places[0]
        let slot: Slot
        var report: [String] = []
        var isDamaged = false
        do throws(NeedleError) {
            if let limit = configuration.volumeLimits.first(where: { count >= $0.existing }) {
                throw .invalid(limit.refusal(at: count))
            }
            if places.count > 1 { number = try newest(places, name) }
            let directory = configuration.directories[number]
            fetchReplicaFile(of: name, into: number, from: holders ?? Array(workers.indices))
            let (volume, found) = try Volume.open(
                paths: configuration.paths(number, name), environment: environment(number),
                diskID: UInt32(number), diskType: directory.diskType,
                // Comparing duplicates may have rebuilt an index, which makes `indexes` stale.
                indexes: places.count > 1 ? nil : indexes, hasNoIndex: hasNoIndex)
            slot = .open(volume)
            report = (found.notes + found.damages).map { "volume \(name.id): \($0)" }
            if found.scannedBytes > 0 {
                report.append("volume \(name.id): read \(found.scannedBytes) bytes of \(name).dat")
            }
            for damage in found.damages { logger.error("\(damage)") }
            if let last = volume.damagedLastFile {
                logger.error("file \(last.id) is damaged: \(last.reason)")
            }
        } catch {
            slot = .failed(directory: number, name, error.description)
            isDamaged = OpeningDamage.explains(
                error, configuration.paths(number, name), on: environment(number).disk)
            let path = configuration.directories[number].path
            report = ["volume \(name.id) in \(path) is not served: \(error)"]
            logger.error("\(report[0])")
        }
        let lines = report
        let ignored = places.filter { $0 != number }.map {
            DuplicateCopy(directory: $0, name: name)
        }
        let isClosed = table.state.withLock { [isDamaged] state in
            state.slots[name.id] = slot
            // Deleting the replica would delete its duplicates too, which may be intact.
            if isDamaged, places.count == 1 { state.slots.damaged.insert(name.id) }
            state.unserved[name.id] = nil
            state.unopened.remove(name.id)
            let others = (state.duplicates[name.id] ?? []).filter { $0.name != name } + ignored
            state.duplicates[name.id] = others.isEmpty ? nil : others
            state.report.append(contentsOf: lines)
            return state.isClosed
        }
        if isClosed, case .open(let volume) = slot { volume.close() }
        changed()
    }

    /// Moves a volume's ``ReplicaFile`` into directory `number`, if an operator moved the volume
    /// there from another data directory and left that file behind.
    private func fetchReplicaFile(of name: VolumeName, into number: Int, from others: [Int]) {
        let disk = configuration.disk
        let paths = configuration.paths(number, name)
        guard configuration.directories.count > 1, !disk.exists(paths.replica) else { return }
        for other in others
        where other != number && isInService(other)
            && workers[other].monitor?.isSlow != true
        {
            let old = configuration.paths(other, name)
            guard disk.exists(old.replica), !disk.exists(old.data),
                let bytes = try? disk.readFile(old.replica, limit: ReplicaFile.length),
                (try? disk.replaceFile(paths.replica, in: paths.directory, with: bytes)) != nil
            else { continue }
            try? disk.remove(old.replica)
            return
        }
    }

    /// Returns which of the directories `places` has the most recently changed duplicate of a
    /// volume.
    ///
    /// Duplicates arise when a data directory is unusable for a while, and the volume is copied to
    /// another directory of the same server. Throws if any duplicate is unreadable, because
    /// choosing a stale one would resurrect deleted files.
    private func newest(_ places: [Int], _ name: VolumeName) throws(NeedleError) -> Int {
        let paths = places.map { configuration.paths($0, name).data }
        let all =
            "volume \(name.id) exists \(paths.count) times, as "
            + paths.joined(separator: " and as ")
        var best: (number: Int, path: String, age: (UInt64, UInt16))?
        for (number, path) in zip(places, paths) {
            do throws(NeedleError) {
                // Open one at a time, because duplicates may share an index directory.
                let volume = try Volume.open(
                    paths: configuration.paths(number, name), environment: environment(number),
                    diskID: UInt32(number), diskType: configuration.directories[number].diskType
                ).0
                let age = (volume.lastAppend, volume.info.compactRevision)
                volume.close()
                if best.map({ $0.age < age }) ?? true { best = (number, path, age) }
            } catch {
                throw .invalid(
                    "\(all); cannot determine which is newer, move the older one away: \(path): "
                        + "\(error)")
            }
        }
        guard let best else { return places[0] }
        let line =
            "\(all): serving \(best.path), the most recently modified; see weed cluster status"
        logger.warning("\(line)")
        table.state.withLock { $0.report.append(line) }
        return best.number
    }
}

extension VolumeStore.Slot {
    /// Returns the path of the data file, for messages.
    func place(_ configuration: StoreConfiguration) -> String {
        switch self {
        case .open(let volume): "\(volume.paths.directory)/\(volume.paths.name).dat"
        case .opening, .failed, .deleting, .unmounted:
            "\(configuration.directories[directory].path)/\(name).dat"
        }
    }
}

extension Volume {
    /// Opens a volume.
    ///
    /// Blocks, and scans the whole data file if the index must be rebuilt. `indexes` lists the
    /// generation numbers of the volume's index files, newest first, or is `nil` if they are not
    /// known. An empty list is checked against the directory, unless `hasNoIndex` confirms it.
    static func open(
        paths: VolumePaths, environment: VolumeEnvironment, diskID: UInt32, diskType: String,
        indexes: [UInt64]? = nil, hasNoIndex: Bool = false
    ) throws(NeedleError) -> (Volume, RecoveryReport) {
        if environment.disk.exists(paths.unfinishedCopyNote) {
            throw .invalid(
                "\(paths.unfinishedCopyNote) marks an incomplete copy; remove it to use the data as "
                    + "it is, or remove the volume's files")
        }
        if indexes == nil { try paths.adoptIndexBesideData(on: environment.disk) }
        var recovery = Recovery(
            paths: paths, disk: environment.disk, logger: environment.logger, indexes: indexes)
        recovery.hasNoIndex = hasNoIndex
        recovery.bases = environment.bases
        recovery.syncedRanges = environment.syncedRanges
        var state = try recovery.open()
        // If all records are damaged, an index rebuild finds no last write time. Use the current
        // time, or the volume would never expire.
        if state.counts.files > 0, state.counts.lastWrite == 0,
            !state.generation.data.superBlock.ttl.isNone
        {
            state.counts.lastWrite = environment.now()
        }
        environment.offsets.find(recovery.offsetWidth)
        environment.offsets.find(in: state, paths, environment.disk)
        let volume = Volume(
            paths: paths, environment: environment, diskID: diskID, diskType: diskType,
            state: state)
        if environment.disk.exists(paths.held) {
            volume.held.store(VolumeHold.sealed.rawValue, ordering: .releasing)
        }
        let replica = ReplicaFile(
            reading: paths, on: environment.disk, lastAppend: volume.lastAppend)
        volume.replicaFileStore.content.withLock { $0 = replica }
        return (volume, recovery.report)
    }

    /// Durably creates an empty volume.
    ///
    /// Blocks. `isNewID` says that no earlier volume had this id, so that the directory need not
    /// be searched for its index files.
    static func create(
        paths: VolumePaths, environment: VolumeEnvironment, diskID: UInt32, diskType: String,
        replication: ReplicaPlacement, ttl: TimeToLive, preallocate: UInt64, isNewID: Bool = false
    ) throws(NeedleError) -> Volume {
        guard !environment.disk.exists(paths.data) else { throw .exists(paths.name.id) }
        let superBlock = SuperBlock(replication: replication, ttl: ttl)
        let hasNoIndex = isNewID && !PosixDisk().exists(paths.index(1))
        for number in hasNoIndex ? [] : paths.indexGenerations() { paths.removeIndex(number) }
        do throws(DiskError) {
            try environment.disk.remove(paths.unfinishedCopyNote)
            try environment.disk.remove(paths.replica)
            // Use a temporary name, so that a crash cannot leave a data file without a superblock.
            let file = try environment.disk.createDataFile(paths.incoming)
            do throws(DiskError) {
                if preallocate > 0 { try file.reserve(at: 0, length: preallocate) }
                try unsafe file.write(superBlock.bytes.span.bytes, at: 0)
                try file.sync()
                try environment.disk.rename(paths.incoming, to: paths.data)
                let info = try environment.disk.open(paths.info, .createOrTruncate)
                let text = VolumeInfoFile.initial
                try unsafe info.write(text.span.bytes, at: 0)
                try info.sync()
                try environment.disk.syncDirectory(paths.directory)
            } catch {
                for path in [paths.incoming, paths.data, paths.info] {
                    try? environment.disk.remove(path)
                }
                throw error
            }
        } catch {
            throw NeedleError(error)
        }
        do throws(NeedleError) {
            let volume = try open(
                paths: paths, environment: environment, diskID: diskID, diskType: diskType,
                indexes: hasNoIndex ? [] : nil, hasNoIndex: hasNoIndex
            ).0
            // An empty volume that refuses writes is worse than none.
            guard volume.state.withLock({ $0.restrictions.isFaulted }) else { return volume }
            volume.release()
            for number in paths.indexGenerations() { paths.removeIndex(number) }
            throw .io("\(paths.data) could not be synced: check its disk")
        } catch {
            // Leave no files that the next start would serve.
            try? environment.disk.remove(paths.data)
            try? environment.disk.remove(paths.info)
            throw error
        }
    }

    /// Queues a checkpoint if one is needed; otherwise trims the idle volume's preallocation.
    ///
    /// Returns whether the volume needs another call even if it does not change.
    @discardableResult
    func checkpointIfStale() -> Bool {
        let (due, isIdle, isQueued) = state.withLock { state in
            guard !state.checkpointQueued, !state.isClosed, !state.hasLostSync else {
                return (false, false, state.checkpointQueued)
            }
            guard state.needsCheckpoint else {
                return (false, state.generation.data.preallocation.hasZeros, false)
            }
            state.checkpointQueued = true
            return (true, false, true)
        }
        if due { queueCheckpoint() }
        if isIdle { enqueue(.exclusive { self.trimPreallocation() }) }
        return isQueued || isIdle
    }
}
