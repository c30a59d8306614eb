import Bytes
import Model

/// The rows in which an index stores the times and places of deletes beside its checkpoint.
extension DeleteLog {
    /// Returns the stored forms, whose checksums also cover the checkpoint that they belong to.
    func rows(for checkpoint: ByteBuffer) -> (times: ByteBuffer, places: ByteBuffer) {
        func row(_ numbers: [UInt64]) -> ByteBuffer {
            var buffer = ByteBuffer()
            for number in numbers { buffer.writeInteger(number) }
            buffer.writeInteger(Checkpoint.checksum(ofRow: buffer, for: checkpoint))
            return buffer
        }
        return (row(numbers), row([finalThrough] + groups.map(\.offset)))
    }

    /// Returns `nil` if the times are damaged, or belong to another checkpoint.
    ///
    /// Without valid places, each delete may be anywhere in the data file.
    init?(row: ByteBuffer, places: ByteBuffer, for checkpoint: ByteBuffer) {
        func numbers(in row: ByteBuffer) -> [UInt64]? {
            guard var body = Checkpoint.body(ofRow: row, for: checkpoint) else { return nil }
            var numbers: [UInt64] = []
            while let number = body.readInteger(as: UInt64.self) { numbers.append(number) }
            return numbers
        }
        guard let times = numbers(in: row) else { return nil }
        var groups = DeleteLog(numbers: times).groups
        let places = numbers(in: places) ?? []
        for (index, offset) in zip(groups.indices, places.dropFirst()) {
            groups[index].offset = offset
        }
        self.init(groups, finalThrough: places.first ?? 0)
    }
}
