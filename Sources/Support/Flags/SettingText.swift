/// Judges the text of a name, a key or a secret, wherever it comes from.
package enum SettingText {
    /// What a text is used for.
    package enum Kind: Sendable {
        /// A name or an address, which unlike a secret is never random.
        case name
        case accessKey
        /// A secret key, or a key that signs tokens.
        case secret
    }

    private static let quotes = [
        ("\"", "\""), ("'", "'"), ("“", "”"), ("‘", "’"), ("„", "“"), ("«", "»"),
    ]

    /// Returns why a text cannot be what its author meant, or `nil` if it can.
    ///
    /// The result continues a sentence whose subject is the setting, and never quotes the text.
    package static func flaw(of text: String, as kind: Kind) -> String? {
        guard !text.isEmpty else { return "is empty" }
        guard text[...].trimmed.utf8.count == text.utf8.count else {
            return "begins or ends with a space or line break: remove that"
        }
        guard !text.unicodeScalars.contains(where: isUnprintable) else {
            return "has a line break, an invisible character or invalid UTF-8: type it again"
        }
        if text.count > 1, quotes.contains(where: { text.hasPrefix($0) && text.hasSuffix($1) }) {
            return "has quotes as a part of its value: remove them"
        }
        if UnfilledText.isFound(in: text) || (kind == .name && hasTemplateSyntax(text)) {
            return "has a variable or an example that nothing has filled in: write the value itself"
        }
        // A comma would end the access key in the header of a signed request.
        return kind == .accessKey && text.contains(",")
            ? "has a comma, which no client can send: choose another" : nil
    }

    private static func isUnprintable(_ scalar: Unicode.Scalar) -> Bool {
        scalar == "\u{FFFD}" || [.control, .format].contains(scalar.properties.generalCategory)
    }

    private static func hasTemplateSyntax(_ text: String) -> Bool {
        text.contains(/\$[A-Za-z_({]|<[^<>]+>|\{[^{}]+\}|%[A-Z_]{3,}%/)
    }

    /// Returns whether a path has a variable or an example that nothing has filled in.
    ///
    /// The pattern is narrower than that for names, because a real path can contain `$`, `%` or braces.
    static func isUnfilledPath(_ path: String) -> Bool {
        path.contains(/^\$|\$[({]|\{\{.*\}\}|<[^<>\/]+>/)
    }
}
