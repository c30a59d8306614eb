import Bytes
import Platform
import Locks

/// A replica's persistent membership state, stored in `<volume>.replica`.
///
/// The file is one sector long, so an in-place overwrite is atomic across a power failure.
package struct ReplicaFile: Sendable, Equatable {
    static let length = 512
    /// `WRP` and the format version.
    private static let magic: UInt32 = 0x5752_5001

    /// A hash of the id of the data directory that holds the replica.
    ///
    /// The value is 0 if the `.replica` file was unreadable.
    package var directory: UInt64
    /// The last epoch in which the replica was a member, or 0 for none.
    ///
    /// The catalog's id (its authority) is added to the number, so that the epochs of different
    /// catalogs do not match.
    package var epoch: UInt64 = 0
    /// Whether the replica was ever allowed to take changes from clients.
    package var wasActive: Bool
    /// Whether the replica has ever shared an epoch with other members.
    ///
    /// Only a writer that uses ``Volume/syncReplicaFile()`` keeps this flag, so it also shows that.
    package var hasUsedEpochs = false
    /// Whether a change without effect gets a record too, which shows a later merge that it was made.
    package var recordsEveryChange = false
    /// `host:port` of other members; those that do not fit into the file are left out.
    package var peers: [String] = []
    /// What an encoded volume must survive, in the form that the leader gave; 0 for a plain one.
    package var goal: UInt16 = 0

    package init(directory: UInt64, wasActive: Bool) {
        self.directory = directory
        self.wasActive = wasActive
    }

    /// Reads the replica file, or returns `nil` if it does not exist.
    ///
    /// `lastAppend` is the time of the volume's newest record, and is used to detect a data file
    /// that was replaced with an older one. If the replica file is unreadable, ``epoch`` is 0 and
    /// ``wasActive`` is true.
    init?(reading paths: VolumePaths, on disk: any Disk, lastAppend: UInt64) {
        guard disk.exists(paths.replica) else { return nil }
        self.init(directory: 0, wasActive: true)
        guard let bytes = try? disk.readFile(paths.replica, limit: ReplicaFile.length),
            bytes.count == ReplicaFile.length
        else { return }
        var buffer = ByteBuffer(bytes: bytes)
        guard let checksum = buffer.readInteger(as: UInt32.self),
            checksum == CRC32C.checksum(buffer.readableBytesSpan),
            let (magic, directory, epoch, storedAppend, flags) = buffer.readMultipleIntegers(
                as: (UInt32, UInt64, UInt64, UInt64, UInt8).self), magic == ReplicaFile.magic
        else { return }
        self.directory = directory
        wasActive = flags & 1 != 0
        hasUsedEpochs = flags & 4 != 0
        recordsEveryChange = flags & 8 != 0
        if flags & 2 != 0 {
            goal = buffer.getInteger(at: ReplicaFile.length - 2, as: UInt16.self) ?? 0
        }
        // Ignore the epoch if the data file was manually replaced with an older one.
        if lastAppend >= storedAppend { self.epoch = epoch }
        while let length = buffer.readInteger(as: UInt8.self), length > 0,
            let peer = buffer.readString(length: Int(length))
        {
            peers.append(peer)
        }
    }

    func bytes(lastAppend: UInt64) -> [UInt8] {
        // The goal comes last, behind a zero that ends the list of peers.
        let room = ReplicaFile.length - 4 - (goal == 0 ? 0 : 3)
        var flags: UInt8 = (wasActive ? 1 : 0) | (goal == 0 ? 0 : 2) | (hasUsedEpochs ? 4 : 0)
        if recordsEveryChange { flags |= 8 }
        var body = ByteBuffer(capacity: room)
        body.writeMultipleIntegers(
            ReplicaFile.magic, directory, epoch, lastAppend, flags)
        for peer in peers {
            guard let length = UInt8(exactly: peer.utf8.count), length > 0,
                body.readableBytes + Int(length) < room
            else { continue }
            body.writeInteger(length)
            body.writeString(peer)
        }
        while body.readableBytes < room { body.writeInteger(UInt8(0)) }
        if goal != 0 { body.writeMultipleIntegers(UInt8(0), goal) }
        var file = ByteBuffer(capacity: ReplicaFile.length)
        file.writeInteger(CRC32C.checksum(body.readableBytesSpan))
        file.writeImmutableBuffer(body)
        return file.readBytes(length: ReplicaFile.length) ?? []
    }
}

/// The cached content and the write lock of one open volume's replica file.
final class ReplicaFileStore: Sendable {
    let content = Mutex<ReplicaFile?>(nil)
    /// Serializes writes to the file, and keeps all small files from changing during a move's switch.
    ///
    /// This is a separate lock, so that readers of ``content`` never wait for the disk.
    let writing = Mutex(())
    /// The number of epochs that were written, and how many of them a sync covers.
    let writtenEpochs = Atomic(0)
    let syncedEpochs = Atomic(0)
    /// Whether the directory was synced since the volume opened; a new file is created without that.
    let isNameSynced = Atomic(false)
    /// The device's error that has kept ``content`` from the disk, until a write succeeds.
    let failure = Mutex<DiskError?>(nil)
}

extension Volume {
    /// The cached content of the replica file; `nil` if the volume has none.
    package var replicaFile: ReplicaFile? { replicaFileStore.content.withLock { $0 } }

    var recordsEveryChange: Bool {
        replicaFileStore.content.withLock { $0?.recordsEveryChange ?? false }
    }

    /// Makes the stored epoch durable; this precedes the first change or compaction in that epoch.
    ///
    /// An older epoch than another member's then proves that the replica is behind. The sync waits
    /// until now, so that a restart needs none for idle volumes. Blocks.
    ///
    /// - Throws: If the device does not store the epoch. A lack of space or descriptors is left to the
    ///   next call, because a full disk must still take deletes.
    func syncReplicaFile() throws(DiskError) {
        let store = replicaFileStore
        let written = store.writtenEpochs.load(ordering: .acquiring)
        guard written > store.syncedEpochs.load(ordering: .acquiring) else { return }
        // A sync cannot make up for a failed write, nor for a failed sync, but a new write can.
        try? rewriteLostReplicaFile()
        do throws(DiskError) {
            if let failure = store.failure.withLock({ $0 }) { throw failure }
            try environment.disk.open(paths.replica, .readWrite).sync()
            if !store.isNameSynced.load(ordering: .acquiring) {
                try environment.disk.syncDirectory(paths.directory)
                store.isNameSynced.store(true, ordering: .releasing)
            }
            store.syncedEpochs.max(written, ordering: .releasing)
        } catch {
            guard error.isDeviceError else { return }
            store.failure.withLock { $0 = error }
            throw error
        }
    }

    /// Writes the replica file again if the device has lost its content; blocks.
    func rewriteLostReplicaFile() throws(NeedleError) {
        guard replicaFileStore.failure.withLock({ $0 != nil }) else { return }
        try updateReplicaFile { _ in true }
    }

    /// Changes the replica file; `edit` returns whether the change has to survive a power failure.
    ///
    /// Blocks. ``replicaFile`` shows the change even if the write to disk fails.
    package func updateReplicaFile(_ edit: (inout ReplicaFile?) -> Bool) throws(NeedleError) {
        try unlessMoved { () throws(NeedleError) in
            let old = replicaFile
            var edited = old
            let isDurable = edit(&edited)
            guard let new = edited, new != old || isDurable else { return }
            guard !state.withLock({ $0.isClosed }) else { throw .closed(id) }
            replicaFileStore.content.withLock { $0 = new }
            changeSignal.raise()
            defer {
                if new.hasUsedEpochs, new.epoch != old?.epoch {
                    replicaFileStore.writtenEpochs.add(1, ordering: .releasing)
                }
            }
            do throws(DiskError) {
                try write(new, over: old, isDurable: isDurable)
                replicaFileStore.failure.withLock { $0 = nil }
            } catch {
                if error.isDeviceError { replicaFileStore.failure.withLock { $0 = error } }
                throw NeedleError(error)
            }
        }
    }

    private func write(_ new: ReplicaFile, over old: ReplicaFile?, isDurable: Bool)
        throws(DiskError)
    {
        let bytes = new.bytes(lastAppend: lastAppend)
        let disk = environment.disk
        let exists = disk.exists(paths.replica)
        if isDurable, !exists {
            return try disk.replaceFile(paths.replica, in: paths.directory, with: bytes)
        }
        let file = try disk.open(paths.replica, exists ? .readWrite : .create)
        try unsafe file.write(bytes.span.bytes, at: 0)
        if old?.directory == 0 { try file.truncate(to: UInt64(bytes.count)) }
        guard isDurable else { return }
        try file.sync()
        // The file may have been created without a sync.
        try disk.syncDirectory(paths.directory)
    }
}
