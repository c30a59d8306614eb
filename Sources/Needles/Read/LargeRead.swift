import Bytes
import Model
import Platform

/// What a read of a large file verifies before it returns; later reads of its body verify their part.
package enum ReadExtent: Sendable {
    /// All data is verified, so that damage cannot interrupt a download.
    case whole
    /// Stored block checksums are enough, because the caller wants only ranges.
    case parts
    /// No data is read if that can be avoided; see ``StoredNeedle/hasContent``.
    case metadata
    /// Only the metadata of a tiered file is read, because downloads cost money, and all of any other.
    case wholeUnlessTiered
}

/// One read of a needle whose data stays in its file.
struct LargeRead {
    /// The largest size field of a record that is fetched with one disk request.
    private static let singleReadBytes = BlockRow.wholeFileBytes + UInt64(Record.longestFields) + 4

    let id: NeedleKey
    let entry: IndexEntry
    let data: DataFile
    let extent: ReadExtent
    /// The volume that stores the block checksums, and lists any damage.
    let owner: Volume?
    /// `nil` unless the record lies in the object store.
    var window: BaseWindow?

    private var length: UInt64 { data.length(size: entry.size) }
    private var isSingleRead: Bool { entry.size <= Self.singleReadBytes && !data.isInBase(entry) }

    private var knownBody: VerifiedBody? {
        data.verified[entry.offset].flatMap { $0.wasReadWhole || extent != .whole ? $0 : nil }
    }

    /// Returns the needle if its block checksums and its metadata are in memory.
    func cached() throws(NeedleError) -> StoredNeedle? {
        guard let body = knownBody else { return nil }
        // A miss would start a disk request for the head alone.
        guard
            !isSingleRead || body.wasVerifiedLately
                || data.file.isCached(at: entry.offset, length: length)
        else { return nil }
        let record = try LargeRecord(id, entry, in: data) { offset, count throws(NeedleError) in
            var buffer = ByteBuffer(capacity: count)
            return try readAppendingCached(&buffer, data.file, at: offset, count: count)
                ? buffer : nil
        }
        guard let record, record.range == body.range else { return nil }
        return try needle(record, body)
    }

    /// Reads the needle, and verifies all its data unless its block checksums are known; blocks.
    func run() throws(NeedleError) -> StoredNeedle? {
        let mayHaveRow = entry.size > BlockRow.wholeFileBytes
        let known = knownBody
        let row = mayHaveRow && known == nil && extent != .whole ? owner?.blockRow(id) : nil
        var loaded: ByteBuffer?
        var loadedAt: UInt64?
        if isSingleRead, row == nil, known?.wasReadWhole != false {
            loadedAt = data.watch.beginVerifying()
            loaded = try readBuffer(data.file, at: entry.offset, count: Int(length))
        } else if known == nil, row == nil, length <= BaseWindow.capacity {
            window?.expect([entry.offset..<entry.offset + length])
        }
        var record = known?.remoteRecord
        if record == nil { record = try self.record(in: loaded) }
        guard let record else { return nil }
        window?.expect([record.range])
        if let known, known.range == record.range, loaded == nil {
            return try needle(record, known)
        }
        let body: VerifiedBody
        if let row, record.matches(row) {
            body = VerifiedBody(record, in: data, row.checksums)
        } else {
            body = try verify(record, loaded: loaded, at: loadedAt)
        }
        data.verified.remember(body, at: entry.offset)
        return try needle(record, body)
    }

    private func record(in loaded: ByteBuffer?) throws(NeedleError) -> LargeRecord? {
        try LargeRecord(id, entry, in: data) { offset, count throws(NeedleError) in
            // The bytes are copied, or the needle's name would keep all of `loaded` in memory.
            var buffer = ByteBuffer(capacity: count)
            if let loaded {
                let start = min(Int(offset - entry.offset), loaded.readableBytes)
                let part = loaded.getSlice(
                    at: start, length: min(count, loaded.readableBytes - start))
                buffer.writeImmutableBuffer(part ?? ByteBuffer())
            } else {
                if extent != .whole { data.file.loadExactly(at: offset, count: count) }
                try read(offset..<offset + UInt64(count), into: &buffer)
            }
            return buffer
        }
    }

    private func read(_ range: Range<UInt64>, into buffer: inout ByteBuffer) throws(NeedleError) {
        guard let window else {
            return try readAppending(&buffer, data.file, at: range.lowerBound, count: range.count)
        }
        try window.read(range, into: &buffer)
    }

    /// Verifies all data, and stores its block checksums if the index lacks them.
    private func verify(_ record: LargeRecord, loaded: ByteBuffer?, at loadedAt: UInt64?)
        throws(NeedleError) -> VerifiedBody
    {
        var checksums = BlockChecksums()
        var times: [UInt64] = []
        var buffer = ByteBuffer()
        let range = record.range
        for start in stride(from: range.lowerBound, to: range.upperBound, by: DataFile.verifyPiece)
        {
            let piece = (start..<range.upperBound).prefix(DataFile.verifyPiece)
            let time = loadedAt ?? data.watch.beginVerifying()
            if let part = loaded?.getSlice(at: Int(start - entry.offset), length: piece.count) {
                buffer = part
            } else {
                buffer.clear()
                try read(piece, into: &buffer)
            }
            guard buffer.readableBytes == piece.count else {
                throw .damaged(
                    data.volume, offset: entry.offset, expected: "needle \(hex(id))",
                    found: "the end of the file")
            }
            checksums.append(buffer.readableBytesSpan)
            times += repeatElement(time, count: checksums.count - times.count)
        }
        let body = VerifiedBody(record, in: data, checksums, verifiedAt: times)
        do {
            try body.compare(record.storedChecksum)
        } catch {
            data.verified.distrust(at: entry.offset)
            throw error
        }
        if let owner,
            let row = BlockRow(key: id, size: entry.size, appendedAt: record.appendedAt, checksums),
            owner.blockRow(id) != row
        {
            owner.save(row)
        }
        return body
    }

    private func needle(_ record: LargeRecord, _ verified: VerifiedBody) throws(NeedleError)
        -> StoredNeedle
    {
        try verified.compare(record.storedChecksum)
        var body = FileBody(verified) {
            [owner, id, data, cookie = record.header.cookie, offset = entry.offset] found in
            owner?.noteDamage(
                id, Recovery.DamagedFile(cookie: cookie, offset: offset, found: found), in: data)
        }
        body.window = window
        body.avoidsReadAhead = extent == .parts
        if data.isInBase(entry), let owner {
            body.relocation = BodyRelocation(of: record.header, in: data, of: owner)
        }
        return record.needle(with: body, checksum: verified.checksums.checksum)
    }
}
