import Model
import Bytes
import Platform

/// The number and size of a volume's files that have a TTL, by the time at which they expire.
///
/// Files whose lifetimes end close together share a bucket. A bucket spans at most 1/256 of the
/// TTL, or two seconds, and its files count as expired once the last of them has.
struct ExpiryTable: Equatable {
    /// A class of TTLs between two powers of two, whose buckets have the same width.
    private struct Scale: Comparable {
        private static let inexactFlag: UInt8 = 0x80
        /// The base-2 logarithm of the bucket width, plus `inexactFlag` if the TTL is an estimate.
        let stored: UInt8

        init(stored: UInt8) { self.stored = stored }

        init(_ lifetime: Lifetime) {
            // The width is the TTL's highest power of two divided by 256, and at least two seconds.
            let shift = min(max(1, 55 - lifetime.seconds.leadingZeroBitCount), 32)
            stored = UInt8(shift) | (lifetime.isExact ? 0 : Self.inexactFlag)
        }

        /// The number of seconds that one bucket spans.
        var width: UInt64 { 1 << UInt64(min(32, stored & ~Self.inexactFlag)) }
        /// An upper bound of the TTL, if one is known.
        var longestTTL: UInt64? { stored & Self.inexactFlag == 0 ? width << 9 : nil }

        static func < (one: Scale, other: Scale) -> Bool { one.stored < other.stored }
    }

    /// The files of one scale that expire in one span of time.
    private struct Bucket: Equatable {
        let scale: Scale
        /// The range of the files' ``Lifetime/lastSecond``.
        var first, last: UInt64
        var files, bytes: UInt64

        func isOver(_ second: UInt64, at time: TrustedTime) -> Bool {
            time.isOver(lastSecond: second, lifetime: scale.longestTTL)
        }
    }

    /// Lifetimes that end after this Unix second come from damaged records, and could overflow.
    private static let latestSecond: UInt64 = 1 << 41

    /// The buckets, sorted by scale and time.
    private var buckets: [Bucket] = []

    init() {}

    var isEmpty: Bool { buckets.isEmpty }

    /// Counts a file that was appended in the Unix second `now`.
    mutating func add(_ lifetime: Lifetime, bytes: UInt64, now: UInt64) {
        guard lifetime.lastSecond < Self.latestSecond else { return }
        let (index, exists) = place(of: lifetime)
        guard !exists else {
            buckets[index].files += 1
            buckets[index].bytes += bytes
            return
        }
        let scale = Scale(lifetime)
        let first = lifetime.lastSecond & ~(scale.width - 1)
        buckets.insert(
            Bucket(
                scale: scale, first: first, last: first + scale.width - 1, files: 1, bytes: bytes),
            at: index)
        merge(scale, before: now)
    }

    /// Stops counting a file that was overwritten or deleted.
    mutating func remove(_ lifetime: Lifetime, bytes: UInt64) {
        guard case (let index, true) = place(of: lifetime) else { return }
        buckets[index].files -= 1
        buckets[index].bytes -= min(bytes, buckets[index].bytes)
        if buckets[index].files == 0 { buckets.remove(at: index) }
    }

    /// Returns the files that have certainly expired.
    func expired(at time: TrustedTime) -> (files: UInt64, bytes: UInt64) {
        var files: UInt64 = 0
        var bytes: UInt64 = 0
        for bucket in buckets where bucket.isOver(bucket.last, at: time) {
            files &+= bucket.files
            bytes &+= bucket.bytes
        }
        return (files, bytes)
    }

    /// Returns whether a file may have expired, even if others of its bucket have not.
    func mayHaveExpired(at time: TrustedTime) -> Bool {
        buckets.contains { $0.isOver($0.first, at: time) }
    }

    /// Returns the earliest second in which ``expired(at:)`` can have another result.
    func nextChange(after time: TrustedTime) -> UInt64? {
        buckets.lazy.filter { !$0.isOver($0.last, at: time) }.map { $0.last + 1 }.min()
    }

    /// Returns the index of the bucket for a lifetime, or the index at which it belongs.
    private func place(of lifetime: Lifetime) -> (index: Int, exists: Bool) {
        let scale = Scale(lifetime)
        let second = lifetime.lastSecond
        let low = buckets.partitionPoint { ($0.scale, $0.last) >= (scale, second) }
        return (
            low, low < buckets.count && buckets[low].scale == scale && buckets[low].first <= second
        )
    }

    /// Joins the buckets that lie in the past, which bounds their number however long uploads last.
    private mutating func merge(_ scale: Scale, before now: UInt64) {
        guard let start = buckets.firstIndex(where: { $0.scale == scale }) else { return }
        let later = buckets[(start + 1)...].prefix { $0.scale == scale && $0.last < now }
        guard let last = later.last?.last else { return }
        let sum = later.reduce(into: buckets[start]) { sum, bucket in
            sum.files += bucket.files
            sum.bytes += bucket.bytes
        }
        buckets.replaceSubrange(start..<later.endIndex, with: [sum])
        buckets[start].last = last
    }

    // MARK: Stored form

    func write(to buffer: inout ByteBuffer) {
        for bucket in buckets {
            buffer.writeInteger(bucket.scale.stored)
            buffer.writeMultipleIntegers(bucket.first, bucket.last, bucket.files, bucket.bytes)
        }
    }

    /// Reads buckets up to the end of `buffer`; returns `nil` if one is malformed.
    init?(reading buffer: inout ByteBuffer) {
        while let scale = buffer.readInteger(as: UInt8.self) {
            guard
                let (first, last, files, bytes) = buffer.readMultipleIntegers(
                    as: (UInt64, UInt64, UInt64, UInt64).self),
                first <= last, last < 2 * Self.latestSecond, files > 0,
                max(files, bytes) <= IndexEntry.largestOffset
            else { return nil }
            buckets.append(
                Bucket(
                    scale: Scale(stored: scale), first: first, last: last, files: files,
                    bytes: bytes))
        }
    }
}
