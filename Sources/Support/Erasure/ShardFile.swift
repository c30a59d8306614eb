package import Model
package import Platform

/// Reads the file of one shard.
package struct ShardFile: Sendable {
    package let file: any DiskFile

    package init(_ file: any DiskFile) { self.file = file }

    /// Returns the header, or `nil` if it is damaged.
    package func header() throws(DiskError) -> ShardHeader? {
        try read(at: 0, count: ShardHeader.length).flatMap(ShardHeader.init(bytes:))
    }

    /// Reads and checks pages; those that are unreadable or cut off count as damaged.
    package func read(
        _ pages: Range<Int>, of shard: Int, _ format: ShardFormat
    ) throws(DiskError) -> PageRun {
        let start = format.offset(ofPage: pages.lowerBound)
        var bytes = try read(at: start, count: pages.count * format.stride) ?? []
        for page in pages.dropFirst(bytes.count / format.stride) {
            bytes +=
                try read(at: format.offset(ofPage: page), count: format.stride)
                ?? Array(repeating: 0, count: format.stride)
        }
        return format.check(bytes, as: pages, of: shard)
    }

    /// Returns pages without blocking, if all are intact and in the page cache.
    package func readCached(_ pages: Range<Int>, of shard: Int, _ format: ShardFormat) -> PageRun? {
        let start = format.offset(ofPage: pages.lowerBound)
        let count = pages.count * format.stride
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: count) { buffer, length in
            let room = unsafe UnsafeMutableRawBufferPointer(start: buffer.baseAddress, count: count)
            length = (try? unsafe file.readCached(into: room, at: start)) ?? 0
        }
        guard bytes.count == count else { return nil }
        let run = format.check(bytes, as: pages, of: shard)
        return run.isIntact ? run : nil
    }

    /// Reads the whole file, and returns whether it is that shard without any damage.
    package func isIntact(as id: ShardID, of encoding: Encoding) -> Bool {
        guard let format = ShardFormat(encoding, of: id.volume),
            var check = try? ShardCheck(self, as: id), check.header?.belongs(to: format) == true
        else { return false }
        while check.isIntact == nil, (try? check.advance()) != nil {}
        return check.isIntact == true
    }

    /// Returns `nil` if the medium is damaged or the file is too short.
    private func read(at offset: UInt64, count: Int) throws(DiskError) -> [UInt8]? {
        do {
            let bytes = try file.bytes(at: offset, count: count)
            return bytes.count == count ? bytes : nil
        } catch {
            guard error.isMediaError else { throw error }
            return nil
        }
    }
}
