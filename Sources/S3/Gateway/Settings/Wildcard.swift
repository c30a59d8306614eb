/// Matches the patterns of CORS rules, origins and policies.
enum Wildcard {
    /// Returns whether a text matches one of the patterns, in which one `*` stands for any text.
    static func fits(_ text: some StringProtocol, anyOf patterns: [String]) -> Bool {
        patterns.contains { pattern in
            guard let star = pattern.utf8.firstIndex(of: UInt8(ascii: "*")) else {
                return pattern == text
            }
            return text.utf8.count >= pattern.utf8.count - 1
                && text.utf8.starts(with: pattern.utf8[..<star])
                && text.utf8.reversed().starts(with: pattern.utf8[star...].dropFirst().reversed())
        }
    }
}
