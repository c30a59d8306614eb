package import Model
import Log
import Platform
import Locks

/// Backs up records before they are overwritten or deleted to make a replica match the others.
///
/// The backup is a valid data file next to the volume, so an operator can export the
/// content. It is never removed automatically, not even when the volume is deleted.
package final class DisplacedRecords: Sendable {
    private typealias Target = (file: (any DiskFile)?, end: UInt64)

    private let volume: Volume
    private let saved = Mutex<Target>((nil, 0))

    /// Prepares to save records of `volume`; the first save creates the file.
    package init(_ volume: Volume) { self.volume = volume }

    /// Durably saves the live records of `keys`, except those with a corrupt header or in a lost base.
    ///
    /// Blocks.
    ///
    /// - Returns: The number of records saved.
    package func save(_ keys: [NeedleKey]) throws(NeedleError) -> Int {
        try saved.withLock { (saved) throws(NeedleError) -> Int in
            var count = 0
            for key in keys {
                guard let (generation, entry) = try volume.locateRepairing(key), !entry.isDeleted
                else { continue }
                do throws(NeedleError) {
                    try generation.data.skippingBadSectors { source throws(NeedleError) in
                        guard let header = try source.header(at: entry.offset), header.id == key,
                            header.size == entry.size
                        else { return }
                        try disk { () throws(DiskError) in try append(entry, of: source, to: &saved)
                        }
                        count += 1
                    }
                } catch {
                    // The shards keep that record if they ever return, and the replica must not wait for them.
                    guard generation.data.isInBase(entry),
                        generation.data.thin?.base.isInOutage == false,
                        (try? generation.data.read(key, entry)) == nil
                    else { throw error }
                }
            }
            guard count > 0, let file = saved.file else { return 0 }
            try disk { () throws(DiskError) in try file.sync() }
            return count
        }
    }

    private func append(_ entry: IndexEntry, of source: DataFile, to saved: inout Target)
        throws(DiskError)
    {
        let file = if let file = saved.file { file } else { try create(source.superBlock) }
        let start = max(saved.end, UInt64(SuperBlock.length))
        let length = source.length(size: entry.size)
        saved.file = file
        // The last record of a data file may be truncated.
        let there = try min(length, source.file.length() - entry.offset)
        try file.copyInPieces(from: source.file, at: entry.offset, to: start, length: there)
        saved.end = start + length
    }

    private func create(_ original: SuperBlock) throws(DiskError) -> any DiskFile {
        let environment = volume.environment
        var time = environment.now()
        while environment.disk.exists(volume.paths.displaced(at: time)) { time += 1 }
        let path = volume.paths.displaced(at: time)
        var block = SuperBlock(replication: .single, ttl: .none)
        block.version = original.version
        // Mark the file as compacted, because its records are ordered by key, not by time.
        block.revision = 1
        let bytes = block.bytes
        let file = try environment.disk.open(path, .createOrTruncate)
        try unsafe file.write(bytes.span.bytes, at: 0)
        try environment.disk.syncDirectory(volume.paths.directory)
        volume.hasNewDisplacedRecords.store(true, ordering: .releasing)
        volume.changeSignal.raise()
        environment.logger.warning(
            """
            volume \(volume.id): files that differ from those of other replicas are saved to \(path) \
            before they are replaced or deleted; to list them: weed export -saved=\(path.shellWord)
            """)
        return file
    }
}

extension Volume {
    /// Returns whether ``DisplacedRecords`` has created a file since the last call.
    package func takeNewDisplacedRecords() -> Bool {
        hasNewDisplacedRecords.exchange(false, ordering: .acquiring)
    }
}
