import Erasure
import Model
import Needles
import ReplicaControl
import Locks

/// Reads a base, the encoded part of a volume's data file, from its shards, and decides how hard to
/// try before a read fails.
struct ShardBase: BaseSource {
    /// Where the shards are found.
    enum Origin {
        /// The holders that the leader names when it is asked.
        case leader(KnownLocations, ShardAccess)
        /// The holders that a request from the leader lists.
        case listed([ShardLocation], ShardAccess)
        /// Shard files that are read directly.
        case files(FilePages)
    }

    typealias Work<R> = (inout ShardReader) throws(ShardReadError) -> R

    /// The parity that the reads of a source from ``checkingParity()`` have confirmed.
    final class Check: Sendable {
        /// The sum, which a read takes out while it runs.
        let sum: Mutex<ParitySum?>

        init(_ format: ShardFormat) { sum = Mutex(ParitySum(format)) }
    }

    let format: ShardFormat
    let origin: Origin
    /// The rate limit of ``verify(isCancelled:)``.
    var maintenance: MaintenanceBudget?
    /// A callback that gets the end of each range before it is read.
    var willRead: (@Sendable (UInt64) -> Void)?
    var check: Check?

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(BaseError) {
        let size = format.encoding.baseSize
        guard offset <= size, UInt64(buffer.count) <= size - offset else {
            throw .unreachable("\(buffer.count) bytes at \(offset) are not in a base of \(size)")
        }
        willRead?(offset + UInt64(buffer.count))
        try withReader { (reader) throws(ShardReadError) in
            reader.parity = check?.sum.withLock { $0.take() }
            defer { if let sum = reader.parity.take() { check?.sum.withLock { $0 = sum } } }
            try unsafe reader.read(into: buffer, at: offset)
        }
    }

    func checkingParity() -> any BaseSource {
        var base = self
        base.check = Check(format)
        return base
    }

    func verify(isCancelled: () -> Bool) throws(BaseError) {
        var pacer = Pacer(maintenance)
        let ratio = format.ratio
        for pages in check?.sum.withLock({ $0.take() })?.unconfirmed ?? [0..<format.pageCount] {
            for runs in PageRequest.windows(of: pages, shards: ratio.total) {
                guard !isCancelled() else {
                    throw .unreachable("the check of the parity was stopped")
                }
                try withReader { (reader) throws(ShardReadError) in try reader.checkParity(of: runs)
                }
                pacer.pay(runs.joined().count * format.stride * ratio.data, unless: isCancelled)
            }
        }
    }

    /// Returns whether too few shards are left to compute any page, and none of those that hold
    /// `range` is among them.
    func lacksAll(of range: Range<UInt64>) -> Bool {
        guard case .leader(let known, let access) = origin,
            let listed = try? known.refresh(access.store.environment)
        else { return false }
        let present = (0..<format.ratio.total).filter { shard in
            listed.contains { $0.number == shard }
                || !access.store.copies(of: format.id(of: shard)).isEmpty
        }
        return present.count < format.ratio.data
            && format.shards(holding: range).isDisjoint(with: present)
    }

    /// Runs `work` with short deadlines, and if that fails with fresh locations and long deadlines.
    func withReader<R>(_ work: Work<R>) throws(BaseError) -> R {
        switch origin {
        case .files(let files):
            var reader = ShardReader(format, from: files)
            do { return try work(&reader) } catch { throw failure(error, "only files were read") }
        case .listed(let locations, let access):
            if let result = try? attempt(work, at: locations, access) { return result }
            return try attempt(work, at: locations, access, isPatient: true)
        case .leader(let known, let access):
            let old = known.all
            if let result = try? attempt(work, at: old, access) { return result }
            let answer = Result { () throws(StepError) in
                try known.refresh(access.store.environment)
            }
            let fresh = known.all
            if fresh != old, let result = try? attempt(work, at: fresh, access) { return result }
            do throws(BaseError) {
                return try attempt(work, at: fresh, access, isPatient: true)
            } catch {
                switch answer {
                case .failure(let cause):
                    // Damage is not certain while rebuilt shards may lie in unknown places.
                    throw .unreachable("\(error); the leader did not list the shards: \(cause)")
                case .success(let listed):
                    guard case .unreachable = error, listed != fresh else { throw error }
                    // A holder that the leader has lost too makes its shards missing.
                    return try attempt(work, at: listed, access, isPatient: true)
                }
            }
        }
    }

    /// Runs `work` once against the holders at `locations`; `isPatient` selects the long deadlines.
    private func attempt<R>(
        _ work: Work<R>, at locations: [ShardLocation], _ access: ShardAccess,
        isPatient: Bool = false
    ) throws(BaseError) -> R {
        let pages = HolderPages(format, at: locations, access, isPatient: isPatient)
        if case .listed = origin { pages.isMaintenance = true }
        var reader = ShardReader(format, from: pages)
        defer {
            if !pages.failedShards.isEmpty {
                if case .leader(let known, _) = origin { known.noteFailure() }
                let bytes = UInt64(reader.reconstructedBytes)
                access.counters.withLock { $0.reconstructedBytes += bytes }
            }
        }
        do {
            return try work(&reader)
        } catch {
            let failure = failure(error, pages.diagnosis)
            // A request has only the shards that it lists, so repeating it would not help.
            if case .listed = origin, pages.isExhaustive { throw .damaged(failure.description) }
            if case .unreachable(let text) = failure, pages.isExhaustive { throw .missing(text) }
            throw failure
        }
    }

    private func failure(_ error: ShardReadError, _ diagnosis: String) -> BaseError {
        let shards = "the \(format.ratio) shards of volume \(format.volume)"
        return switch error {
        case .unavailable(let page, let intact):
            .unreachable("only \(intact) of \(shards) supplied page \(page); \(diagnosis)")
        case .damaged(let page, let intact):
            .damaged("page \(page) is intact in only \(intact) of \(shards); \(diagnosis)")
        case .wrongParity(let shard, let pages):
            .damaged(
                "\(format.id(of: shard)) disagrees with the data shards in pages "
                    + "\(pages.lowerBound) to \(pages.upperBound - 1)")
        }
    }
}

/// The base of an encoding whose format this release does not know.
struct UnreadableBase: BaseSource {
    let reason: String

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(BaseError) {
        throw .unreachable(reason)
    }

    func verify(isCancelled: () -> Bool) throws(BaseError) { throw .unreachable(reason) }
}
