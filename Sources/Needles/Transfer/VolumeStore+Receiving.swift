package import Model
import Platform
import Locks

extension VolumeStore {
    /// The content of the `.note` file that marks a volume being received file by file.
    ///
    /// A note with any other content was written by SeaweedFS.
    private static let receivingNote = Array(
        "its files come one by one, until it is mounted\n".utf8)
    /// The reason reported for not serving a volume that is being received.
    static let receivingReason =
        "its files are being received; mount it when the transfer is complete"

    /// Starts to receive a volume's `.dat`, `.idx` or `.vif` file.
    ///
    /// Blocks. The sending server requests a mount after the last file. Until then the volume is
    /// not served, even after a restart, but can be deleted.
    ///
    /// - Throws: If the volume already exists, unless it is empty or still being received.
    package func receive(
        _ ending: String, of id: VolumeID, collection: String, diskType: String, length: UInt64
    ) throws(NeedleError) -> IncomingCompanion {
        let (directory, name) = try reserveForReceiving(
            of: id, collection: collection, diskType: diskType, length: length)
        let paths = configuration.paths(directory, name)
        let (path, parent) =
            switch ending {
            case ".idx": (paths.legacyIndex, paths.indexDirectory)
            case ".vif": (paths.info, paths.directory)
            default: (paths.data, paths.directory)
            }
        let file = try IncomingCompanion(path, in: parent, on: configuration.disk, length: length)
        // Check that no mount has begun; a volume that is being received has the state `.failed`. A
        // mount changes the state and then looks for incoming files, whereas this method creates
        // the file and then checks the state. So a concurrent mount and transfer cannot both
        // proceed.
        if case .failed? = table.state.withLock({ $0.slots[id] }) { return file }
        file.abandon()
        throw alreadyExistsError(id)
    }

    private func alreadyExistsError(_ id: VolumeID) -> NeedleError {
        .invalid(
            "volume \(id) already exists: its files are not overwritten; delete it first to replace "
                + "it")
    }

    private func expectFiles(of name: VolumeName, in directory: Int) {
        table.state.withLock { state in
            state.slots[name.id] = .failed(directory: directory, name, VolumeStore.receivingReason)
        }
    }

    private func reserveForReceiving(
        of id: VolumeID, collection: String, diskType: String, length: UInt64
    ) throws(NeedleError) -> (Int, VolumeName) {
        switch table.state.withLock({ $0.slots[id] }) {
        case nil:
            if let place = space.outOfReach {
                throw .invalid(
                    "refusing to receive volume \(id), which could create a duplicate: \(place), or "
                        + "without that directory")
            }
            let name = VolumeName(collection: collection, id: id)
            // Resume a transfer that began before the last restart.
            for number in configuration.directories.indices
            where !workers[number].isStalled && isReceiving(configuration.paths(number, name)) {
                expectFiles(of: name, in: number)
                return (number, name)
            }
            guard try find(id, skipping: workers.map(\.isStalled)).places.isEmpty else {
                throw alreadyExistsError(id)
            }
            let (directory, _) = try take(
                id, collection: collection, diskType: diskType, bytes: length)
            do throws(NeedleError) {
                try makeRoom(directory, name)
            } catch {
                table.state.withLock { $0.slots[id] = nil }
                throw error
            }
            expectFiles(of: name, in: directory)
            return (directory, name)
        case .open(let volume)?:
            do throws(NeedleError) {
                try volume.stopIfEmpty()
            } catch .notEmpty {
                throw alreadyExistsError(id)
            }
            try unmount(id)
            try makeRoom(Int(volume.diskID), volume.paths.name)
            expectFiles(of: volume.paths.name, in: Int(volume.diskID))
            return (Int(volume.diskID), volume.paths.name)
        case let slot?:
            guard isReceiving(configuration.paths(slot.directory, slot.name)) else {
                throw alreadyExistsError(id)
            }
            return (slot.directory, slot.name)
        }
    }

    /// Writes the `.note` marker and removes the files of any earlier volume with this name.
    private func makeRoom(_ directory: Int, _ name: VolumeName) throws(NeedleError) {
        let paths = configuration.paths(directory, name)
        let disk = configuration.disk
        let note = VolumeStore.receivingNote
        try Needles.disk { () throws(DiskError) in
            try disk.replaceFile(paths.unfinishedCopyNote, in: paths.directory, with: note)
        }
        try paths.removeFiles(disk, keepingNote: true)
    }

    /// Cancels the receiving of a volume and frees its id, unless a file has arrived or is in
    /// transit.
    ///
    /// Blocks. After a failed transfer, the sender may send the volume to another server instead.
    /// If the id stayed reserved, this server could not accept a replica of that volume later.
    package func dropUnreceived(_ id: VolumeID) throws(NeedleError) {
        guard case .failed(let directory, let name, _)? = table.state.withLock({ $0.slots[id] })
        else { return }
        let paths = configuration.paths(directory, name)
        let files = [paths.data, paths.info, paths.legacyIndex].flatMap {
            [$0, $0 + VolumePaths.incomingSuffix]
        }
        guard isReceiving(paths), !files.contains(where: configuration.disk.exists) else { return }
        try delete(id)
    }

    func isReceiving(_ paths: VolumePaths) -> Bool {
        (try? configuration.disk.readFile(paths.unfinishedCopyNote)) == VolumeStore.receivingNote
    }

    /// Checks the received files and removes the `.note` marker; throws if a file is in transit.
    func endReceiving(_ places: [Int], _ name: VolumeName) throws(NeedleError) {
        for paths in places.map({ configuration.paths($0, name) }) where isReceiving(paths) {
            for path in [paths.data, paths.info, paths.legacyIndex]
            where configuration.disk.exists(path + VolumePaths.incomingSuffix) {
                throw .invalid(
                    "\(path) is still being received: mount volume \(name.id) when the transfer is complete"
                )
            }
            try checkReceived(paths)
            try disk { () throws(DiskError) in
                try configuration.disk.remove(paths.unfinishedCopyNote)
                try paths.syncDirectories(configuration.disk)
            }
        }
    }

    /// Verifies the data file and, if it is damaged, indexes it according to the received `.idx`.
    private func checkReceived(_ paths: VolumePaths) throws(NeedleError) {
        let disk = configuration.disk
        // Indexes left by an interrupted mount are stale if the files were sent again since.
        for number in paths.indexGenerations() { paths.removeIndex(number) }
        guard disk.exists(paths.data), disk.exists(paths.legacyIndex) else { return }
        defer { CopyCheck.discard(paths) }
        let (data, rows) = try Needles.disk { () throws(DiskError) in
            (try disk.open(paths.data, .readWrite), try disk.open(paths.legacyIndex, .read))
        }
        let found = try CopyCheck(
            data, rows: rows, paths: paths, origin: CopyOrigin(), now: WallClock.nanoseconds)
        guard var check = found else { return }
        try check.complete()
        try Needles.disk { [check] () throws(DiskError) in
            try check.installIndex()
            try disk.remove(paths.legacyIndex)
        }
    }
}
