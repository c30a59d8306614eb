import Bytes
import Locks
import Platform

/// Copies bytes of a data file for the library's reads, from a mapping if the store has that option.
///
/// A failure is not explained: the caller then uses the volume's ordinary read, which reports it.
struct ValueSource: Sendable {
    private let data: DataFile
    private let mapping: FileMapping?

    init(_ data: DataFile, of volume: Volume) {
        self.data = data
        guard volume.environment.mapsDataFiles, data.thin == nil else {
            mapping = nil
            return
        }
        mapping = data.mapping.load() ?? FileMapping(data.file).map { data.mapping.storeIfNil($0) }
    }

    /// Fills `target` and returns `true`, unless that fails, or would wait without `mayBlock`.
    func read(into target: UnsafeMutableRawBufferPointer, at offset: UInt64, mayBlock: Bool) -> Bool
    {
        if let mapping, unsafe mapping.copy(into: target, at: offset) { return true }
        let count =
            if mayBlock {
                try? unsafe data.file.read(into: target, at: offset)
            } else {
                try? unsafe data.file.readCached(into: target, at: offset)
            }
        guard count == target.count else { return false }
        mapping?.noteCached(at: offset, count: target.count)
        return true
    }

    /// Replaces the content of `buffer` with a range of the file.
    func read(_ range: Range<UInt64>, into buffer: inout ByteBuffer, mayBlock: Bool) -> Bool {
        buffer.clear(minimumCapacity: range.count)
        let count = unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: range.count) {
            let target = unsafe UnsafeMutableRawBufferPointer(rebasing: $0[..<range.count])
            return unsafe read(into: target, at: range.lowerBound, mayBlock: mayBlock)
                ? range.count : 0
        }
        return count == range.count
    }

    /// Asks the disk for a whole range at once, where a read would fetch it in growing pieces.
    func prefetch(at offset: UInt64, count: Int) {
        guard mapping?.isCached(at: offset, count: count) != true else { return }
        data.file.loadExactly(at: offset, count: count)
    }
}
