import Bytes
import Model
import Platform

/// The beginning of a thin replica's data file, which the table and the appendix follow.
struct ThinHeader: Equatable {
    /// The first byte of the file, which makes programs without thin replicas refuse it.
    static let version: UInt8 = 0x83
    /// Follows the superblock, and identifies the file even if its first byte is damaged.
    ///
    /// No full replica has these bytes, because they would be a record with a negative size.
    private static let magic = Array("thin replica".utf8) + [255, 255, 255, 255]
    /// The number of bytes that ``begins(_:)`` needs.
    static let signatureLength = SuperBlock.length + 16
    private static let lengthLimit = 512

    /// The superblock of the plain file that the replica stands for.
    var superBlock: SuperBlock
    let volume: VolumeID
    let encoding: Encoding
    var rowCount: UInt64 = 0
    /// The latest append time of any record in the base.
    var lastAppend: UInt64 = 0
    /// The CRC-32C of all rows.
    var tableChecksum: UInt32 = 0

    init(_ superBlock: SuperBlock, volume: VolumeID, encoding: Encoding) {
        self.superBlock = superBlock
        self.volume = volume
        self.encoding = encoding
    }

    /// Returns whether these first bytes of a data file are those of a thin replica.
    static func begins(_ bytes: [UInt8]) -> Bool {
        bytes.dropFirst(SuperBlock.length).starts(with: magic)
    }

    init(reading file: any DiskFile, volume: VolumeID) throws(NeedleError) {
        let whole = try readBuffer(file, at: 0, count: Self.lengthLimit)
        let damage = NeedleError.damaged(
            volume, offset: 0, expected: "the header of its thin replica",
            found: "other bytes; delete this replica, so that it is copied from another one")
        var rest = whole
        guard let start = rest.readSlice(length: Self.signatureLength),
            let (_, rows, time, checksum, count) = rest.readMultipleIntegers(
                as: (UInt32, UInt64, UInt64, UInt32, UInt16).self),
            let description = rest.readSlice(length: Int(count)),
            let encoding = Encoding(bytes: Array(description.readableBytesView)), encoding.isBase,
            rows <= encoding.baseSize / 32, time <= Counts.latestTime
        else { throw damage }
        let plain = [SuperBlock.currentVersion] + start.readableBytesView.dropFirst()
        self.init(try SuperBlock(plain, volume: volume), volume: volume, encoding: encoding)
        rowCount = rows
        lastAppend = time
        tableChecksum = checksum
        // Encoding the header again checks its version, magic, volume id and checksum at once.
        guard superBlock.extraLength == 0,
            whole.readableBytesView.starts(with: bytes.readableBytesView)
        else { throw damage }
    }

    var bytes: ByteBuffer {
        let description = encoding.bytes
        var buffer = ByteBuffer(bytes: [Self.version] + superBlock.bytes.dropFirst())
        buffer.writeBytes(Self.magic)
        buffer.writeMultipleIntegers(
            volume, rowCount, lastAppend, tableChecksum, UInt16(description.count))
        buffer.writeBytes(description)
        buffer.writeInteger(CRC32C.checksum(buffer.readableBytesSpan))
        return buffer
    }

    var pageCount: Int { (Int(rowCount) + BaseTable.rowsPerPage - 1) / BaseTable.rowsPerPage }

    /// The byte range of the table in the file.
    var pages: Range<UInt64> {
        let start = UInt64(bytes.readableBytes)
        return start..<start + rowCount * UInt64(BaseRow.length) + 4 * UInt64(pageCount)
    }

    /// Where the appendix begins in the file.
    ///
    /// Sectors begin at the same bytes as in the plain file, because recovery recognizes torn
    /// writes by them.
    var appendixStart: UInt64 {
        let end = pages.upperBound
        return end + (encoding.baseSize &- end) % Record.sector
    }
}

extension Encoding {
    /// Whether the encoding can describe the base of a thin replica.
    var isBase: Bool {
        kind != .seaweedFS && isComplete && baseSize % 8 == 0 && baseSize < IndexEntry.largestOffset
    }
}
