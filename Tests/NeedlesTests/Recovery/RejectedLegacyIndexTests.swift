import Bytes
import Model
import Testing

@testable import Needles

@Suite struct RejectedLegacyIndexTests {
    @Test func rowsThatWereAlreadyStoredDoNotCountAsDeletes() throws {
        let count = NeedleIndex.buildBatch + 10
        // A version 2 record has no time: the length, nine bytes, flags, their CRC, and padding.
        let body =
            [0, 0, 0, 9] + Array("123456789".utf8) + [0, 0xe3, 0x06, 0x92, 0x83, 0, 0, 0, 0, 0, 0]
        var data = ByteBuffer(bytes: [2, 0, 0, 0, 0, 0, 0, 0] as [UInt8])
        var rows = ByteBuffer()
        for place in 0..<count {
            data.writeInteger(UInt32(0xc0ffee))
            data.writeInteger(UInt64(count - place))
            data.writeInteger(UInt32(14))
            data.writeBytes(body)
            // The rows are in the opposite order, and only the last one has a wrong size.
            rows.writeInteger(UInt64(place + 1))
            rows.writeInteger(UInt32(1 + 5 * (count - 1 - place)))
            rows.writeInteger(UInt32(place == count - 1 ? 13 : 14))
        }
        let bench = Bench()
        try bench.scratch.write("1.dat", Array(data.readableBytesView))
        try bench.scratch.write("1.idx", Array(rows.readableBytesView))
        let (volume, report) = try bench.open()
        defer { volume.close() }
        #expect(report.notes.contains("index built from the data file"))
        #expect(volume.info.fileCount == UInt64(count) && volume.info.deleteCount == 0)
        #expect(try volume.get(1) == Array("123456789".utf8))
    }
}
