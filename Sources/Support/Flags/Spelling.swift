/// Suggests corrections for misspelled flags and commands.
package enum Spelling {
    /// What other programs call some flags, which no similar spelling would lead to.
    private static let otherNames = [
        "data": ["dir", "mdir"], "datadir": ["dir", "mdir"], "data-dir": ["dir", "mdir"],
        "directory": ["dir", "mdir"], "path": ["dir", "mdir"], "output": ["to", "o"],
        "out": ["to", "o"],
        "bucket": ["collection"], "host": ["ip", "master"], "resume": ["list"],
        "continue": ["list"],
    ]

    /// Returns the error message for an unknown flag, with a suggestion if there is one.
    static func hint(unknown name: String, known: [String]) -> String {
        let sameEnding = known.filter { $0.hasSuffix(".\(name)") }
        if !sameEnding.isEmpty {
            let all = sameEnding.map { "-\($0)" }.joined(separator: " or ")
            return "unknown flag -\(name); did you mean \(all)?"
        }
        let meant = otherNames[name.lowercased()]?.first(where: known.contains)
        guard let near = meant ?? nearest(to: name, in: known) else {
            return "unknown flag -\(name)"
        }
        return "unknown flag -\(name); did you mean -\(near)?"
    }

    /// Returns the candidate closest to `word`, if `word` can be a typo or an abbreviation of it.
    package static func nearest(to word: String, in candidates: [String]) -> String? {
        let limit = max(1, word.count / 3)
        // Reject candidates in which every letter differs, or any two one-letter names would match.
        let scored = candidates.map { (distance(word, $0), $0) }
            .filter { $0.0 <= limit && $0.0 < max(word.count, $0.1.count) }
        if let best = scored.min(by: { $0.0 < $1.0 }) { return best.1 }
        guard word.count >= 3 else { return nil }
        return candidates.first { $0.lowercased().hasPrefix(word.lowercased()) }
    }

    /// Returns the case-insensitive edit distance, counting a swap of adjacent letters as one edit.
    package static func distance(_ left: String, _ right: String) -> Int {
        let a = Array(left.lowercased())
        let b = Array(right.lowercased())
        guard !a.isEmpty, !b.isEmpty else { return max(a.count, b.count) }
        var rows = [[Int]](
            repeating: [Int](repeating: 0, count: b.count + 1), count: a.count + 1)
        for i in 0...a.count { rows[i][0] = i }
        for j in 0...b.count { rows[0][j] = j }
        for i in 1...a.count {
            for j in 1...b.count {
                let change = rows[i - 1][j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1)
                var best = min(change, rows[i - 1][j] + 1, rows[i][j - 1] + 1)
                if i > 1, j > 1, a[i - 1] == b[j - 2], a[i - 2] == b[j - 1] {
                    best = min(best, rows[i - 2][j - 2] + 1)
                }
                rows[i][j] = best
            }
        }
        return rows[a.count][b.count]
    }
}
