import Bytes
package import Model
import Locks

extension Volume {
    /// The size limit of ``rawRecord(at:size:)``, in bytes.
    package static let rawRecordBytes = 512 << 20

    /// Returns the cookie and size field of a key's newest record.
    ///
    /// Returns `nil` if the key is unknown or its file is deleted. Blocks on the disk.
    /// With `acceptsOutdated`, this also answers for a key that ``mayBeOutdated(_:)``.
    package func cookie(
        of key: NeedleKey, acceptsOutdated: Bool = false
    ) throws(NeedleError) -> (cookie: UInt32, size: UInt32)? {
        guard let (generation, entry) = try locateRepairing(key, onlyCurrent: !acceptsOutdated),
            !entry.isDeleted
        else {
            return nil
        }
        guard let header = try generation.data.header(key, entry), header.id == key else {
            throw .damaged(
                id, offset: entry.offset, expected: "needle \(hex(key))", found: "another header")
        }
        return (header.cookie, header.size)
    }

    /// Reads the needle at `offset`, even if a newer record has superseded it.
    ///
    /// Blocks. Throws ``NeedleError/damaged(_:offset:expected:found:)`` if the record there has
    /// another key or size.
    package func needle(
        _ key: NeedleKey, at offset: UInt64, size: UInt32
    ) throws(NeedleError) -> StoredNeedle {
        let (data, isClosed) = state.withLock { ($0.generation.data, $0.isClosed) }
        if isClosed { throw .closed(id) }
        guard size <= UInt32(Int32.max) else {
            throw .invalid("volume \(id): invalid record size \(size)")
        }
        return try data.read(key, IndexEntry(offset: offset, size: size), for: self)
    }

    /// Like ``needle(_:at:size:)``, but with ``ReadExtent/wholeUnlessTiered``.
    package func metadata(of key: NeedleKey, at offset: UInt64, size: UInt32) throws(NeedleError)
        -> StoredNeedle
    {
        let data = state.withLock { $0.generation.data }
        let entry = IndexEntry(offset: offset, size: min(size, UInt32(Int32.max)))
        if let described = try describeObject(key, entry, in: data), described.recordSize == size {
            return described
        }
        return try needle(key, at: offset, size: size)
    }

    /// Returns the stored bytes of the record at `offset`, including padding.
    ///
    /// Blocks on the disk. Throws ``NeedleError/damaged(_:offset:expected:found:)`` when no record
    /// with the size field `size` begins there.
    package func rawRecord(at offset: UInt64, size: UInt32) throws(NeedleError) -> [UInt8] {
        let (data, end, isClosed) = state.withLock {
            ($0.generation.data, $0.end, $0.isClosed)
        }
        if isClosed { throw .closed(id) }
        let length = data.length(size: size)
        guard length <= UInt64(Volume.rawRecordBytes) else {
            throw .invalid(
                "volume \(id): a record of \(length) bytes is too large for one message")
        }
        guard offset < end, length <= end - offset, let header = try data.header(at: offset),
            header.isPlausible, header.size == size
        else {
            throw .damaged(
                id, offset: offset, expected: "a record of size \(size)", found: "another one")
        }
        let bytes = try readBuffer(data.file, at: offset, count: Int(length))
        guard bytes.readableBytes == Int(length) else {
            throw .damaged(
                id, offset: offset, expected: "\(length) bytes", found: "\(bytes.readableBytes)")
        }
        return Array(bytes.readableBytesView)
    }
}

extension Volume {
    /// Returns the cookie and append time of the key's record or tombstone at `offset`.
    ///
    /// This works for deleted files too, whose offsets a SeaweedFS index still lists. Blocks.
    /// Throws ``NeedleError/damaged(_:offset:expected:found:)`` if no record of `key` starts at
    /// `offset`.
    package func trace(
        of key: NeedleKey, at offset: UInt64
    ) throws(NeedleError) -> (cookie: UInt32, appendedAt: UInt64) {
        let (data, end, isClosed) = state.withLock { ($0.generation.data, $0.end, $0.isClosed) }
        if isClosed { throw .closed(id) }
        var reader = HeaderReader(data: data, length: end)
        guard let header = try reader.header(at: offset), header.id == key, header.isPlausible,
            let time = try reader.appendTime(at: offset, size: header.size)
        else {
            throw .damaged(
                id, offset: offset, expected: "a record of needle \(hex(key))", found: "another one"
            )
        }
        return (header.cookie, time)
    }
}
