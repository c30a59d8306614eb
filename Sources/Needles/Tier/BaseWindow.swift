import Bytes
import Locks

/// Caches a part of one large record from the object store, for the many small reads of a download.
///
/// Each read would otherwise cost a request to the store. All windows share one memory budget, and
/// without memory a read downloads only its own range.
final class BaseWindow: Sendable {
    /// The size of a window, which holds a file of 8 MiB with its fields.
    static let capacity = 8 << 20 + 128 << 10
    /// The memory for all windows of the process.
    private static let budget = 256 << 20
    /// The bytes of the budget that all windows hold now.
    private static let used = Atomic(0)

    private struct State {
        /// The ranges of the base that the client will read, in which it pays to read ahead.
        var wanted: [Range<UInt64>]
        /// The offset in the base at which `bytes` begin.
        var start: UInt64 = 0
        var bytes = ByteBuffer()
        /// The bytes of the budget that this window holds.
        var leased = 0
    }

    private let base: BaseReader
    private let state = Mutex(State(wanted: []))

    init(on base: BaseReader) { self.base = base }

    deinit { Self.used.subtract(state.withLock { $0.leased }, ordering: .relaxed) }

    /// Announces the ranges that will be read.
    func expect(_ ranges: [Range<UInt64>]) { state.withLock { $0.wanted = ranges } }

    /// Appends a range of the base to `buffer`.
    ///
    /// Returns `false` if the range has to be downloaded, and `mayBlock` forbids that.
    @discardableResult
    func read(_ range: Range<UInt64>, into buffer: inout ByteBuffer, mayBlock: Bool = true)
        throws(NeedleError) -> Bool
    {
        var bytes = state.withLock {
            range.lowerBound < $0.start
                ? nil : $0.bytes.getSlice(at: Int(range.lowerBound - $0.start), length: range.count)
        }
        if bytes == nil, mayBlock {
            let ahead = lease(from: range)
            let all = try base.download(ahead ?? range)
            if ahead != nil {
                state.withLock {
                    $0.start = range.lowerBound
                    $0.bytes = all
                }
            }
            bytes = all.getSlice(at: 0, length: range.count)
        }
        // The bytes are copied, because a slice would keep the whole window in memory outside the
        // budget.
        if let bytes { buffer.writeImmutableBuffer(bytes) }
        return bytes != nil
    }

    /// Reserves memory for a window that begins with `range`, and returns the range to download.
    ///
    /// The result is `nil` if nothing beyond `range` is wanted, or the budget is used up.
    private func lease(from range: Range<UInt64>) -> Range<UInt64>? {
        state.withLock { state in
            guard let wanted = state.wanted.first(where: { $0.contains(range.lowerBound) }),
                case let ahead = (range.lowerBound..<wanted.upperBound).prefix(Self.capacity),
                ahead.count > range.count
            else { return nil }
            let more = max(0, ahead.count - state.leased)
            guard Self.used.add(more, ordering: .relaxed).newValue <= Self.budget else {
                Self.used.subtract(more, ordering: .relaxed)
                return nil
            }
            state.leased += more
            state.bytes = ByteBuffer()
            return ahead
        }
    }
}
