import Bytes
import Model
import Platform

extension IndexInspector {
    /// The size of offsets in the directory's SeaweedFS `.idx` files, or `nil` if unknown.
    public var offsetWidth: OffsetWidth? {
        if length > OffsetWidth.fourByteLimit { return .five }
        let known = OffsetWidthDetector()
        let disk = PosixDisk()
        for file in (try? disk.list(paths.directory)) ?? [] where file.hasSuffix(".vif") {
            let info = VolumeInfoFile(reading: "\(paths.directory)/\(file)", on: disk)
            known.find(info?.offsetWidth)
        }
        return known.width
    }

    /// Writes a SeaweedFS `.idx` with offsets of `width`, and one entry for every record in file
    /// order.
    ///
    /// SeaweedFS needs the `.idx` to recognize empty files. An existing file at `path` keeps its
    /// owner and mode. A new file in the volume's directories gets the data file's owner and mode.
    /// Throws if a record is damaged.
    ///
    /// - Returns: The number of entries written.
    public func export(to path: String, _ width: OffsetWidth) throws(NeedleError) -> Int {
        guard data.thin == nil else { throw DataFile.thinRefusal(data.volume) }
        let temporary = path + ".tmp"
        let file = try disk { () throws(DiskError) in
            try PosixDisk().remove(temporary)
            return try PosixDisk().open(temporary, .create)
        }
        let isBeside = [paths.directory, paths.indexDirectory].contains {
            FileOwner.isEntry(temporary, of: $0)
        }
        (FileOwner(of: path) ?? (isBeside ? FileOwner(of: paths.data) : nil))?.give(temporary)
        do throws(NeedleError) {
            let rows = try writeRows(to: file, width)
            try disk { () throws(DiskError) in
                try file.sync()
                try PosixDisk().rename(temporary, to: path)
            }
            return rows
        } catch {
            try? PosixDisk().remove(temporary)
            throw error
        }
    }

    private func writeRows(to file: any DiskFile, _ width: OffsetWidth) throws(NeedleError) -> Int {
        var scanner = try LiveScanner(self, from: data.superBlock.firstRecord)
        var buffer = ByteBuffer()
        var rows = 0
        var written: UInt64 = 0
        func flush() throws(NeedleError) {
            try disk { () throws(DiskError) in try file.write(buffer.readableBytesSpan, at: written)
            }
            written += UInt64(buffer.readableBytes)
            buffer.clear()
        }
        while true {
            switch try scanner.next() {
            case .damage(let damage):
                guard !scanner.isUnfinishedWrite(damage) else { continue }
                // Skipping the damaged record could resurrect an older version or a deleted file.
                throw .damaged(
                    data.volume, offset: damage.range.lowerBound, expected: "a needle",
                    found: "\(damage.reason); nothing was exported; stop the server and export "
                        + "without -volumeId, which takes the rows from the index")
            case nil:
                try flush()
                return rows
            case .record(let record):
                let isDelete = record.isDelete ? try !isIndexedFile(record) : false
                let row = LegacyIndex.Row(
                    key: record.header.id, offset: record.offset,
                    size: isDelete ? -1 : Int32(bitPattern: record.header.size))
                LegacyIndex.append(row, width: width.rowBytes, to: &buffer)
                rows += 1
                if buffer.readableBytes >= LegacyIndex.piece { try flush() }
            }
        }
    }

    /// Returns whether the index has `record` as a live file, which is so for an empty one.
    private func isIndexedFile(_ record: ScannedRecord) throws(NeedleError) -> Bool {
        guard record.offset < checkpoint.watermark else { return false }
        let entry = try readIndex { () throws(NeedleError) in try index.lookup(record.header.id) }
        return entry?.offset == record.offset && entry?.isDeleted == false
    }
}
