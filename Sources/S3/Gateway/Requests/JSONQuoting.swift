/// Follows the characters of a JSON text, and tells which of them lie outside of its strings.
struct JSONQuoting {
    private var isQuoted = false
    private var isEscaped = false

    /// Takes the next code unit, and returns whether the text is outside of a string after it.
    mutating func isOutside(after unit: UInt32) -> Bool {
        if unit == UInt8(ascii: "\""), !isEscaped { isQuoted.toggle() }
        isEscaped = !isEscaped && unit == UInt8(ascii: "\\")
        return !isQuoted
    }
}
