import Bytes
import Locks
import Model
import Platform

/// A verified value in memory, and its needle, whose body must not be read.
struct LoadedValue: Sendable {
    let needle: StoredNeedle
    let bytes: [UInt8]
}

/// Reads whole values for the async calls, on the caller's thread if they are cached.
///
/// The shortcuts handle only intact records. All else goes to `Volume.read`,
/// which repairs the index, lists damage and words the errors.
struct ValueLoader: Sendable {
    enum Outcome {
        case found(LoadedValue)
        case absent
        /// The shortcut does not apply.
        case undecided
    }

    /// The largest record that is read on the caller's thread.
    static let callerBytes = 1 << 20

    let volume: Volume
    let decompressing: Bool

    /// Returns the value of a key; a `cookie` of `nil` matches any.
    func load(_ key: NeedleKey, cookie: UInt32?) async throws(NeedleError) -> LoadedValue? {
        switch shortcut(key, cookie, mayBlock: false) {
        case .found(let value): return value
        case .absent: return nil
        case .undecided:
            return try await volume.offloaded { () throws(NeedleError) in try read(key, cookie) }
        }
    }

    /// Like ``load(_:cookie:)``, but faster because it decodes no metadata.
    func bytes(_ key: NeedleKey, cookie: UInt32?) async throws(NeedleError) -> [UInt8]? {
        switch BareReader(volume: volume, decompressing: decompressing)
            .read(key, cookie: cookie, mayBlock: false)
        {
        case .found(let bytes): return bytes
        case .absent: return nil
        case .undecided: return try await load(key, cookie: cookie)?.bytes
        case .unread:
            return try await volume.offloaded { () throws(NeedleError) in
                try blockingBytes(key, cookie: cookie)
            }
        }
    }

    func blockingBytes(_ key: NeedleKey, cookie: UInt32?) throws(NeedleError) -> [UInt8]? {
        switch BareReader(volume: volume, decompressing: decompressing)
            .read(key, cookie: cookie, mayBlock: true)
        {
        case .found(let bytes): bytes
        case .absent: nil
        case .undecided, .unread: try read(key, cookie)?.bytes
        }
    }

    /// Decodes a record that a scan has read.
    func decode(_ record: ByteBuffer, _ file: KeyedEntry, in data: DataFile) -> Outcome {
        guard let needle = try? data.decode(record, file.key, file.entry) else { return .undecided }
        return accept(needle, nil, cookie: nil, file.entry, in: data)
    }

    private func read(_ key: NeedleKey, _ cookie: UInt32?) throws(NeedleError) -> LoadedValue? {
        if case .found(let value) = shortcut(key, cookie, mayBlock: true) { return value }
        var cookie = cookie
        if cookie == nil { cookie = try volume.cookie(of: key)?.cookie }
        guard let cookie, let needle = try volume.read(key, cookie: cookie) else { return nil }
        return LoadedValue(needle: needle, bytes: try needle.value(decompressing: decompressing))
    }

    private func shortcut(_ key: NeedleKey, _ cookie: UInt32?, mayBlock: Bool) -> Outcome {
        do throws(NeedleError) {
            guard
                let (generation, entry) = try volume.locate(
                    key, mayBlock: mayBlock, onlyCurrent: true), !entry.isDeleted
            else { return .absent }
            let data = generation.data
            if entry.size <= Volume.largeBodyBytes {
                guard !mayBlock, let needle = try data.readCached(key, entry) else {
                    return .undecided
                }
                return accept(needle, nil, cookie: cookie, entry, in: data)
            }
            guard mayBlock || entry.size <= Self.callerBytes, data.version > 1,
                !data.isInBase(entry), !volume.mayListDamage.load(ordering: .relaxed),
                let value = try readLarge(key, entry, in: data, mayBlock: mayBlock)
            else { return .undecided }
            return accept(value.needle, value.bytes, cookie: cookie, entry, in: data)
        } catch {
            return .undecided
        }
    }

    /// Checks a verified needle's cookie and lifetime; `bytes` is its data unless its body has that.
    private func accept(
        _ needle: StoredNeedle, _ bytes: [UInt8]?, cookie: UInt32?, _ entry: IndexEntry,
        in data: DataFile
    ) -> Outcome {
        guard !(decompressing && needle.isCompressed),
            let isReadable = try? volume.isReadable(
                needle, cookie ?? needle.cookie, entry, in: data)
        else { return .undecided }
        guard isReadable else { return .absent }
        if let bytes { return .found(LoadedValue(needle: needle, bytes: bytes)) }
        guard case .bytes(let buffer) = needle.body,
            let copy = buffer.getBytes(at: buffer.readerIndex, length: buffer.readableBytes)
        else { return .undecided }
        return .found(LoadedValue(needle: needle, bytes: copy))
    }

    /// Reads a large record's data straight into the array that the caller gets, and verifies it.
    private func readLarge(
        _ key: NeedleKey, _ entry: IndexEntry, in data: DataFile, mayBlock: Bool
    ) throws(NeedleError) -> LoadedValue? {
        let start = entry.offset + UInt64(LargeRecord.headLength)
        let count = Int(data.length(size: entry.size)) - LargeRecord.headLength
        if mayBlock {
            data.file.loadExactly(at: entry.offset, count: LargeRecord.headLength + count)
        }
        var bytes = unsafe [UInt8](unsafeUninitializedCapacity: count) { memory, filled in
            let target = unsafe UnsafeMutableRawBufferPointer(
                start: memory.baseAddress, count: count)
            if mayBlock {
                filled = (try? unsafe data.file.read(into: target, at: start)) ?? 0
            } else {
                filled = (try? unsafe data.file.readCached(into: target, at: start)) ?? 0
            }
        }
        guard bytes.count == count else { return nil }
        let record = try LargeRecord(key, entry, in: data) { offset, length throws(NeedleError) in
            if offset >= start { return ByteBuffer(bytes: bytes[Int(offset - start)...]) }
            if mayBlock { return try readBuffer(data.file, at: offset, count: length) }
            var head = ByteBuffer()
            return try readAppendingCached(&head, data.file, at: offset, count: length) ? head : nil
        }
        guard let record else { return nil }
        bytes.removeLast(count - record.range.count)
        let checksum = unsafe bytes.withUnsafeBytes { unsafe CRC32C.checksum($0) }
        guard Record.isRight(stored: record.storedChecksum, for: checksum) else { return nil }
        let body = FileBody(unread: record.range, front: ByteBuffer())
        return LoadedValue(needle: record.needle(with: body, checksum: checksum), bytes: bytes)
    }
}
