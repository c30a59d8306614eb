import Locks
import Model
import Platform

/// Finds the value in an intact record without building a ``StoredNeedle``, which would take most
/// of the time of a small read.
///
/// It accepts only what ``Volume/isReadable(_:_:_:in:)`` would, and leaves every doubt to that.
struct BareReader {
    enum Outcome<Value> {
        case found(Value)
        case absent
        /// The record is not cached, or reading it has failed.
        case unread
        /// The record is unusual or damaged.
        case undecided
    }

    private static let headLength = LargeRecord.headLength

    let volume: Volume
    let decompressing: Bool

    /// Reads the value of a key; a `cookie` of `nil` matches any.
    func read(_ key: NeedleKey, cookie: UInt32?, mayBlock: Bool) -> Outcome<[UInt8]> {
        let located: (Volume.Generation, IndexEntry)?
        do {
            located = try volume.locate(key, mayBlock: mayBlock, onlyCurrent: true)
        } catch {
            return .unread
        }
        guard let (generation, entry) = located, !entry.isDeleted else { return .absent }
        let data = generation.data
        guard applies(to: data), !data.isInBase(entry), entry.size > 0 else { return .undecided }
        guard mayBlock || entry.size <= ValueLoader.callerBytes else { return .unread }
        let source = ValueSource(data, of: volume)
        let length = Int(data.length(size: entry.size))
        var outcome = Outcome<Int>.unread
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: length) { memory, count in
            let room = unsafe UnsafeMutableRawBufferPointer(
                start: memory.baseAddress, count: length)
            outcome = unsafe read((key, entry), cookie, from: source, into: room, mayBlock)
            if case .found(let found) = outcome { count = found }
        }
        switch outcome {
        case .found: return .found(bytes)
        case .absent: return .absent
        case .unread: return .unread
        case .undecided: return .undecided
        }
    }

    /// Leaves the value at the start of `room`, which is as long as the record, and returns its length.
    @inline(__always)
    private func read(
        _ file: KeyedEntry, _ cookie: UInt32?, from source: ValueSource,
        into room: UnsafeMutableRawBufferPointer, _ mayBlock: Bool
    ) -> Outcome<Int> {
        let offset = file.entry.offset
        guard file.entry.size > Volume.largeBodyBytes else {
            guard unsafe source.read(into: room, at: offset, mayBlock: mayBlock) else {
                return .unread
            }
            let head = unsafe UnsafeRawBufferPointer(rebasing: room[..<Self.headLength])
            let rest = unsafe UnsafeRawBufferPointer(rebasing: room[Self.headLength...])
            let outcome = unsafe verify(file, cookie, head: head.bytes, rest: rest.bytes)
            if case .found = outcome { unsafe room.copyMemory(from: rest) }
            return outcome
        }
        // A second read is cheaper than moving a large value, and the head fits behind the rest.
        if mayBlock { source.prefetch(at: offset, count: room.count) }
        let split = room.count - Self.headLength
        let head = unsafe UnsafeMutableRawBufferPointer(rebasing: room[split...])
        let rest = unsafe UnsafeMutableRawBufferPointer(rebasing: room[..<split])
        guard unsafe source.read(into: rest, at: offset + UInt64(head.count), mayBlock: mayBlock),
            unsafe source.read(into: head, at: offset, mayBlock: mayBlock)
        else { return .unread }
        return unsafe verify(
            file, cookie, head: UnsafeRawBufferPointer(head).bytes,
            rest: UnsafeRawBufferPointer(rest).bytes)
    }

    /// Returns whether the records of a file may be passed to ``verify(_:_:head:rest:)``.
    func applies(to data: DataFile) -> Bool {
        data.version == 3 && !volume.mayListDamage.load(ordering: .relaxed)
    }

    /// Verifies a whole record, and returns the length of the value at the start of `rest`.
    ///
    /// `head` has the first ``LargeRecord/headLength`` bytes.
    func verify(_ file: KeyedEntry, _ cookie: UInt32?, head: RawSpan, rest: RawSpan) -> Outcome<Int>
    {
        let size = file.entry.size
        let length = Int(head.bigEndianWord(at: RecordHeader.length))
        let footer = Int(size) - 4
        guard head.bigEndianNumber(in: 4..<12) == file.key, head.bigEndianWord(at: 12) == size,
            length > 0, length <= footer,
            let fields = FieldLayout(rest.extracting(length..<footer)),
            !fields.flags.contains(.compressed) || (!decompressing && size != Record.emptyFileSize),
            Record.isRight(
                stored: rest.bigEndianWord(at: footer),
                for: CRC32C.checksum(rest.extracting(0..<length)))
        else { return .undecided }
        switch MetaCRCFault.check(
            head: head, rest: rest.extracting(length..<rest.byteCount), size: size,
            indexed: file.entry.check, version: 3)
        {
        case .confirmed: break
        // If the index has fingerprints, they decide about such a record.
        case .unknown: if volume.state.withLock({ $0.tally != nil }) { return .undecided }
        case .broken, .changed: return .undecided
        }
        if let cookie, cookie != head.bigEndianWord(at: 0) { return .absent }
        let lifetime = Lifetime(
            ttl: fields.ttl, lastModified: fields.lastModified, flags: fields.flags,
            appendedAt: rest.bigEndianNumber(in: footer + 4..<footer + 12))
        if lifetime != nil, volume.hasExpired(lifetime) { return .absent }
        return .found(length)
    }
}
