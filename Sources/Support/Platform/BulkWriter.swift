import Glibc
import Locks

/// Writes a large file from front to back, past the page cache where possible.
///
/// Filling the page cache costs more than all the rest of a copy, and evicts what clients read.
/// Bytes are in the file only after ``flush()``. After an error, any of them may be missing, so
/// every later call fails too. Calls block.
package final class BulkWriter: Sendable {
    /// Says when and how a writer uses direct I/O.
    package struct Policy: Sendable {
        /// The number of bytes that go through the page cache first, so that a small file needs no
        /// buffer.
        package var cachedBytes = 8 << 20
        /// Whether a write may still be in progress when a call returns, or the writer is dropped.
        package var writesBehind = true
        package var geometry = DirectBuffer.Geometry()

        package init() {}
    }

    /// The unit in which cached bytes are written back, which keeps the final sync short.
    private static let writebackBytes: UInt64 = 8 << 20

    private let state: Mutex<State>

    /// Creates a writer; without a policy, all bytes go through the page cache.
    package init(_ file: any DiskFile, _ policy: Policy?) {
        state = Mutex(State(file: file, policy: policy))
    }

    /// Whether bytes have bypassed the page cache, so that reading them needs the disk.
    package var isDirect: Bool { state.withLock { $0.isDirect } }

    /// Writes or buffers bytes for any offset; only consecutive writes can bypass the page cache.
    package func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) {
        try unsafe bytes.withUnsafeBytes { bytes throws(DiskError) in
            try attempt { state throws(DiskError) in try unsafe state.write(bytes, at: offset) }
        }
    }

    /// Returns once the file has all bytes; durability still requires a sync.
    package func flush() throws(DiskError) {
        try attempt { state throws(DiskError) in
            try state.flush()
            state.direct = nil
        }
    }

    /// Runs `body` unless an earlier call has failed, and throws the first error that any call has
    /// had.
    private func attempt(_ body: (inout State) throws(DiskError) -> Void) throws(DiskError) {
        let failure = state.withLock { state in
            do throws(DiskError) {
                if state.failure == nil { try body(&state) }
            } catch {
                state.failure = error
            }
            return state.failure
        }
        if let failure { throw failure }
    }

    private struct State: Sendable {
        let file: any DiskFile
        /// The policy, which is `nil` if the file cannot or should not use direct I/O.
        var policy: Policy?
        /// The writer for direct I/O.
        ///
        /// Its buffer has two halves, so that one fills while the other is written.
        var direct: DirectWriter?
        var isDirect = false
        var failure: DiskError?
        /// The bytes that have gone through the page cache since direct I/O was last opened.
        var cachedBytes = 0
        /// The range of the buffer that has yet to be written; in the file, it ends at `end`.
        var staged = 0..<0
        /// The file offset after the last byte that was accepted.
        var end: UInt64 = 0
        /// The write of the buffer's other half, while it is in progress.
        var pending: BackgroundCall<Void>?

        mutating func write(_ bytes: UnsafeRawBufferPointer, at offset: UInt64) throws(DiskError) {
            if offset != end { try flush() }
            end = offset
            openDirectIfDue()
            guard let direct else { return try unsafe writeCached(bytes) }
            let page = direct.buffer.geometry.pageBytes
            let half = direct.buffer.geometry.halfBytes
            var done = 0
            // Direct I/O must begin at a page boundary, so the bytes before it go through the
            // cache.
            if staged.isEmpty, case let inner = Int(end % UInt64(page)), inner > 0 {
                done = min(page - inner, bytes.count)
                try unsafe writeCached(.init(rebasing: bytes[..<done]))
            }
            while done < bytes.count {
                let count = min(half - staged.count, bytes.count - done)
                unsafe UnsafeMutableRawBufferPointer(
                    rebasing: direct.buffer.bytes[staged.upperBound...]
                ).copyMemory(from: .init(rebasing: bytes[done..<done + count]))
                staged = staged.lowerBound..<staged.upperBound + count
                done += count
                end += UInt64(count)
                if staged.count == half { try writeStaged(through: direct) }
            }
        }

        mutating func flush() throws(DiskError) {
            try pending.take()?.wait()
            let rest = exchange(&staged, with: 0..<0)
            guard let buffer = direct?.buffer, !rest.isEmpty else { return }
            let bytes = unsafe UnsafeRawBufferPointer(rebasing: buffer.bytes[rest])
            try unsafe file.write(bytes.bytes, at: end - UInt64(rest.count))
        }

        private mutating func openDirectIfDue() {
            guard direct == nil, let policy, cachedBytes >= policy.cachedBytes else { return }
            direct = DirectBuffer(policy.geometry).flatMap { DirectWriter(file, through: $0) }
            if direct == nil { self.policy = nil } else { isDirect = true }
            // The count starts again, or a caller that flushes often would pay for a new buffer
            // each time.
            cachedBytes = 0
        }

        /// Writes the half of the buffer that has just become full, and switches to the other half.
        private mutating func writeStaged(through direct: DirectWriter) throws(DiskError) {
            try pending.take()?.wait()
            let range = staged
            let offset = end - UInt64(staged.count)
            staged = range.lowerBound == 0 ? range.upperBound..<range.upperBound : 0..<0
            guard policy?.writesBehind == true else {
                try direct.write(pages: range, at: offset)
                return
            }
            pending = try direct.writeBehind(pages: range, at: offset)
        }

        private mutating func writeCached(_ bytes: UnsafeRawBufferPointer) throws(DiskError) {
            try unsafe file.write(bytes.bytes, at: end)
            let unit = BulkWriter.writebackBytes
            let first = end / unit
            let last = (end + UInt64(bytes.count)) / unit
            if last > first { file.startWriteback(at: first * unit, length: (last - first) * unit) }
            cachedBytes += bytes.count
            end += UInt64(bytes.count)
        }
    }
}
