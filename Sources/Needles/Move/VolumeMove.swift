import Glibc
import Log
import Model
import Platform
import Locks

/// Moves a replica to another data directory while it serves (`docs/internals/storage.md`).
///
/// Call ``copy(isCancelled:)`` and ``commit()``, and then ``finish()`` whatever their outcome. They
/// all block. The volume counts as being compacted meanwhile, so that it keeps its data file.
package final class VolumeMove: Sendable {
    /// The directory that receives the replica.
    struct Target: Sendable {
        let id: DirectoryID
        let paths: VolumePaths
        let environment: VolumeEnvironment
        var diskID: UInt32 = 0
        var diskType = ""
    }

    /// The callbacks of the component that lists the server's volumes.
    struct Owner: Sendable {
        /// Keeps the volume from being deleted or replaced until the end, or throws.
        var willSwitch: @Sendable () throws(NeedleError) -> Void = {}
        /// Lists the new volume in place of the old one, or the reason why neither can be served.
        var didSwitch: @Sendable (Result<Volume, NeedleError>) -> Void
        var didFinish: @Sendable () -> Void = {}
    }

    private struct Copy {
        var data: DataMirror
        var source: Volume.Generation
        /// It is `nil` if both directories keep their indexes in one place.
        var index: (number: UInt64, mirror: IndexMirror)?
    }

    private let volume: Volume
    private let origin: DirectoryID
    private let target: Target
    private let owner: Owner
    private let prepared = Mutex<Copy?>(nil)
    /// Whether a failed switch could not be undone, so that only the next start can choose a copy.
    private let isUndecided = Atomic(false)

    private var sharesIndex: Bool { volume.paths.indexDirectory == target.paths.indexDirectory }
    private var aside: String { volume.paths.setAside(for: target.id) }

    /// Claims the volume, or throws if it cannot be moved now.
    init(_ volume: Volume, from origin: DirectoryID, to target: Target, owner: Owner)
        throws(NeedleError)
    {
        self.volume = volume
        self.origin = origin
        self.target = target
        self.owner = owner
        try checkDirectories()
        volume.discardCompaction()
        guard !volume.state.withLock({ exchange(&$0.isCompacting, with: true) }) else {
            throw .invalid("volume \(volume.id) is being compacted or moved: try again later")
        }
    }

    private func checkDirectories() throws(NeedleError) {
        if volume.committer.isClosed { throw .closed(volume.id) }
        let place = volume.paths.directory
        let disk = target.environment.disk
        let obstacle =
            volume.environment.disk.isReadOnly(at: place)
            ? "it is on a read-only file system"
            : volume.state.withLock { $0.restrictions.againstReconciling?.reason }
        if let obstacle {
            throw .invalid(
                "volume \(volume.id) cannot be taken out of \(place) (\(obstacle)): move it to "
                    + "another server, or stop this one and move its files")
        }
        guard !disk.exists(target.paths.data), !target.paths.sharesInfoWithShards(disk) else {
            throw .invalid(
                "\(target.paths.directory) has other files of volume \(volume.id): see weed "
                    + "cluster status")
        }
    }

    // MARK: Copying

    /// Copies the replica at the maintenance rate, until little is left for ``commit()``.
    package func copy(isCancelled: () -> Bool = { false }) throws(NeedleError) {
        var pacer = volume.makePacer()
        func pace(_ bytes: Int) throws(NeedleError) {
            pacer.pay(bytes) { volume.committer.isClosed || isCancelled() }
            if volume.committer.isClosed { throw .closed(volume.id) }
            if isCancelled() { throw .invalid("volume \(volume.id): the move was stopped") }
        }
        volume.environment.space.makeRoom(for: 0)
        // A torn end and SeaweedFS's index files are not copied, so they are dealt with here.
        try volume.exclusively { [volume] () throws(NeedleError) in try volume.prepareForChange() }
        let source = volume.state.withLock { $0.generation }
        var copy = Copy(
            data: DataMirror(
                of: source.data, in: try createFile(), policy: volume.environment.bypass?.bulkPolicy
            ), source: source)
        defer { prepared.withLock { [copy] in $0 = copy } }
        let meter = volume.meters.rewrite
        let entries = sharesIndex ? 0 : volume.state.withLock { $0.counts.files }
        meter.begin(total: volume.ownDataBytes + entries * Volume.recordOverhead)
        defer { meter.reset() }
        func advance(_ bytes: Int) throws(NeedleError) {
            meter.advance(by: UInt64(bytes))
            try pace(bytes)
        }
        try copy.data.advance(to: volume.state.withLock { $0.end }, pace: advance)
        try volume.repairingIndex { () throws(NeedleError) in try copyIndex(&copy, pace: advance) }
        for _ in 0..<Compactor.catchUpRounds {
            // Later records are exempt from the rate limit, or the copy might never catch up.
            let bytes = try copy.data.advance(to: volume.state.withLock { $0.end }) {
                (_) throws(NeedleError) in try pace(0)
            }
            if bytes < Compactor.switchBytes { break }
            try catchUpIndex(copy)
        }
    }

    private func createFile() throws(NeedleError) -> any DiskFile {
        let paths = target.paths
        let disk = target.environment.disk
        let bytes = volume.ownDataBytes
        defer { target.environment.space.spend(bytes) }
        return try Needles.disk { () throws(DiskError) in
            // The files of an earlier replica must not be taken for those of this one.
            for path in paths.derived where disk.exists(path) { try disk.remove(path) }
            try paths.removeRemains(paths.moveCopy, keepingIndexes: sharesIndex, on: disk)
            let file = try disk.createDataFile(paths.moveCopy, .create)
            try FileOwner.copy(from: volume.paths.data, to: paths.moveCopy)
            try file.reserve(at: 0, length: bytes)
            // After a crash, this file is what leads to the removal of the others.
            try disk.syncDirectory(paths.directory)
            return file
        }
    }

    private func copyIndex(_ copy: inout Copy, pace: (Int) throws(NeedleError) -> Void)
        throws(NeedleError)
    {
        copy.source = volume.state.withLock { $0.generation }
        guard !sharesIndex else { return }
        if let outdated = copy.index { target.paths.removeIndex(outdated.number) }
        let number = volume.takeGenerationNumber()
        let mirror = try IndexMirror(of: copy.source.index, at: target.paths.index(number))
        copy.index = (number, mirror)
        try mirror.copy { (count) throws(NeedleError) in
            try pace(count * Int(Volume.recordOverhead))
        }
        try catchUpIndex(copy)
        try Compactor.settle(copy.data.makeDataFile(), mirror.target, like: copy.source)
    }

    private func catchUpIndex(_ copy: Copy) throws(NeedleError) {
        try volume.maintenance.withLock { _ throws(NeedleError) in
            try copy.index?.mirror.catchUp()
        }
    }

    // MARK: Switching

    /// Pauses writes, copies the rest, and returns the volume that replaces the old one.
    ///
    /// The old volume then passes reads on, and refuses changes as closed.
    @discardableResult
    package func commit() throws(NeedleError) -> Volume {
        try owner.willSwitch()
        volume.environment.space.makeRoom(for: 0)
        return try volume.exclusively { [self] () throws(NeedleError) in
            // These locks keep the index and the small files from changing.
            let result = volume.maintenance.withLock { _ in
                Result { () throws(NeedleError) in try volume.unlessMoved(switchOver) }
            }
            if volume.successor != nil || isUndecided.load(ordering: .relaxed) {
                owner.didSwitch(result)
                volume.committer.close()
                volume.release()
            }
            return try result.get()
        }
    }

    private func switchOver() throws(NeedleError) -> Volume {
        try checkDirectories()
        guard var copy = prepared.withLock({ $0 }),
            volume.state.withLock({ $0.generation }) === copy.source
        else { throw .invalid("volume \(volume.id): its index was rebuilt meanwhile; try again") }
        try copy.data.advance(to: volume.state.withLock { $0.end })
        try copy.index?.mirror.catchUp()
        // The leader recognizes the replica by the directory that this file names.
        var file = volume.replicaFile ?? ReplicaFile(directory: 0, wasActive: true)
        file.directory = origin.bits
        let isHeld = volume.environment.disk.exists(volume.paths.held)
        try disk { () throws(DiskError) in try writeSmallFiles(file, isHeld: isHeld) }
        try renameDataFiles()
        let generation = Volume.Generation(
            number: copy.index?.number ?? copy.source.number, data: copy.data.makeDataFile(),
            index: copy.index?.mirror.target ?? copy.source.index)
        return volume.state.withLock { [file] state in
            var next = state
            next.generation = generation
            next.isDirty = false
            next.checkpointQueued = false
            let moved = Volume(
                paths: target.paths, environment: target.environment, diskID: target.diskID,
                diskType: target.diskType, state: next)
            // As after a restart, the marker keeps one of several members from writing alone.
            moved.held.store((isHeld ? .sealed : volume.hold).rawValue, ordering: .releasing)
            moved.replicaFileStore.content.withLock { $0 = file }
            state.successor = moved
            return moved
        }
    }

    private func writeSmallFiles(_ replica: ReplicaFile, isHeld: Bool) throws(DiskError) {
        let source = volume.environment.disk
        let disk = target.environment.disk
        var files = [(target.paths.replica, replica.bytes(lastAppend: volume.lastAppend))]
        if isHeld { files.append((target.paths.held, [])) }
        if source.exists(volume.paths.info) {
            files.append((target.paths.info, try source.readFile(volume.paths.info)))
        }
        for (path, bytes) in files {
            let file = try disk.open(path, .createOrTruncate)
            if !bytes.isEmpty { try unsafe file.write(bytes.span.bytes, at: 0) }
            try FileOwner.copy(from: volume.paths.data, to: path)
            try file.sync()
        }
        try target.paths.syncDirectories(disk)
    }

    /// Sets the old data file aside, and then names the new one, which is the commit point.
    private func renameDataFiles() throws(NeedleError) {
        let steps = [
            (volume.environment.disk, volume.paths.directory, volume.paths.data, aside),
            (
                target.environment.disk, target.paths.directory, target.paths.moveCopy,
                target.paths.data
            ),
        ]
        var begun = 0
        do throws(DiskError) {
            for (disk, directory, from, to) in steps {
                // The undo takes a missing file for one that was renamed.
                guard disk.exists(from) else {
                    throw DiskError(call: "rename", path: from, code: ENOENT)
                }
                begun += 1
                try disk.rename(from, to: to)
                try disk.syncDirectory(directory)
            }
        } catch let cause {
            var unsynced: [(disk: any Disk, path: String)] = []
            do throws(DiskError) {
                for (disk, directory, from, to) in steps[..<begun].reversed()
                where !disk.exists(from) {
                    try disk.rename(to, to: from)
                    if (try? disk.syncDirectory(directory)) == nil {
                        unsynced.append((disk, directory))
                    }
                }
            } catch {
                isUndecided.store(true, ordering: .relaxed)
                throw .io(
                    "the move of volume \(volume.id) failed (\(cause)) and could not be undone "
                        + "(\(error)): restart after checking the disks")
            }
            // Until the undo is durable, a start could choose the copy, which would lack later changes.
            if !unsynced.isEmpty {
                OwedSyncs.record(unsynced, in: volume, "its move could not be undone (\(cause))")
            }
            throw NeedleError(cause)
        }
    }

    // MARK: Finishing

    /// Removes the old files after a commit, and otherwise the copy.
    package func finish() {
        defer { owner.didFinish() }
        let mirror = prepared.withLock { $0.take() }?.index?.mirror
        let moved = volume.successor
        mirror?.stop()
        // Reads may still use the old index, which closes when the last of them ends.
        if moved == nil { mirror?.target.close() }
        guard !isUndecided.load(ordering: .relaxed) else { return }
        defer { (moved ?? volume).state.withLock { $0.isCompacting = false } }
        // A start may still choose the copy, which then needs its files; it removes them otherwise.
        guard volume.state.withLock({ $0.owedSyncs.directories.isEmpty }) else { return }
        let (paths, file, disk) =
            moved == nil
            ? (target.paths, target.paths.moveCopy, target.environment.disk)
            : (volume.paths, aside, volume.environment.disk)
        do throws(DiskError) {
            try paths.removeRemains(file, keepingIndexes: sharesIndex, on: disk)
        } catch {
            volume.environment.logger.warning(
                "volume \(volume.id): \(file) stays until the next start: \(error)")
        }
    }

    /// Like ``finish()``, but does not block.
    package func finishLater() { volume.environment.maintainers.submit { self.finish() } }
}

extension Volume {
    /// The volume that has taken this one's place in another directory, if any.
    package var successor: Volume? { state.withLock { $0.successor } }

    /// The size of the data file without a base.
    var ownDataBytes: UInt64 {
        state.withLock { $0.generation.data.thin?.localOffset($0.end) ?? $0.end }
    }

    /// Runs a change of the volume's small files, and throws if a move has left them behind.
    func unlessMoved<R: Sendable>(_ body: () throws(NeedleError) -> R) throws(NeedleError) -> R {
        try replicaFileStore.writing.withLock { _ throws(NeedleError) in
            guard successor == nil else { throw .closed(id) }
            return try body()
        }
    }
}
