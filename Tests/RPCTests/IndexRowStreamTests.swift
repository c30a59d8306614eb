import Model
import Testing

@testable import PeerCalls
@testable import RPC

@Suite struct IndexRowStreamTests {
    private func encode(_ rows: [IndexRow], width: Int) -> [UInt8] {
        func bytes<T: FixedWidthInteger>(_ value: T) -> [UInt8] {
            (0..<T.bitWidth / 8).reversed().map { UInt8(truncatingIfNeeded: value >> ($0 * 8)) }
        }
        return rows.flatMap { row -> [UInt8] in
            let high = width == 17 ? [UInt8(row.offset >> 35)] : []
            return bytes(row.key) + bytes(UInt32(truncatingIfNeeded: row.offset >> 3)) + high
                + bytes(row.size)
        }
    }

    private func decode(
        _ bytes: [UInt8], step: Int, dataBytes: UInt64, offsetBytes: UInt32 = 0
    ) -> [IndexRow] {
        var stream = IndexRowStream(
            indexBytes: UInt64(bytes.count), dataBytes: dataBytes, offsetBytes: offsetBytes)
        var found: [IndexRow] = []
        for start in stride(from: 0, to: bytes.count, by: step) {
            stream.take(Array(bytes[start...].prefix(step))) { found.append($0) }
        }
        stream.take([], isLast: true) { found.append($0) }
        return found
    }

    @Test("rows are found in whatever pieces they come", arguments: [16, 17])
    func pieces(width: Int) {
        let rows = [
            IndexRow(key: 7, offset: 8, size: 258),
            IndexRow(key: .max, offset: width == 17 ? 1 << 36 : 40, size: 0),
            IndexRow(key: 7, offset: 72, size: -1), IndexRow(key: 9, offset: 0, size: 3),
        ]
        for step in [1, 5, 40, 1000] {
            let found = decode(encode(rows, width: width), step: step, dataBytes: 1 << 37)
            #expect(found == rows)
            #expect(found.map(\.isDelete) == [false, false, true, true])
        }
    }

    @Test("the rows tell their width when the length allows both", arguments: [16, 17])
    func ambiguousLength(width: Int) {
        for count in [0, 33 - width, 272 * 3] {
            let rows = (0..<UInt64(count)).map {
                IndexRow(key: $0 + 1, offset: 8 + 128 * $0, size: 90)
            }
            for declared in [0, 4, 5] as [UInt32] {
                let found = decode(
                    encode(rows, width: width), step: 100, dataBytes: 8 + 128 * UInt64(count),
                    offsetBytes: declared)
                #expect(found == rows)
            }
        }
    }
}
