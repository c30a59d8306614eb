import Bytes
import Model
package import Platform

/// When a file with a TTL expires.
struct Lifetime: Equatable {
    /// The last Unix second in which the file is served.
    let lastSecond: UInt64
    /// The TTL in seconds, or an estimate of it.
    let seconds: UInt64
    /// Whether ``seconds`` is the exact TTL.
    ///
    /// The table of a thin replica stores only the expiry time, so its files have an estimate.
    let isExact: Bool

    init(lastSecond: UInt64, seconds: UInt64) {
        self.lastSecond = lastSecond
        self.seconds = seconds
        isExact = true
    }

    /// Returns `nil` for a file that does not expire; `appendedAt` is in Unix nanoseconds.
    init?(ttl: TimeToLive, lastModified: UInt64?, flags: Record.Flags, appendedAt: UInt64) {
        guard
            let lastSecond = Record.lastSecond(
                ttl: ttl, lastModified: lastModified,
                fromLastModified: flags.contains(.expiresFromLastModified), appendedAt: appendedAt)
        else { return nil }
        self.lastSecond = lastSecond
        seconds = ttl.seconds
        isExact = true
    }

    /// Reads the lifetime from the bytes of a record's fields.
    init?(fields bytes: RawSpan, appendedAt: UInt64) {
        guard bytes.byteCount > 0,
            Record.Flags(rawValue: UInt8(bytes.bigEndianNumber(in: 0..<1))).contains(.ttl),
            let fields = FieldLayout(bytes)
        else { return nil }
        self.init(
            ttl: fields.ttl, lastModified: fields.lastModified, flags: fields.flags,
            appendedAt: appendedAt)
    }

    /// Reads the lifetime of the record at the end of `buffer`.
    ///
    /// `size` is the record's size field, and `dataLength` the length of the file's data in it.
    init?(
        ending buffer: borrowing ByteBuffer, size: UInt32, dataLength: UInt64, version: UInt8,
        appendedAt: UInt64
    ) {
        // The size covers a 4-byte length, the data and the fields; the footer and padding follow.
        guard version >= 2, dataLength > 0, UInt64(size) > dataLength + 4 else { return nil }
        let end =
            buffer.readableBytes - Record.padding(size: size, version: version)
            - Record.footerLength(version)
        let fields = end - Int(UInt64(size) - dataLength - 4)..<end
        self.init(
            fields: buffer.readableBytesSpan.extracting(fields),
            appendedAt: version == 3 ? appendedAt : 0)
    }

    /// Returns `nil` for a file that does not expire.
    init?(_ needle: StoredNeedle) {
        guard let lastSecond = needle.lastSecond else { return nil }
        self.lastSecond = lastSecond
        seconds = needle.ttl.seconds
        isExact = true
    }

    /// Estimates the lifetime of a file in the base of a thin replica, or returns `nil` without a
    /// TTL.
    init?(_ row: BaseRow) {
        guard row.expiry > 0 else { return nil }
        lastSecond = row.expiry
        isExact = false
        seconds = row.expiry - min(row.expiry, row.summary.appendTime / 1_000_000_000)
    }

    /// Returns whether clients find the file expired in the Unix second `now`.
    ///
    /// They go by the wall clock, because an early 404 destroys nothing. The time that the clock
    /// has skipped does not count, as for a vacuum.
    func isOver(at now: UInt64, corrections: @autoclosure () -> [TrustedTime.Correction]) -> Bool {
        // A correction only postpones the end, so the read of a live file takes no lock.
        guard now > lastSecond else { return false }
        return TrustedTime(seconds: now, corrections: corrections())
            .isOver(lastSecond: lastSecond, lifetime: seconds)
    }
}

extension StoredNeedle {
    /// Returns whether clients find the file expired, by a clock that has had these corrections.
    package func isExpired(
        at now: UInt64, corrections: @autoclosure () -> [TrustedTime.Correction]
    ) -> Bool {
        Lifetime(self)?.isOver(at: now, corrections: corrections()) ?? false
    }
}

extension Volume {
    /// Returns whether clients find a file expired.
    package func hasExpired(_ needle: StoredNeedle) -> Bool { hasExpired(Lifetime(needle)) }

    /// Returns whether clients find a file with this lifetime expired.
    func hasExpired(_ lifetime: Lifetime?) -> Bool {
        lifetime?.isOver(at: wallSeconds, corrections: environment.trustedTime.corrections) ?? false
    }

    /// Returns whether a file has expired and will stay so, which makes its delete unnecessary.
    ///
    /// A file that a jump of the clock has hidden is served again once the jump is a correction.
    func staysExpired(_ lifetime: Lifetime?) -> Bool {
        hasExpired(lifetime) && (environment.clock?.state.jump ?? 0) == 0
    }
}

extension DataFile {
    /// Returns a file's lifetime and append time, without reading its data or a thin replica's
    /// base.
    ///
    /// `loaded` is the whole record, if the caller has already read it. A record that cannot be
    /// read counts as a file without a TTL.
    func dates(of key: NeedleKey, _ entry: IndexEntry, loaded: ByteBuffer? = nil)
        -> (lifetime: Lifetime?, appendedAt: UInt64)
    {
        if isInBase(entry) {
            return baseRow(key, entry).map { (Lifetime($0), $0.summary.appendTime) } ?? (nil, 0)
        }
        if let loaded, let needle = try? decode(loaded, key, entry) {
            return (Lifetime(needle), needle.appendedAtNanoseconds)
        }
        guard version >= 2, let frame = try? frame(at: entry.offset), frame.header.id == key,
            let needle = StoredNeedle(withoutData: frame)
        else { return (nil, 0) }
        return (Lifetime(needle), frame.appendedAt)
    }
}
