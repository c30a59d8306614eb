import Model
import Bytes
import Platform
import Locks

/// A point-in-time view of a data file, for copying a volume.
///
/// It covers the records that were readable when it was taken. Later writes and compactions do not
/// affect it.
package struct DataSnapshot: Sendable {
    /// The size of a record header in bytes.
    package static let headerBytes = RecordHeader.length

    /// How long a pass waits for a busy object store; it is short, because a backup has other volumes to copy.
    private static let passPatience = Duration.seconds(90)

    private let file: any DiskFile
    /// The number of times the volume has been compacted.
    package let revision: UInt16
    /// The snapshot's length in bytes, up to the end of the last record.
    package let length: UInt64
    private var skipsBadSectors = false

    /// Wraps an immutable file other than a data file.
    init(_ file: any DiskFile, length: UInt64, revision: UInt16 = 0) {
        self.file = file
        self.revision = revision
        self.length = length
    }

    init(_ data: DataFile, length: UInt64) {
        file = data.file
        revision = data.superBlock.revision
        self.length = length
    }

    /// The same state of the replica's own file, which lacks the base if the replica is thin.
    package var local: DataSnapshot {
        guard let thin = file as? ThinFile else { return self }
        return DataSnapshot(thin.local, length: thin.localOffset(length), revision: revision)
    }

    /// The same state, in which pages that lack shards read as filler, like those beyond repair.
    package var acceptingLoss: DataSnapshot {
        guard let thin = file as? ThinFile else { return self }
        let file = ThinFile(thin.table.header, local: thin.local, base: thin.base.acceptingLoss)
        return DataSnapshot(file, length: length, revision: revision)
    }

    /// The same state for one pass up to `end`, which fetches large pieces from the object store.
    package func readingAhead(to end: UInt64) -> DataSnapshot {
        guard let thin = file as? ThinFile, thin.base.watch != nil else { return self }
        let file = ThinFile(
            thin.table.header, local: thin.local,
            base: thin.base.readingAhead(to: end, JobPatience(Self.passPatience) { false }))
        return DataSnapshot(file, length: length, revision: revision)
    }

    /// The same state, in which a bad sector reads as filler, for a caller that verifies each record.
    package var skippingBadSectors: DataSnapshot {
        var snapshot = self
        snapshot.skipsBadSectors = true
        return snapshot
    }

    /// Reads sector by sector after `error`, and throws if the file is unreadable as a whole.
    private func salvage(at offset: UInt64, count: Int, after error: NeedleError)
        throws(NeedleError) -> [UInt8]
    {
        guard skipsBadSectors else { throw error }
        var bytes: [UInt8] = []
        while bytes.count < count {
            let start = offset + UInt64(bytes.count)
            let size = min(count - bytes.count, Int(ReadProbe.sector - start % ReadProbe.sector))
            var sector = try? readBuffer(file, at: start, count: size)
            if sector == nil {
                // The first sector has the superblock, without which a copy is useless.
                guard start >= ReadProbe.sector, ReadProbe.isReadable(file) else { throw error }
                sector = try? readBuffer(file, at: start, count: size)
            }
            guard sector == nil || sector?.readableBytes == size else { throw error }
            bytes +=
                sector.map { Array($0.readableBytesView) }
                ?? Array(repeating: UncachedFile.filler, count: size)
        }
        return bytes
    }

    /// Returns whether a short range, aligned like a record, seems to begin or end in a lost page.
    package static func hasFiller(_ bytes: [UInt8]) -> Bool {
        let word = repeatElement(BaseReader.filler, count: 8)
        return bytes.starts(with: word) || bytes.suffix(8).elementsEqual(word)
    }

    /// Fills `buffer`, with zeros beyond ``length``.
    ///
    /// Blocks.
    package func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64)
        throws(NeedleError)
    {
        let wanted = min(buffer.count, Int(length - min(offset, length)))
        let count = try disk { () throws(DiskError) in
            try unsafe file.read(into: .init(rebasing: buffer[..<wanted]), at: offset)
        }
        // The last record of a data file may lack its padding.
        guard count == wanted || offset + UInt64(count) + 8 >= length else {
            throw .io("\(file.path): expected \(wanted) bytes at \(offset), found \(count)")
        }
        unsafe UnsafeMutableRawBufferPointer(rebasing: buffer[count...])
            .initializeMemory(as: UInt8.self, repeating: 0)
    }

    /// Reads exactly `count` bytes, or throws if the file is too short.
    ///
    /// Blocks.
    package func read(at offset: UInt64, count: Int) throws(NeedleError) -> [UInt8] {
        let bytes: [UInt8]
        do {
            bytes = try file.bytes(at: offset, count: count)
        } catch {
            return try salvage(at: offset, count: count, after: NeedleError(error))
        }
        guard bytes.count == count else {
            throw .io("\(file.path): expected \(count) bytes at \(offset), found \(bytes.count)")
        }
        return bytes
    }
}

extension Volume {
    /// A snapshot of the current data file.
    package var snapshot: DataSnapshot {
        state.withLock { DataSnapshot($0.generation.data, length: $0.end) }
    }

    /// The identity of the data file, which no copy of it shares; 0 if it is unknown.
    ///
    /// Blocks.
    package var dataFileID: UInt64 { FileIdentity.of(paths.data) }

    /// Whether the last failed read of the base met a holder that did not answer, and so may pass.
    package var isBaseInOutage: Bool {
        state.withLock { $0.generation.data }.thin?.base.isInOutage ?? false
    }

    /// When the last record was appended, in Unix nanoseconds; 0 if there are no records.
    package var lastAppend: UInt64 { state.withLock { $0.counts.lastAppend } }

    /// The gaps (damaged ranges) that an index rebuild skipped.
    ///
    /// A replica that is copied from this one inherits the gaps.
    package var inheritedGaps: CopyOrigin.Gaps {
        state.withLock {
            CopyOrigin.Gaps(
                bytes: $0.counts.damagedBytes, isReadOnly: $0.isDamaged, end: $0.counts.doubtfulEnd)
        }
    }

    /// Returns the content of the `.vif` file, or `nil` if there is none.
    ///
    /// Blocks on the disk.
    package func infoFile() throws(NeedleError) -> [UInt8]? {
        guard environment.disk.exists(paths.info) else { return nil }
        return VolumeInfoFile.corrected(
            try disk { () throws(DiskError) in try environment.disk.readFile(paths.info) })
    }

    /// Waits until every queued change has been committed or refused.
    ///
    /// Blocks.
    package func settle() throws(NeedleError) {
        try exclusively { () throws(NeedleError) in }
    }
}
