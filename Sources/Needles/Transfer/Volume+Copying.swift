internal import Bytes
internal import Platform
internal import Synchronization

/// The data file of a volume as it was at one moment, for a copy elsewhere.
///
/// Whole records only, and all that readers saw. Neither later changes nor a compaction alter it.
public struct DataSnapshot: Sendable {
    /// Bytes of the header that every record begins with.
    public static let headerBytes = RecordHeader.length

    private let file: any DiskFile
    /// How often the volume was compacted.
    public let revision: UInt16
    /// Bytes up to the end of the last record.
    public let length: UInt64

    /// Another file that no longer changes.
    init(_ file: any DiskFile, length: UInt64) {
        self.file = file
        revision = 0
        self.length = length
    }

    init(_ data: DataFile, length: UInt64) {
        file = data.file
        revision = data.superBlock.revision
        self.length = length
    }

    /// The bytes of a range; blocks on the disk.
    ///
    /// Throws when the file has fewer.
    public func read(at offset: UInt64, count: Int) throws(NeedleError) -> [UInt8] {
        let bytes = try readBuffer(file, at: offset, count: count)
        guard bytes.readableBytes == count else {
            throw .io(
                "\(file.path): expected \(count) bytes at \(offset), found \(bytes.readableBytes)")
        }
        return Array(bytes.readableBytesView)
    }
}

extension Volume {
    /// The data file as it is now.
    public var snapshot: DataSnapshot {
        state.withLock { DataSnapshot($0.generation.data, length: $0.end) }
    }

    /// When the last record was appended, in Unix nanoseconds; 0 without any.
    public var lastAppend: UInt64 { state.withLock { $0.counts.lastAppend } }

    /// What a copy inherits of damage with unknown content.
    package var inheritedGaps: CopyOrigin.Gaps {
        state.withLock {
            CopyOrigin.Gaps(
                bytes: $0.counts.damagedBytes, isReadOnly: $0.isDamaged, end: $0.counts.doubtfulEnd)
        }
    }

    /// What `.vif` says; `nil` when there is none.
    ///
    /// Blocks on the disk.
    public func infoFile() throws(NeedleError) -> [UInt8]? {
        guard environment.disk.exists(paths.info) else { return nil }
        return VolumeInfoFile.corrected(
            try disk { () throws(DiskError) in try environment.disk.readFile(paths.info) })
    }

    /// Returns when every change that was taken before is made, or refused.
    ///
    /// Blocks.
    public func settle() throws(NeedleError) {
        try exclusively { () throws(NeedleError) in }
    }
}
