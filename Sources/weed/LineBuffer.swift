/// Collects the lines of a long listing, so that standard output gets few, large writes.
struct LineBuffer {
    private static let capacity = 32 << 10

    private var text = ""

    mutating func add(_ line: String) {
        text += line
        text += "\n"
        if text.utf8.count >= LineBuffer.capacity { flush() }
    }

    /// Prints the collected lines.
    mutating func flush() {
        guard text.unicodeScalars.popLast() != nil else { return }
        Terminal.out(text)
        text.removeAll(keepingCapacity: true)
    }
}
