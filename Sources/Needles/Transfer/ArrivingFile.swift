import Glibc
import Locks
import Platform

/// A read-only view of a file that is being received, whose reads wait for their bytes.
///
/// The latest pieces come from memory, and earlier ones from the file. One thread adds pieces,
/// and one reads.
final class ArrivingFile: DiskFile {
    /// The bytes that stay in memory, which must exceed what a `BulkWriter` holds back.
    private static let keptBytes: UInt64 = 5 << 20
    /// The bytes by which the writer may be ahead of the reader.
    private static let leadBytes: UInt64 = 1 << 20

    private struct State {
        var pieces: [[UInt8]] = []
        /// The part of the file that `pieces` hold.
        var kept: Range<UInt64> = 0..<0
        /// The end of the reader's furthest read.
        var wanted: UInt64 = 0
        var isClosed = false
    }

    private let file: any DiskFile
    private let end: UInt64
    private let state = Mutex(State())
    private let arrived = Semaphore()
    private let requested = Semaphore()

    /// Creates a view of the first `end` bytes that `file` is going to have.
    init(_ file: any DiskFile, end: UInt64) {
        self.file = file
        self.end = end
    }

    /// Adds a piece that was handed to the file's writer, and waits if the reader is behind.
    func add(_ piece: [UInt8], at offset: UInt64) {
        while state.withLock({
            !$0.isClosed && offset < end && $0.kept.upperBound > $0.wanted + Self.leadBytes
        }) {
            requested.wait()
        }
        state.withLock { state in
            if offset != state.kept.upperBound || offset >= end { state.isClosed = true }
            guard !state.isClosed else { return }
            state.pieces.append(piece)
            state.kept = state.kept.lowerBound..<offset + UInt64(piece.count)
            while state.kept.count - state.pieces[0].count >= Self.keptBytes {
                state.kept = state.kept.dropFirst(state.pieces.removeFirst().count)
            }
        }
        arrived.signal()
    }

    /// Ends all waits; reads of bytes that have not arrived then fail.
    func close() {
        state.withLock { $0.isClosed = true }
        arrived.signal()
        requested.signal()
    }

    var path: String { file.path }

    func length() -> UInt64 { end }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(DiskError)
        -> Int
    {
        let range = (min(offset, end)..<end).prefix(buffer.count)
        let known = try wait(for: range.upperBound)
        var start = known.kept.lowerBound
        if range.lowerBound < start {
            let count = range.clamped(to: 0..<start).count
            let front = unsafe UnsafeMutableRawBufferPointer(rebasing: buffer[..<count])
            guard try unsafe file.read(into: front, at: offset) == count else {
                throw DiskError(call: "pread", path: path, code: EIO)
            }
        }
        for piece in known.pieces {
            let shared = range.clamped(to: start..<start + UInt64(piece.count))
            if !shared.isEmpty {
                let target = unsafe UnsafeMutableRawBufferPointer(
                    rebasing: buffer[Int(shared.lowerBound - offset)...])
                let part = piece[Int(shared.lowerBound - start)...].prefix(shared.count)
                unsafe part.withUnsafeBytes { unsafe target.copyMemory(from: $0) }
            }
            start += UInt64(piece.count)
        }
        return range.count
    }

    private func wait(for position: UInt64) throws(DiskError) -> State {
        while true {
            let known = state.withLock { state in
                state.wanted = max(state.wanted, position)
                return state
            }
            requested.signal()
            if known.kept.upperBound >= position { return known }
            if known.isClosed { throw DiskError(call: "pread", path: path, code: ECANCELED) }
            arrived.wait()
        }
    }

    func readCached(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) -> Int? { nil }

    private var refusal: DiskError { DiskError(call: "write", path: path, code: EBADF) }

    func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) { throw refusal }
    func sync() throws(DiskError) { throw refusal }
    func truncate(to length: UInt64) throws(DiskError) { throw refusal }
    func reserve(at offset: UInt64, length: UInt64) throws(DiskError) { throw refusal }
    func startWriteback(at offset: UInt64, length: UInt64) {}
    func copy(from source: any DiskFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64)
        throws(DiskError)
    { throw refusal }
}
