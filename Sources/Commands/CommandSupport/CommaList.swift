import Model

/// A flag's value that lists several items, such as directories.
package enum CommaList {
    /// Splits a comma-separated list, trimming whitespace and dropping empty items.
    package static func items(_ text: String) -> [String] {
        text.split(separator: ",").map { String($0.trimming(while: \.isWhitespace)) }
            .filter { !$0.isEmpty }
    }
}
