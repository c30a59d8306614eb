import Bytes
import Model

/// The row in which an index stores the times of deletes beside its checkpoint.
extension DeleteLog {
    /// Returns the stored form, whose checksum also covers the checkpoint that it belongs to.
    func row(for checkpoint: ByteBuffer) -> ByteBuffer {
        var buffer = ByteBuffer()
        for number in numbers { buffer.writeInteger(number) }
        buffer.writeInteger(Checkpoint.checksum(ofRow: buffer, for: checkpoint))
        return buffer
    }

    /// Returns `nil` if the row is damaged, or belongs to another checkpoint.
    init?(row: ByteBuffer, for checkpoint: ByteBuffer) {
        guard var body = Checkpoint.body(ofRow: row, for: checkpoint) else { return nil }
        var numbers: [UInt64] = []
        while let number = body.readInteger(as: UInt64.self) { numbers.append(number) }
        self.init(numbers: numbers)
    }
}
