package import Model
package import Platform

/// Verifies a whole shard file in bounded steps, and stops at the first damage.
package struct ShardCheck: Sendable {
    private let file: ShardFile
    private var checksum: UInt32 = 0
    private var nextPage = 0
    /// The header, or `nil` if it is damaged or that of another shard.
    package let header: ShardHeader?
    package let fileSize: UInt64
    /// The verdict, or `nil` while ``advance()`` has more to read.
    package private(set) var isIntact: Bool?

    /// Checks the header and the length.
    package init(_ file: ShardFile, as id: ShardID) throws(DiskError) {
        self.file = file
        header = try file.header().flatMap { $0.id == id ? $0 : nil }
        fileSize = try file.file.length()
        if fileSize != header?.format.fileSize { isIntact = false }
    }

    /// The progress in bytes of the base.
    package var baseBytes: UInt64 { header?.format.baseBytes(inPages: nextPage) ?? 0 }

    /// Checks the next pages, and returns the number of bytes read.
    package mutating func advance() throws(DiskError) -> Int {
        guard isIntact == nil, let header, let pages = header.format.run(from: nextPage) else {
            return 0
        }
        let run = try file.read(pages, of: header.number, header.format)
        checksum = header.format.extend(checksum, over: run.bytes)
        nextPage = pages.upperBound
        if !run.isIntact || nextPage == header.format.pageCount {
            isIntact = run.isIntact && checksum == header.checksum
        }
        return run.bytes.count
    }
}
