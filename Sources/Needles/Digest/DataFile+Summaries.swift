import Bytes
import Model

extension DataFile {
    /// The result of reading a record to compute its summary: its fingerprint (hash) and append
    /// time.
    struct Reading {
        let summary: RecordSummary
        /// The damage that was found, or `nil` if none was.
        var damage: Recovery.DamagedFile?
        let bytes: UInt64
    }

    func summary(of needle: StoredNeedle) -> RecordSummary {
        let fingerprint = fingerprint(
            needle.id, needle.cookie, length: needle.length, checksum: needle.checksum,
            RecordFields(of: needle))
        return RecordSummary(fingerprint: fingerprint, appendTime: needle.appendedAtNanoseconds)
    }

    /// Computes the summary of a live entry from its record.
    ///
    /// A record with a valid metadata CRC yields the
    /// correct fingerprint even if its data is damaged. A record without a metadata CRC is read in
    /// full, because its stored data checksum may be in SeaweedFS's legacy form. `bytes` are those
    /// of the whole record, if the caller has read them.
    func summarize(_ key: NeedleKey, _ entry: IndexEntry, bytes record: ByteBuffer? = nil)
        throws(NeedleError) -> Reading
    {
        if let row = baseRow(key, entry) {
            return Reading(summary: row.summary, bytes: UInt64(BaseRow.length))
        }
        if entry.size > UInt32(Volume.largeBodyBytes),
            Record.padding(size: entry.size, version: version) >= 4,
            let frame = try verifiedFrame(of: key, entry), !frame.isEnvelope,
            let summary = try summary(of: frame)
        {
            return Reading(summary: summary, bytes: 2 * Record.sector)
        }
        let bytes = length(size: entry.size)
        switch try verify(key, entry, bytes: record) {
        case .intact(let needle): return Reading(summary: summary(of: needle), bytes: bytes)
        case .damaged(let damage):
            let frame = try verifiedFrame(of: key, entry)
            var found = RecordSummary(
                fingerprint: KeyState.unknownFingerprint, appendTime: frame?.appendedAt ?? 0)
            if let frame, let summary = try summary(of: frame) { found = summary }
            return Reading(summary: found, damage: damage, bytes: bytes)
        }
    }

    /// Computes a summary from a record's metadata (`frame`) without reading the file's data.
    ///
    /// The caller must know that `frame` is intact. Returns `nil` if it does not determine a
    /// fingerprint.
    func summary(of frame: RecordFrame) throws(NeedleError) -> RecordSummary? {
        if frame.isEnvelope || version == 1, let lost = try lostFingerprint(in: frame) {
            return RecordSummary(fingerprint: lost, appendTime: frame.appendedAt)
        }
        guard !frame.isEnvelope, let fields = frame.fields else { return nil }
        let isEmptyFile =
            frame.header.size == Record.emptyFileSize && frame.checksum == Record.emptyFileChecksum
        let fingerprint = fingerprint(
            frame.header.id, frame.header.cookie,
            length: isEmptyFile ? 0 : UInt64(frame.data.count), checksum: frame.checksum, fields)
        return RecordSummary(fingerprint: fingerprint, appendTime: frame.appendedAt)
    }

    /// Computes the summary of a scanned file whose `fields` are laid out in `bytes`.
    @inline(__always)
    func summary(
        of record: ScannedRecord, dataLength: UInt64, _ fields: FieldLayout, in bytes: RawSpan
    ) -> RecordSummary {
        let input = FingerprintInput(
            key: record.header.id, cookie: record.header.cookie, length: dataLength,
            checksum: record.dataChecksum, flags: fields.flags, ttl: hashedTTL(fields.ttl),
            lastModified: fields.lastModified)
        let fingerprint = input.fingerprint {
            $0.add(text: bytes.extracting(fields.name?.range ?? 0..<0))
            $0.add(text: bytes.extracting(fields.mime?.range ?? 0..<0))
            $0.add(text: bytes.extracting(fields.pairs?.range ?? 0..<0))
        }
        return RecordSummary(fingerprint: fingerprint, appendTime: record.appendedAt)
    }

    /// Returns the volume's TTL for a record without one.
    ///
    /// The record would inherit that TTL when copied to another replica, and both must have the
    /// same fingerprint.
    private func hashedTTL(_ own: TimeToLive) -> TimeToLive {
        own.isNone && version >= 2 ? superBlock.ttl : own
    }

    @inline(__always)
    private func fingerprint(
        _ key: NeedleKey, _ cookie: UInt32, length: UInt64, checksum: UInt32, _ fields: RecordFields
    ) -> UInt64 {
        FingerprintInput(
            key: key, cookie: cookie, length: length, checksum: checksum, flags: fields.flags,
            ttl: hashedTTL(fields.ttl), lastModified: fields.lastModified
        ).fingerprint(text: fields)
    }

    enum Verdict {
        case intact(StoredNeedle)
        case damaged(Recovery.DamagedFile)
    }

    /// Reads a whole record and verifies its checksum, even if it was verified before.
    ///
    /// `bytes` are those of the whole record, if the caller has read them.
    func verify(_ key: NeedleKey, _ entry: IndexEntry, bytes: ByteBuffer? = nil) throws(NeedleError)
        -> Verdict
    {
        if entry.size > UInt32(Volume.largeBodyBytes) { verified.forget(at: entry.offset) }
        var reason = MetaCRCFault.text
        do throws(NeedleError) {
            let needle = try read(key, entry, loaded: bytes)
            if !needle.hasZeroedCookie { return .intact(needle) }
        } catch .damaged(_, _, let expected, let found) {
            reason = "\(found) instead of \(expected)"
        }
        return .damaged(
            Recovery.DamagedFile(
                cookie: try originalCookie(key, entry), offset: entry.offset, found: reason))
    }

    /// Returns the cookie of a damaged record, using the metadata CRC to correct a single corrupt
    /// byte.
    private func originalCookie(_ key: NeedleKey, _ entry: IndexEntry) throws(NeedleError)
        -> UInt32?
    {
        guard let fault = try metaCRCFault(entry), fault.changedByte != nil,
            let header = try header(at: entry.offset).map(fault.corrected), header.id == key
        else { return try cookie(key, entry) }
        return header.cookie
    }
}
