import Bytes
package import Model
package import Platform
import Synchronization

/// The rows of a base in key order, in checksummed pages that follow a ``ThinHeader``.
final class BaseTable: Sendable {
    static let rowsPerPage = 64
    /// The number of pages that a pass over the table reads or writes at a time.
    static let pagesAtOnce = 64
    private static let pageBytes = rowsPerPage * BaseRow.length + 4

    let file: any DiskFile
    let header: ThinHeader
    private let start: UInt64
    /// The page of the last lookup, since passes over the index ask for neighbouring keys.
    private let lastPage = Atomic(0)

    init(_ header: ThinHeader, in file: any DiskFile) {
        self.header = header
        self.file = file
        start = header.pages.lowerBound
    }

    /// Returns the checksum of a page, which also fails if the page belongs elsewhere.
    static func checksum(_ rows: RawSpan, page: Int, of header: ThinHeader) -> UInt32 {
        var place = ByteBuffer()
        place.writeInteger(header.volume)
        place.writeInteger(header.encoding.id)
        place.writeInteger(UInt64(page))
        return CRC32C.checksum(rows, continuing: CRC32C.checksum(place.readableBytesSpan))
    }

    func row(_ key: NeedleKey) throws(NeedleError) -> BaseRow? {
        var low = 0
        var high = header.pageCount
        var number = lastPage.load(ordering: .relaxed)
        while low < high {
            let page = try page(number)
            let last = page.readableBytes - BaseRow.length
            if try key < row(in: page, at: 0).key {
                high = number
            } else if try key > row(in: page, at: last).key {
                low = number + 1
            } else {
                lastPage.store(number, ordering: .relaxed)
                let place = stride(from: 0, through: last, by: BaseRow.length).first {
                    page.getInteger(at: $0 + BaseRow.keyBytes.lowerBound, as: UInt64.self) == key
                }
                guard let place else { return nil }
                return try row(in: page, at: place)
            }
            number = (low + high) / 2
        }
        return nil
    }

    /// Passes every row to `body` in key order, and throws if any part of the table is damaged.
    func forEach(_ body: (BaseRow) throws(NeedleError) -> Void) throws(NeedleError) {
        var previous = NeedleKey?.none
        var checksum = UInt32(0)
        var pages = ByteBuffer()
        for number in 0..<header.pageCount {
            let place = number % Self.pagesAtOnce
            if place == 0 { pages = try read(pages: Self.pagesAtOnce, from: number) }
            let page = try rows(ofPage: number, in: pages, at: place * Self.pageBytes)
            checksum = CRC32C.checksum(page.readableBytesSpan, continuing: checksum)
            for place in stride(from: 0, to: page.readableBytes, by: BaseRow.length) {
                let row = try row(in: page, at: place)
                if let previous, previous >= row.key { throw damage("keys out of order") }
                previous = row.key
                try body(row)
            }
        }
        guard checksum == header.tableChecksum else { throw damage("another table") }
    }

    func verify() throws(NeedleError) { try forEach { _ in } }

    /// Copies the pages to the same place in another file.
    func copy(to target: any DiskFile) throws(NeedleError) {
        try disk { () throws(DiskError) in
            try target.copyInPieces(
                from: file, at: start, to: start, length: UInt64(header.pages.count))
        }
    }

    private func page(_ number: Int) throws(NeedleError) -> ByteBuffer {
        try rows(ofPage: number, in: read(pages: 1, from: number), at: 0)
    }

    private func read(pages: Int, from first: Int) throws(NeedleError) -> ByteBuffer {
        let skipped = first * Self.pageBytes
        let count = min(pages * Self.pageBytes, header.pages.count - skipped)
        return try readBuffer(file, at: start + UInt64(skipped), count: count)
    }

    private func rows(ofPage number: Int, in bytes: ByteBuffer, at index: Int) throws(NeedleError)
        -> ByteBuffer
    {
        let left = Int(header.rowCount) - number * Self.rowsPerPage
        let count = min(Self.rowsPerPage, left) * BaseRow.length
        guard let rows = bytes.getSlice(at: index, length: count),
            bytes.getInteger(at: index + count, as: UInt32.self)
                == Self.checksum(rows.readableBytesSpan, page: number, of: header)
        else { throw damage("a wrong checksum in page \(number)") }
        return rows
    }

    private func row(in page: borrowing ByteBuffer, at place: Int) throws(NeedleError) -> BaseRow {
        guard let row = BaseRow(page, at: place, baseSize: header.encoding.baseSize) else {
            throw damage("an impossible row")
        }
        return row
    }

    private func damage(_ found: String) -> NeedleError {
        .damaged(
            header.volume, offset: start, expected: "the table of its erasure-coded files",
            found: found)
    }
}

/// Checks the stored form of a thin replica.
package enum ThinFormat {
    /// Verifies the header and the table, and returns the number of rows.
    package static func check(_ file: any DiskFile, volume: VolumeID) throws(NeedleError) -> Int {
        let table = BaseTable(try ThinHeader(reading: file, volume: volume), in: file)
        try table.verify()
        return Int(table.header.rowCount)
    }
}
