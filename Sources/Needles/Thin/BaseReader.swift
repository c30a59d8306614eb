import Bytes
import Model
import Platform
import Locks

/// Reads a ``BaseSource``, and decides what its failures mean.
final class BaseReader: Sendable {

    /// The number of loaded ranges that are kept, because a scan goes back within a record.
    private static let keptRanges = 2
    /// The shortest range that is worth a thread.
    private static let prefetchedBytes = 1 << 20
    static let filler: UInt8 = 0xa5

    let volume: VolumeID
    let encoding: Encoding
    /// What is known of the objects, which all readers of a replica share; `nil` for shards.
    let watch: TierWatch?
    /// Whether pages beyond repair read as filler, so that their records fail like damaged ones.
    ///
    /// Every other failure becomes ``NeedleError/baseUnreachable(_:)``.
    private let fillsDamage: Bool
    /// Whether pages read as filler even if the shards that they lack may return.
    private let fillsMissing: Bool
    private let wasOutage = Atomic(false)
    /// The offset up to which reads fetch more than they need.
    private let aheadEnd: UInt64
    private let origin: (any BaseSource)?
    private let loaded = Mutex<[(start: UInt64, bytes: ByteBuffer)]>([])
    private let prefetched = Mutex<(range: Range<UInt64>, call: BackgroundCall<ByteBuffer?>)?>(nil)

    /// Creates a reader; `source` is `nil` outside a server.
    init(
        _ encoding: Encoding, of volume: VolumeID, fillsDamage: Bool = true,
        fillsMissing: Bool = false, readsAhead: Bool = false, source: (any BaseSource)?
    ) {
        self.encoding = encoding
        self.volume = volume
        self.fillsDamage = fillsDamage
        self.fillsMissing = fillsMissing
        aheadEnd = readsAhead ? encoding.baseSize : 0
        origin = source
        watch =
            encoding.kind == .objects
            ? TierWatch(TierFolder(volume: volume, encoding: encoding.id)) : nil
    }

    private init(
        like other: BaseReader, fillsDamage: Bool = true, fillsMissing: Bool = false,
        aheadEnd: UInt64 = 0, source: (any BaseSource)? = nil
    ) {
        encoding = other.encoding
        volume = other.volume
        watch = other.watch
        origin = source ?? other.origin
        self.fillsDamage = fillsDamage
        self.fillsMissing = fillsMissing
        self.aheadEnd = min(aheadEnd, other.encoding.baseSize)
    }

    /// The largest read of the source.
    var piece: Int { watch == nil ? 4 << 20 : BaseWindow.capacity }

    /// Returns another reader of the same base, for reads in order up to `end`.
    func readingAhead(to end: UInt64, _ patience: JobPatience) -> BaseReader {
        BaseReader(
            like: self, fillsDamage: fillsDamage, fillsMissing: fillsMissing, aheadEnd: end,
            source: origin?.waiting(patience))
    }

    /// Returns another reader of the same base, which tolerates no failure.
    func strict(readsAhead: Bool) -> BaseReader {
        BaseReader(like: self, fillsDamage: false, aheadEnd: readsAhead ? .max : 0)
    }

    /// Another reader of the same base, which fails only while a known holder does not answer.
    var acceptingLoss: BaseReader {
        BaseReader(like: self, fillsMissing: true)
    }

    /// Another reader of the same base; see ``BaseSource/checkingParity()``.
    var checkingParity: BaseReader {
        BaseReader(like: self, source: origin?.checkingParity())
    }

    /// Returns another reader of the same base; see ``BaseSource/waiting(_:)``.
    func waiting(_ patience: JobPatience) -> BaseReader {
        BaseReader(like: self, source: origin?.waiting(patience))
    }

    var warning: String? { origin?.warning }

    /// Returns whether a header begins in a page that was beyond repair, so that its key is lost.
    static func isFiller(_ header: RecordHeader) -> Bool {
        let word = UInt32(filler) * 0x0101_0101
        return header.cookie == word && header.id >> 32 == word
    }

    /// Whether the last failure came from a place that did not answer, and so may pass.
    var isInOutage: Bool { wasOutage.load(ordering: .relaxed) }

    /// Checks the whole base against its redundancy.
    func verify(isCancelled: () -> Bool) throws(NeedleError) {
        do throws(BaseError) {
            try source().verify(isCancelled: isCancelled)
            watch?.noteCheck(nil)
        } catch {
            watch?.noteCheck(error)
            if let offset = origin?.failedOffset { watch?.suspect(offset) }
            throw NeedleError(failure(error))
        }
    }

    /// Notes that the object store has returned other bytes for a file, and returns the error for that.
    func changed(_ key: NeedleKey) -> NeedleError {
        watch?.note(key, isIntact: false)
        wasOutage.store(false, ordering: .relaxed)
        return NeedleError(failure(.damaged(watch?.change(of: key) ?? "")))
    }

    /// Reads a range from the source at once, and keeps nothing.
    func download(_ range: Range<UInt64>) throws(NeedleError) -> ByteBuffer {
        try disk { () throws(DiskError) in try unsafe Self.buffer(for: range, filledBy: fetch) }
    }

    /// Fills `buffer` from a range within the base.
    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(DiskError) {
        var done = 0
        while done < buffer.count {
            let position = offset + UInt64(done)
            let rest = unsafe UnsafeMutableRawBufferPointer(
                rebasing: buffer[done..<min(buffer.count, done + piece)])
            let known = loaded.withLock { ranges in
                ranges.last { $0.start <= position && position - $0.start < $0.bytes.readableBytes }
            }
            if let (start, bytes) = known {
                let skipped = Int(position - start)
                let count = min(rest.count, bytes.readableBytes - skipped)
                unsafe bytes.withUnsafeReadableBytes {
                    unsafe rest.copyMemory(from: .init(rebasing: $0[skipped..<skipped + count]))
                }
                done += count
            } else if position < aheadEnd {
                let rest = position..<aheadEnd
                prefetch(rest.dropFirst(try load(rest).readableBytes))
            } else {
                try unsafe fetch(into: rest, at: position)
                done += rest.count
            }
        }
    }

    /// Returns the first ``piece`` bytes of a range, and keeps them in memory for the next reads.
    @discardableResult
    func load(_ range: Range<UInt64>) throws(DiskError) -> ByteBuffer {
        let range = range.prefix(piece)
        let early = prefetched.withLock { $0.take() }
        let result =
            if let bytes = try early?.call.wait(), early?.range == range { bytes } else {
                try unsafe Self.buffer(for: range, filledBy: fetch)
            }
        loaded.withLock { $0 = $0.suffix(Self.keptRanges - 1) + [(range.lowerBound, result)] }
        return result
    }

    /// Begins to read the range that ``load(_:)`` will get next.
    ///
    /// A failure is dropped, so that only the caller's own read decides what it means.
    func prefetch(_ range: Range<UInt64>) {
        let range = range.prefix(piece)
        guard range.count >= Self.prefetchedBytes, let origin else { return }
        let call = BackgroundCall<ByteBuffer?>(name: "read-ahead") {
            try? unsafe Self.buffer(for: range) { buffer, offset throws(BaseError) in
                try unsafe origin.read(into: buffer, at: offset)
            }
        }
        prefetched.withLock { $0 = (range, call) }
    }

    private static func buffer<Failure>(
        for range: Range<UInt64>,
        filledBy read: (UnsafeMutableRawBufferPointer, UInt64) throws(Failure) -> Void
    ) throws(Failure) -> ByteBuffer {
        var bytes = ByteBuffer(capacity: range.count)
        try unsafe bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: range.count) {
            buffer throws(Failure) in
            try unsafe read(.init(rebasing: buffer[..<range.count]), range.lowerBound)
            return range.count
        }
        return bytes
    }

    private func fetch(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64)
        throws(DiskError)
    {
        var isAllLost = false
        do throws(BaseError) {
            try unsafe source().read(into: buffer, at: offset)
            watch?.noteRead(at: offset, nil)
            return
        } catch {
            watch?.noteRead(at: offset, error)
            let isOutage = if case .unreachable = error { true } else { false }
            wasOutage.store(isOutage, ordering: .relaxed)
            switch error {
            case .damaged where fillsDamage: break
            case .missing where fillsMissing:
                isAllLost = origin?.lacksAll(of: offset..<offset + UInt64(buffer.count)) == true
            default: throw failure(error)
            }
        }
        // The range is halved until single pages fail, so that no intact page is given up.
        let page = UInt64(encoding.pageSize)
        let first = offset / page
        let last = (offset + UInt64(buffer.count) - 1) / page
        guard first < last, !isAllLost else {
            unsafe buffer.initializeMemory(as: UInt8.self, repeating: Self.filler)
            return
        }
        let half = Int((first + last + 1) / 2 * page - offset)
        try unsafe fetch(into: .init(rebasing: buffer[..<half]), at: offset)
        try unsafe fetch(into: .init(rebasing: buffer[half...]), at: offset + UInt64(half))
    }

    private func source() throws(BaseError) -> any BaseSource {
        guard let origin else { throw .unreachable("only a volume server can read it") }
        return origin
    }

    private func failure(_ error: BaseError) -> DiskError {
        let state = if case .damaged = error { "is damaged" } else { "is unavailable" }
        return DiskError(
            call: "volume \(volume): its \(encoding.adjective) data \(state): \(error)", path: "",
            code: CInt(NeedleError.baseMarker))
    }
}
