/// Collects the lines of a long listing, so that standard output gets few, large writes.
package struct LineBuffer {
    private static let capacity = 32 << 10

    private var bytes: [UInt8] = []

    package init() {}

    /// Adds `text` and `end`; an `end` other than a newline, such as a tab, ends only a column.
    package mutating func add(_ text: String, endingWith end: Unicode.Scalar = "\n") {
        var text = text
        text.withUTF8 { unsafe bytes.append(contentsOf: $0) }
        bytes.append(UInt8(ascii: end))
        if end == "\n", bytes.count >= LineBuffer.capacity { flush() }
    }

    /// Prints the collected lines.
    package mutating func flush() {
        // The last newline is dropped, because `Terminal.out` adds one.
        guard bytes.popLast() != nil else { return }
        Terminal.out(String(decoding: bytes, as: UTF8.self))
        bytes.removeAll(keepingCapacity: true)
    }
}
