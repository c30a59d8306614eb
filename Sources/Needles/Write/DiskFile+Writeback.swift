package import Platform

extension DiskFile {
    /// Starts the writeback of each 8 MiB segment that a sequential write has completed.
    ///
    /// The disk then works while more data arrives, and the final sync is short.
    package func startWriteback(after written: Range<UInt64>) {
        let segment: UInt64 = 8 << 20
        let (first, last) = (written.lowerBound / segment, written.upperBound / segment)
        if last > first { startWriteback(at: first * segment, length: (last - first) * segment) }
    }
}
