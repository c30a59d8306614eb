import Model

/// Recognizes text that is meant as something other than the path of a directory.
///
/// Each result continues a sentence whose subject is the setting, and ends with the form that works.
enum DirectoryText {
    /// The most paths that an advice spells out.
    private static let expansionLimit = 64

    /// Returns the flaw of a URL, or of a remote place as restic, rclone and scp write it.
    static func flaw(asAddress path: String) -> String? {
        guard path.contains(":"), path.contains(/^(?:[\w.-]+@)?[\w.+-]+:/),
            // The colon of a time, as in `backup-2027-01-09T10:30`, is part of a name.
            !path.contains(/^(?:[^:]*[T_-])?\d\d:\d\d(?!\d)/)
        else { return nil }
        if path.hasPrefix("file:///") {
            return "is a URL: write the path itself, \(String(path.dropFirst(7)).shellWord)"
        }
        return "is an address, but weed writes only to directories of this machine: give a path, "
            + "such as that of a mounted disk. For a directory of that very name, write "
            + "./\(path)".shellWord
    }

    /// Returns the flaw of a pattern that nothing has expanded, or of paths that are wrongly joined.
    ///
    /// `text` is the whole value of `flag`, which takes several paths if `isList`.
    static func flaw(asPattern text: String, flag: String, isList: Bool) -> String? {
        // Each use of a pattern compiles it, which an ordinary path should not wait for.
        guard text.contains(where: "{*?[$ \t\n;:".contains) || (!isList && text.contains(","))
        else { return nil }
        let joint = /(?:\s+|[;:,]\s*)(?=(?:\.{1,2}|~)?\/)/
        let items = isList ? text.split(separator: ",").map(\.trimmed) : [text[...]]
        let isJoined = items.contains { item in
            // After `./`, a colon is part of a name, as the advice for an address says.
            item.matches(of: joint).contains { $0.output != ":" || !item.hasPrefix("./") }
        }
        let isPattern = text.contains(
            /[*?]|\{[^{}]*(?:,|\.\.)[^{}]*\}|[^\s\/]\[[\w!^-]+\]|\[\w-\w\]/)
        guard isPattern || isJoined else {
            return text.contains(/\/\$[A-Z_]{2}/)
                ? "has a variable, which weed does not expand: write the full path" : nil
        }
        let flaw = isPattern ? "is a pattern, which weed does not expand" : "joins several paths"
        guard isList else { return "\(flaw): give the path of one directory" }
        let advice = "\(flaw): list the directories, with commas between them"
        let list = isPattern ? expanded(text) : text.replacing(joint, with: ",")
        return list.map { "\(advice), as in -\(flag)=\($0.shellWord)" } ?? advice
    }

    /// Returns the list that a single path with one pair of braces stands for.
    private static func expanded(_ text: String) -> String? {
        guard let match = text.wholeMatch(of: /([^{},*?\s]*)\{([^{}]*)\}([^{},*?\s]*)/) else {
            return nil
        }
        var words = match.2.split(separator: ",").map(String.init)
        if let range = match.2.wholeMatch(of: /([0-9]{1,6})\.{2,3}([0-9]{1,6})/) {
            guard let first = Int(range.1), let last = Int(range.2),
                (0..<expansionLimit).contains(last - first)
            else { return nil }
            words = (first...last).map {
                String(repeating: "0", count: max(0, range.1.count - "\($0)".count)) + "\($0)"
            }
        }
        guard words.count > 1 else { return nil }
        return words.map { "\(match.1)\($0)\(match.3)" }.joined(separator: ",")
    }
}
