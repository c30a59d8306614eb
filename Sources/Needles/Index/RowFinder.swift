internal import Bytes
package import Model

/// Finds the records of some files in the `.idx` of another server, which arrives in pieces.
///
/// The stream does not say how wide its rows are, so it is read in both widths. A place that comes from the wrong
/// one names no record of that file.
package struct RowFinder: Sendable {
    private struct Reading {
        let width: Int
        var rest = ByteBuffer()
        var rows: [NeedleKey: LegacyIndex.Row] = [:]
    }

    private let keys: Set<NeedleKey>
    private var readings = [Reading(width: 16), Reading(width: 17)]

    /// Looks for these keys.
    package init(_ keys: Set<NeedleKey>) { self.keys = keys }

    /// Reads the next bytes of the index.
    package mutating func take(_ bytes: [UInt8]) {
        for index in readings.indices {
            let width = readings[index].width
            var buffer = readings[index].rest
            buffer.writeBytes(bytes)
            while let row = LegacyIndex.row(buffer, at: buffer.readerIndex, width: width) {
                if keys.contains(row.key) { readings[index].rows[row.key] = row }
                buffer.moveReaderIndex(forwardBy: width)
            }
            readings[index].rest = ByteBuffer(bytes: Array(buffer.readableBytesView))
        }
    }

    /// Where the newest record of a file may lie, and its size field; nothing for a deleted or unknown file.
    package func places(of key: NeedleKey) -> [(offset: UInt64, size: Int32)] {
        readings.filter { $0.rest.readableBytes == 0 }.compactMap { $0.rows[key] }
            .filter { !$0.isDelete && $0.size > 0 }.map { ($0.offset, $0.size) }
    }
}
