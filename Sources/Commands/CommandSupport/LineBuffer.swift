/// Collects the lines of a long listing, so that standard output gets few, large writes.
package struct LineBuffer {
    private static let capacity = 32 << 10

    private var bytes: [UInt8] = []

    package init() {}

    /// Adds a line, or with another `end`, a column of one.
    package mutating func add(_ text: String, endingWith end: Unicode.Scalar = "\n") {
        var text = text
        text.withUTF8 { unsafe bytes.append(contentsOf: $0) }
        bytes.append(UInt8(ascii: end))
        if end == "\n", bytes.count >= LineBuffer.capacity { flush() }
    }

    /// Prints the collected lines.
    package mutating func flush() {
        guard bytes.popLast() != nil else { return }
        Terminal.out(String(decoding: bytes, as: UTF8.self))
        bytes.removeAll(keepingCapacity: true)
    }
}
