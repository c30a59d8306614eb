/// Recognizes text that a template, a shell or the reader of a manual should have replaced.
package enum UnfilledText {
    /// The longest text that is examined, which bounds the work of the patterns.
    private static let lengthLimit = 256

    /// Returns whether a text is a variable or an example, or contains an unmistakable variable.
    ///
    /// A random secret can have any character. So a form that is short enough to occur by chance
    /// counts only if it is the whole text.
    package static func isFound(in text: String) -> Bool {
        guard text.utf8.count <= lengthLimit else { return false }
        return isBracketed(text) || isName(text) || hasReference(text)
    }

    /// Returns whether a text is one pair of a template language's brackets.
    private static func isBracketed(_ text: String) -> Bool {
        func inside(_ opening: String, _ closing: String) -> Substring? {
            guard text.count > opening.count + closing.count, text.hasPrefix(opening),
                text.hasSuffix(closing)
            else { return nil }
            return text.dropFirst(opening.count).dropLast(closing.count)
        }
        let distinct = [
            ("${", "}"), ("$(", ")"), ("{{", "}}"), ("{%", "%}"), ("<%", "%>"), ("#{", "}"),
            ("#{", "}#"), ("%{", "}"), ("%(", ")s"), ("((", "))"), ("[[", "]]"), ("<<", ">>"),
            ("%%", "%%"), ("@@", "@@"), ("ENC[", "]"),
        ]
        if distinct.contains(where: { inside($0, $1) != nil }) { return true }
        let common = [("<", ">"), ("{", "}"), ("[", "]"), ("%", "%"), ("@", "@"), ("`", "`")]
        return (common + [("__", "__")]).contains { inside($0, $1).map(isWording) == true }
    }

    /// Returns whether a text reads as words, unlike random letters and digits.
    private static func isWording(_ text: Substring) -> Bool {
        let words = text.split { " _-.:/#',".contains($0) }
        return !words.isEmpty
            && words.allSatisfy {
                $0.wholeMatch(of: /\d*(?:[A-Z]+|[A-Z]?[a-z]+(?:[A-Z][a-z]+)*(?:ID)?)?\d*|[sS]3\w+/)
                    != nil
            }
    }

    /// Returns whether a text is a bare variable, or what manuals write in place of a value.
    private static func isName(_ text: String) -> Bool {
        let lower = text.lowercased()
        // A key file can have thousands of keys, and each use of a pattern compiles it.
        guard ["$", ".", "…", "*", "change", "replace", "your"].contains(where: lower.hasPrefix)
        else { return false }
        if text.wholeMatch(of: /\$(?:[A-Z_][A-Z0-9_]*|[a-z][a-z0-9]*(?:_[a-z0-9]+)+)/) != nil {
            return true
        }
        return lower.wholeMatch(
            of: /\$env:\w+|\$(?:secret|access|key|password|token)(?:key)?|\.{3,}|…+|\*{3,}/) != nil
            || lower.wholeMatch(
                of: /(?:change|replace)[-_ ]?me|your[-_ ][a-z0-9_ -]*(?:key|secret|id|here)/) != nil
    }

    private static func hasReference(_ text: String) -> Bool {
        guard text.contains("$") || text.contains("{{") else { return false }
        return text.contains(
            /\$\{[A-Za-z_]\w{2,}(?::?[-?][^}]*)?\}|\$\([A-Z_][A-Z0-9_]{2,}\)|\{\{ ?\.?[A-Za-z_][\w.]{2,} ?\}\}/
        )
    }
}
