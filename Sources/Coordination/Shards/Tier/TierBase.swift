import Model
import Needles
import Platform
import Locks

/// Reads a tiered volume's base from its parts in the object store.
///
/// Parts have no checksums of their own, so the replica verifies each record against its table. The
/// encoding's page size is the size of a part.
struct TierBase: BaseSource {
    let encoding: Encoding
    let folder: TierFolder
    private var store: any TierStore
    private var isForJob = false
    private let sampler: TierSampler

    init(_ encoding: Encoding, of volume: VolumeID, in store: any TierStore, firstTurn: UInt64) {
        precondition(
            encoding.kind == .objects && encoding.isComplete, "the encoding describes no objects")
        self.encoding = encoding
        self.store = store
        folder = TierFolder(volume: volume, encoding: encoding.id)
        sampler = TierSampler(encoding, in: folder, firstTurn: firstTurn)
    }

    var warning: String? { sampler.warning }
    var failedOffset: UInt64? { sampler.failedPart.map { encoding.range(ofPart: $0).lowerBound } }

    func waiting(_ patience: JobPatience) -> any BaseSource {
        var base = self
        base.store = store.waiting(patience)
        base.isForJob = true
        return base
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(BaseError) {
        var done = 0
        while done < buffer.count {
            let (part, start) = (offset + UInt64(done)).quotientAndRemainder(
                dividingBy: UInt64(encoding.pageSize))
            let key = folder.key(ofPart: part)
            let count = min(buffer.count - done, Int(encoding.pageSize) - Int(start))
            do {
                let facts = try unsafe store.read(
                    key, at: start, into: .init(rebasing: buffer[done..<done + count]))
                sampler.note(facts, of: part)
            } catch {
                throw BaseError(error, of: key)
            }
            done += count
        }
    }

    func verify(isCancelled: () -> Bool) throws(BaseError) {
        try sampler.check(in: store, isForJob: isForJob, isCancelled: isCancelled)
    }

    /// Returns a source that also verifies the whole base; objects have a checksum instead of
    /// parity.
    func checkingParity() -> any BaseSource { ReadBack(self) }
}

/// A source that sums up the checksum of a base while a scan reads it, so that verifying an upload
/// needs no second download.
private final class ReadBack: BaseSource {
    /// The most bytes that are read at once to fill a gap.
    private static let piece = 4 << 20

    private let base: TierBase
    /// The checksum of the first `length` bytes.
    private let sum = Mutex<(length: UInt64, checksum: UInt32)>((0, 0))

    init(_ base: TierBase) { self.base = base }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(BaseError) {
        try advance(to: offset) { false }
        try unsafe base.read(into: buffer, at: offset)
        let (length, checksum) = sum.withLock { $0 }
        let end = offset + UInt64(buffer.count)
        guard length < end else { return }
        let new = unsafe CRC32C.checksum(
            UnsafeRawBufferPointer(rebasing: buffer[Int(length - offset)...]).bytes,
            continuing: checksum)
        sum.withLock { if $0.length < end { $0 = (end, new) } }
    }

    func verify(isCancelled: () -> Bool) throws(BaseError) {
        try advance(to: base.encoding.baseSize, isCancelled: isCancelled)
        guard [sum.withLock { $0.checksum }] == base.encoding.checksums else {
            throw .damaged(
                "the store returns other bytes than were uploaded to \(base.folder.prefix)")
        }
    }

    /// Extends the checksum up to `end`, by reading the bytes that the scan has skipped.
    private func advance(to end: UInt64, isCancelled: () -> Bool) throws(BaseError) {
        while case let start = sum.withLock({ $0.length }), start < end {
            if isCancelled() { throw .unreachable("reading the objects back was stopped") }
            var bytes = [UInt8](repeating: 0, count: min(Self.piece, Int(end - start)))
            try unsafe bytes.withUnsafeMutableBufferPointer { all throws(BaseError) in
                try unsafe read(into: UnsafeMutableRawBufferPointer(all), at: start)
            }
        }
    }
}
