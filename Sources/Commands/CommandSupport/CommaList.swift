/// A flag's value that lists several items, such as directories.
package enum CommaList {
    /// Splits a comma-separated list, trimming whitespace and dropping empty items.
    package static func items(_ text: String) -> [String] {
        text.split(separator: ",").map { part in
            String(part.drop { $0.isWhitespace }.reversed().drop { $0.isWhitespace }.reversed())
        }.filter { !$0.isEmpty }
    }
}
