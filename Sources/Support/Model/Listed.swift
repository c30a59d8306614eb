extension Collection {
    /// Formats up to `most` elements for a message, as in `1, 2, 3 and 4 more`.
    package func listed(_ most: Int = 20, separator: String = ", ") -> String {
        let names = prefix(most).map { "\($0)" }.joined(separator: separator)
        let rest = count - most
        return rest > 0 ? "\(names) and \(rest) more" : names
    }
}
