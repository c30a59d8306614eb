import Platform
import Locks

/// Preallocates zeros after the last record, to speed up a series of small synced batches.
///
/// Syncing an append also commits the new length and blocks to the file system's journal, whereas
/// syncing an overwrite writes only the data. For small batches, writing every byte twice is
/// cheaper than the journal commit.
///
/// Recovery skips trailing zeros, and the volume truncates them when it is idle or closed.
final class Preallocation: Sendable {
    /// When zeros are written, and how many.
    struct Policy: Sendable {
        /// Bytes of zeros written at once.
        var bytes = 512 << 10
        /// The number of consecutive small batches (commit groups) before preallocation starts.
        var groupsBefore = 16
    }

    /// The largest batch that counts as small; above it the journal's cost is negligible.
    static let largestGroup: UInt64 = 64 << 10

    /// The block that a vectored write repeats, so that no memory is cleared for each extension.
    private static let zeros = [UInt8](repeating: 0, count: 64 << 10)

    private struct State {
        /// The file offset at which the preallocated zeros end, or 0 if there are none.
        var end: UInt64 = 0
        var groups = 0
    }

    private let state = Mutex(State())

    /// Writes more zeros if recent batches were small and the previous zeros are used up.
    ///
    /// `group` is the byte range of the batch that was just written. Called on the commit thread
    /// between the batch's write and its sync. Failures are ignored.
    func extend(_ file: any DiskFile, group: Range<UInt64>, _ policy: Policy) {
        let start = state.withLock { state -> UInt64? in
            guard UInt64(group.count) <= Preallocation.largestGroup else {
                state.groups = 0
                return nil
            }
            state.groups += 1
            guard state.groups >= policy.groupsBefore, group.upperBound >= state.end else {
                return nil
            }
            state.end = group.upperBound + UInt64(policy.bytes)
            return group.upperBound
        }
        guard let start, file.freesTruncatedBlocks else { return }
        do throws(DiskError) {
            try unsafe Preallocation.zeros.withUnsafeBufferPointer { (zeros) throws(DiskError) in
                var parts: [UnsafeRawBufferPointer] = unsafe []
                for done in stride(from: 0, to: policy.bytes, by: zeros.count) {
                    let count = min(zeros.count, policy.bytes - done)
                    unsafe parts.append(
                        UnsafeRawBufferPointer(start: zeros.baseAddress, count: count))
                }
                try unsafe file.write(parts, at: start)
            }
        } catch {
            // Partly written zeros are harmless, and the next batch will report a full disk.
            forget()
        }
    }

    /// Resets the state when the file is truncated.
    func forget() { state.withLock { $0 = State() } }

    /// Whether there may be zeros after the last record.
    var hasZeros: Bool { state.withLock { $0.end > 0 } }
}
