import Platform

/// Finds the end of a data file that only the page cache has, and writes it again.
///
/// The cache keeps what a failed sync has not written, even across a restart of the server, and no
/// later sync writes it. Recovery would otherwise index those records as durable.
enum UnwrittenPages {
    /// The bytes compared at a time; Linux drops no large page that lies only partly in a range.
    private static let pieceBytes: UInt64 = 2 << 20
    /// The most bytes that are compared, which exceeds what a checkpoint leaves unsynced.
    private static let limit = 2 * Volume.checkpointBytes

    /// Records that only the page cache may have, and the checksum with which they were verified.
    struct Records: Sendable {
        private let offsets: Range<UInt64>
        private let checksum: UInt32

        /// Returns `nil` if the records cannot be read.
        init?(of data: DataFile, _ scanned: Range<UInt64>) {
            let end = scanned.upperBound
            offsets = max(scanned.lowerBound, end - min(end, limit))..<end
            guard let crc = try? Self.checksum(of: offsets, in: data) else { return nil }
            checksum = crc
        }

        /// Writes the records again and syncs them; returns `false` if the cache has lost some.
        func makeDurable(in data: DataFile) throws(NeedleError) -> Bool {
            rewrite(in: data, from: offsets.lowerBound)
            try disk { () throws(DiskError) in try data.file.sync() }
            data.localFile.dropCleanPages(in: 0..<offsets.upperBound + pieceBytes)
            return try Self.checksum(of: offsets, in: data) == checksum
        }

        private static func checksum(of offsets: Range<UInt64>, in data: DataFile)
            throws(NeedleError) -> UInt32
        {
            try data.checksum(at: offsets.lowerBound, length: UInt64(offsets.count))
        }
    }

    /// Rewrites what differs on the disk from `offset` on; the caller syncs the file afterwards.
    ///
    /// After an error, the cache has what the disk has, so a scan still learns the truth.
    static func rewrite(in data: DataFile, from offset: UInt64) {
        let file = data.localFile
        guard let length = try? file.length() else { return }
        let first = data.thin?.localOffset(max(offset, data.baseSize)) ?? offset
        let aligned = max(first, length - min(length, limit)) / pieceBytes * pieceBytes
        for start in stride(from: aligned, to: length, by: Int(pieceBytes)) {
            let count = Int(min(pieceBytes, length - start))
            let cached = try? file.bytes(at: start, count: count)
            file.dropCleanPages(in: start..<start + pieceBytes)
            guard let cached, (try? file.bytes(at: start, count: count)) != cached else { continue }
            try? unsafe file.write(cached.span.bytes, at: start)
        }
    }
}
