import Locks
import Log
import Model
import Platform
import TestSupport

@testable import DiskSupport
@testable import Needles

/// A blob store on a simulated disk, whose indexes are in a real directory, and whose threads are the caller's.
final class BlobBench {
    typealias Contents = [[UInt8]: [UInt8]]

    var disk = SimulatedDisk()
    var sync = SyncMode.always
    /// Whether the disk records synced ranges, which a file system without creation times does not.
    var hasSyncedRanges = true
    /// The time in Unix nanoseconds.
    let clock = Shared<UInt64>(1_780_000_000_000_000_000)
    let indexes: TemporaryDirectory
    private(set) var open: BlobVolume?
    private let inline = WorkerPool(name: "inline", count: 0)

    init() throws { indexes = try TemporaryDirectory("blob-indexes", inMemory: true) }

    deinit { kill() }

    var paths: VolumePaths {
        VolumePaths(directory: "/disk", indexDirectory: indexes.path, name: VolumePaths.blobName)
    }

    @discardableResult func start() throws -> BlobVolume {
        kill()
        let environment = VolumeEnvironment(
            disk: disk, sync: sync, committers: inline, maintainers: inline, logger: .silent,
            compactionBytesPerSecond: 0, preallocation: .init(bytes: 8 << 10, groupsBefore: 2),
            gatheredBytes: 600, pieceBytes: 700,
            syncedRanges: hasSyncedRanges ? SyncedRanges(in: "/disk", on: disk) { _ in 1 } : nil,
            onChange: {},
            now: { [clock] in
                clock.change { $0 += 1_000_003 }
                return clock.value
            })
        let volume = try BlobVolume.openVolume(paths, environment)
        do {
            let blobs = try BlobVolume(volume, limits: .init(store: 12, wait: 20))
            open = blobs
            return blobs
        } catch {
            volume.release()
            throw error
        }
    }

    /// Closes the files without writing anything.
    func kill() {
        open?.volume.compactor.prepared.withLock { $0 }?.target.index.close()
        open?.keys.close()
        open.take()?.volume.release()
    }

    func close() {
        open?.close()
        open.take()?.volume.close()
    }

    /// Removes the index files whose names contain `part`.
    func removeIndexes(_ part: String = ".") throws {
        for name in Files.names(in: indexes.path) where name.contains(part) {
            try PosixDisk().remove(indexes.file(name))
        }
    }
}

extension BlobVolume {
    /// Commits batches that wait together, and returns their results.
    @discardableResult func write(_ batches: [BlobStore.Batch]) -> [Result<Int, BlobError>] {
        let results = Shared<[Result<Int, BlobError>]>([])
        volume.enqueue(
            .exclusive { [writer] in
                for batch in batches {
                    writer.submit(batch) { result in results.change { $0.append(result) } }
                }
            })
        return results.value
    }

    func value(_ key: [UInt8]) throws(NeedleError) -> [UInt8]? {
        try read(key) { row throws(NeedleError) in try row.value(of: key, in: volume) }
    }

    func scannedKeys(isReversed: Bool = false) throws(NeedleError) -> [[UInt8]] {
        try keys.repairing { view throws(NeedleError) in
            var rest: Selection? = Selection(isReversed: isReversed)
            var found: [[UInt8]] = []
            while rest != nil { found += try items(&rest, limit: 5, in: view).map(\.keyBytes) }
            try requireAllKeys()
            return found
        }
    }
}
