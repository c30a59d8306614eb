import Bytes
import Model
import Platform

extension DataFile {
    /// The largest record of a base that is read into memory, and so is fetched only once.
    static let wholeBaseRecordBytes = UInt32(1 << 20 + Record.longestFields)

    /// Opens a data file that may be thin; without `bases`, its base is unreachable.
    static func open(_ file: any DiskFile, of name: VolumeName, bases: BaseProvider?)
        throws(NeedleError) -> DataFile
    {
        let id = name.id
        let start = try readBuffer(file, at: 0, count: ThinHeader.signatureLength)
        let bytes = Array(start.readableBytesView)
        guard ThinHeader.begins(bytes) else {
            return DataFile(volume: id, file: file, superBlock: try SuperBlock(bytes, volume: id))
        }
        let header = try ThinHeader(reading: file, volume: id)
        let length = try disk { () throws(DiskError) in try file.length() }
        guard length >= header.appendixStart else {
            throw .damaged(
                id, offset: length, expected: "the rest of its thin replica",
                found: "the end of the file; delete this replica, so that it is copied from "
                    + "another one")
        }
        let base = BaseReader(header.encoding, of: id, source: bases?(name, header.encoding))
        return DataFile(header, local: file, base: base)
    }

    convenience init(_ header: ThinHeader, local: any DiskFile, base: BaseReader) {
        self.init(
            volume: header.volume, file: ThinFile(header, local: local, base: base),
            superBlock: header.superBlock)
    }

    /// The error for a thin replica outside a volume server.
    static func thinRefusal(_ id: VolumeID) -> NeedleError {
        .invalid(
            "volume \(id) is erasure-coded or tiered, and its data file has only the latest changes: use it "
                + "through its cluster, or first run weed volume decode \(id)")
    }

    /// The offset of the first record that is not in a base.
    var firstLocalRecord: UInt64 { max(baseSize, superBlock.firstRecord) }

    func isInBase(_ entry: IndexEntry) -> Bool { entry.offset < baseSize }

    /// Returns whether a record lies in the object store, and was read back from there into the table.
    func isInObjects(_ entry: IndexEntry) -> Bool {
        isInBase(entry) && thin?.base.watch != nil && thin?.table.header.rowCount != 0
    }

    /// Returns the offset from which records may be newer than `time`.
    func firstRecord(after time: UInt64) -> UInt64 {
        time >= (thin?.table.header.lastAppend ?? 0) ? firstLocalRecord : superBlock.firstRecord
    }

    /// Returns the table's row for an entry in the base.
    ///
    /// Returns `nil` for any other entry, and if the table is damaged. The caller then reads the
    /// record itself.
    func baseRow(_ key: NeedleKey, _ entry: IndexEntry) -> BaseRow? {
        guard isInBase(entry), let row = try? thin?.table.row(key), row.offset == entry.offset
        else { return nil }
        return row
    }

    /// Returns the header of an entry's record, from the table if possible.
    func header(_ key: NeedleKey, _ entry: IndexEntry) throws(NeedleError) -> RecordHeader? {
        if let row = baseRow(key, entry) { return row.header }
        return try header(at: entry.offset)
    }
}

extension IndexBuilder {
    /// Adds the files of a thin replica's base, which precede all other records.
    mutating func applyBase(meter: PassMeter? = nil) throws(NeedleError) {
        try data.thin?.table.forEach { (row) throws(NeedleError) in
            try apply(row.record, summary: row.summary)
            meter?.advance(by: UInt64(BaseRow.length))
        }
        counts.lastAppend = max(counts.lastAppend, data.thin?.table.header.lastAppend ?? 0)
        noteLastRecord(0)
    }
}

extension Volume.State {
    /// The appendix must exceed the known garbage by this fraction of the base before the table is
    /// read.
    private static let notableAppendixFraction: UInt64 = 100

    /// Counts as garbage the records that a base holds as damaged although their files are not.
    ///
    /// A table with strict padding has such records, and every appendix has a copy of them.
    /// The garbage makes a vacuum encode them again. A damaged table is left to the scrub.
    mutating func countDuplicatedBase() {
        let data = generation.data
        guard let table = data.thin?.table,
            end > data.baseSize + counts.deletedBytes + data.baseSize / Self.notableAppendixFraction
        else { return }
        var bytes: UInt64 = 0
        try? table.forEach { row in
            if row.isDamaged, damage[row.key] == nil { bytes += row.recordLength }
        }
        counts.deletedBytes = max(counts.deletedBytes, bytes)
    }
}
