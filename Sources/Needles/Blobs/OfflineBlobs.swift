import Locks
import Log
import Model
import Platform

/// What the command line does with the directory of a ``BlobStore``; all calls block.
package struct OfflineBlobs {
    private let paths: VolumePaths

    /// Returns `nil` unless the directory has a store.
    package init?(in directory: String) {
        guard BlobStore.exists(in: directory) else { return nil }
        paths = VolumePaths(
            directory: directory, indexDirectory: directory, name: VolumePaths.blobName)
    }

    /// Visits the keys from `first` through `last` until `visit` returns `false`, even while the store is open.
    ///
    /// The keys come from a private index, so nothing is changed. If damage has taken some, this
    /// throws after it has visited the others.
    package func list(
        from first: [UInt8]?, through last: [UInt8]?, _ visit: (BlobStore.Item) -> Bool
    )
        throws(BlobError)
    {
        try view { volume throws(NeedleError) in
            let blobs = try BlobVolume(volume)
            defer { blobs.keys.close() }
            var rest: BlobVolume.Selection? = .init(first: first, end: last.map { $0 + [0] })
            while rest != nil {
                guard try blobs.items(&rest, limit: 4096, in: blobs.keys.view()).allSatisfy(visit)
                else { break }
            }
            try blobs.requireAllKeys()
        }
    }

    /// Returns the counters of the data file.
    package func info() throws(BlobError) -> (size: UInt64, garbage: UInt64, values: Int) {
        try view { ($0.info.size, $0.info.deletedByteCount, $0.info.valueCount) }
    }

    private func view<R>(_ body: (Volume) throws(NeedleError) -> R) throws(BlobError) -> R {
        do throws(NeedleError) {
            let scratch = try ScratchDirectory()
            defer { withExtendedLifetime(scratch) {} }
            let inline = WorkerPool(name: "inline", count: 0)
            let disk = ReadOnlyDisk(base: PosixDisk())
            let environment = VolumeEnvironment(
                disk: disk, sync: .always, committers: inline, maintainers: inline, logger: .silent,
                compactionBytesPerSecond: 0,
                syncedRanges: SyncedRanges(in: paths.directory, on: disk),
                onChange: {}, now: { WallClock.nanoseconds })
            let volume = try BlobVolume.openVolume(
                ReadOnlyVolume.copyIndex(of: paths, to: scratch), environment)
            defer { volume.release() }
            return try body(volume)
        } catch {
            throw BlobError(error)
        }
    }

    /// Compacts a store that is closed, and returns its new size; new files keep the data file's owner.
    package func compact(bytesPerSecond: Int) throws(BlobError) -> Int {
        var options = BlobStore.Options()
        options.reclaimsSpace = false
        options.compactionBytesPerSecond = bytesPerSecond
        do throws(NeedleError) {
            try OfflineCompaction.checkOwner(paths)
            let owners = OwnershipKeeper(directories: [paths.directory], indexDirectory: nil)
            defer { owners.restore() }
            let store = try BlobStore(paths.directory, options)
            defer { store.closeNow() }
            try store.blobs.compact()
            return store.fileSize
        } catch {
            throw BlobError(error)
        }
    }
}
