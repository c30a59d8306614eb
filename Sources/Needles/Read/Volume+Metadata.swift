import Bytes
import Locks
import Model
import Platform

extension Volume {
    /// Returns whether a read, a scrub or a verification may have found a file damaged.
    func isSuspect(_ key: NeedleKey, in data: DataFile) -> Bool {
        state.withLock { $0.damage[key] != nil || $0.damage.isTruncated }
            || data.thin?.base.watch?.hasChanged(key) == true
    }

    /// Returns a tiered file without its content, or `nil` if only a whole read can tell the truth; blocks.
    func describeObject(
        _ key: NeedleKey, _ entry: IndexEntry, in data: DataFile, withFront: Bool = false
    ) throws(NeedleError) -> StoredNeedle? {
        guard let tail = TierTail(key, entry, in: data), !isSuspect(key, in: data) else {
            return nil
        }
        return try tail.read(withFront: withFront)
    }

    /// Reads a large needle without its data; blocks.
    ///
    /// Returns `nil` if only a whole read can tell the truth. That is so for a damaged record, and
    /// for one of SeaweedFS whose checksum nothing confirms, because it may be in the legacy form.
    func readMetadata(_ key: NeedleKey, _ entry: IndexEntry, in data: DataFile) throws(NeedleError)
        -> StoredNeedle?
    {
        if data.isInObjects(entry) {
            return try describeObject(key, entry, in: data, withFront: true)
        }
        guard entry.size > UInt32(Volume.largeBodyBytes), data.version > 1,
            !isSuspect(key, in: data)
        else { return nil }
        var front = ByteBuffer()
        let record: LargeRecord?
        do throws(NeedleError) {
            record = try LargeRecord(key, entry, in: data) { offset, count throws(NeedleError) in
                let extra = offset == entry.offset ? FileBody.frontBytes : 0
                data.file.loadExactly(at: offset, count: count + extra)
                let bytes = try readBuffer(data.file, at: offset, count: count + extra)
                if extra > 0 { front = bytes.getSlice(at: count, length: extra) ?? front }
                return bytes.getSlice(at: 0, length: count)
            }
        } catch {
            guard error.isBaseUnreachable else { return nil }
            throw error
        }
        guard let record else { return nil }
        let body = FileBody(unread: record.range, front: front)
        let needle = record.needle(with: body, checksum: record.storedChecksum)
        if data.isInBase(entry) {
            let row = data.baseRow(key, entry)
            return row?.isDamaged == false && row?.summary == data.summary(of: needle)
                ? needle : nil
        }
        if record.isOwn || (try? summarizedEntry(key))?.summary == data.summary(of: needle) {
            return needle
        }
        guard let row = blockRow(key), record.matches(row) else { return nil }
        return record.needle(with: body, checksum: row.checksums.checksum)
    }
}

extension StoredNeedle {
    /// Whether the body can be read; after ``ReadExtent/metadata`` it may have only its first bytes.
    package var hasContent: Bool {
        if case .file(let file) = body { file.hasContent } else { true }
    }

    /// The size that a listing shows for a file without ``hasContent``, which for gzip is the unpacked one.
    package var listedSize: UInt64 {
        guard isCompressed, case .file(let file) = body,
            let size = file.back?.getInteger(at: 0, as: UInt32.self)
        else { return length }
        return UInt64(size.byteSwapped)
    }

    var wasReadWhole: Bool { if case .file(let file) = body { file.wasReadWhole } else { true } }
}
