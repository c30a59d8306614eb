package import Model
package import Platform

/// SeaweedFS's `.ecx` file: a row for each file of an erasure-coded volume, by ascending key.
///
/// The value describes the file's shape and holds no descriptor. Its methods block.
package struct UnconvertedIndex: Sendable {
    /// The number of rows in a page.
    package static let pageRows = 16_384
    /// The number of rows that are examined to find their width.
    private static let sampleRows = 64

    /// The size of a row: 17 bytes from large-disk builds, and otherwise 16.
    package let rowBytes: Int
    package let rowCount: UInt64

    /// Finds the width of the rows, which no file records.
    package init(_ file: any DiskFile) throws(DiskError) {
        let length = try file.length()
        let sample = try file.bytes(at: 0, count: UnconvertedIndex.sampleRows * 17)
        func faults(_ width: Int) -> (Int, UInt64) {
            let rows = UnconvertedIndex.rows(in: sample, rowBytes: width)
            return (zip(rows, rows.dropFirst()).count { $0.key >= $1.key }, length % UInt64(width))
        }
        rowBytes = faults(16) <= faults(17) ? 16 : 17
        rowCount = length / UInt64(rowBytes)
    }

    /// Decodes consecutive rows.
    package static func rows(in bytes: [UInt8], rowBytes: Int) -> [IndexRow] {
        stride(from: 0, to: bytes.count, by: max(1, rowBytes)).compactMap {
            unsafe IndexRow(bytes.span.bytes, at: $0, width: rowBytes)
        }
    }

    /// Returns the bytes of up to `count` rows.
    package func page(
        at first: UInt64, count: Int = pageRows, of file: any DiskFile
    ) throws(DiskError) -> [UInt8] {
        guard first < rowCount else { return [] }
        let length = Int(min(UInt64(count), rowCount - first)) * rowBytes
        let bytes = try file.bytes(at: first * UInt64(rowBytes), count: length)
        guard bytes.count == length else {
            throw DiskError(call: "read", path: file.path, code: DiskError.deviceFailed)
        }
        return bytes
    }

    /// Returns the row of a key, which may be marked as deleted.
    package func find(_ key: NeedleKey, in file: any DiskFile) throws(DiskError) -> IndexRow? {
        try search(key, in: file)?.row
    }

    /// Durably marks the rows of these keys as deleted; unknown keys are ignored.
    package func markDeleted(_ keys: [NeedleKey], in file: any DiskFile) throws(DiskError) {
        // A row ends with its size, which is -1 for a deleted file.
        let size: [UInt8] = [0xFF, 0xFF, 0xFF, 0xFF]
        for key in keys {
            guard let found = try search(key, in: file), !found.row.isDelete else { continue }
            let end = (found.number + 1) * UInt64(rowBytes)
            try unsafe file.write(size.span.bytes, at: end - UInt64(size.count))
        }
        try file.sync()
    }

    private func search(
        _ key: NeedleKey, in file: any DiskFile
    ) throws(DiskError) -> (row: IndexRow, number: UInt64)? {
        var low = UInt64(0)
        var high = rowCount
        while low < high {
            let middle = low + (high - low) / 2
            let bytes = try page(at: middle, count: 1, of: file)
            let row = UnconvertedIndex.rows(in: bytes, rowBytes: rowBytes)[0]
            if row.key == key { return (row, middle) }
            if row.key < key { low = middle + 1 } else { high = middle }
        }
        return nil
    }
}
