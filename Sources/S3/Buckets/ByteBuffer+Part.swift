package import Bytes

extension ByteBuffer {
    /// Returns a range of the readable bytes, or `nil` if they end before it does.
    package func part(_ range: Range<UInt64>) -> ByteBuffer? {
        getSlice(at: readerIndex + Int(range.lowerBound), length: range.count)
    }
}
