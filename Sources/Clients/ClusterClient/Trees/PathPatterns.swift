import Glibc
import Platform

/// Patterns for paths below a directory, with the rules of gitignore.
package struct PathPatterns: Sendable {
    /// A pattern that no path could match.
    package struct Invalid: Error, CustomStringConvertible {
        package let description: String
    }

    private enum Part: Sendable, Equatable {
        /// A glob for one name, as a C string.
        case name([CChar])
        /// Any number of names, including none.
        case anyNames
    }

    private struct Pattern: Sendable {
        let text: String
        var parts: [Part] = []
        var isNegated = false
        var isForDirectories = false

        init(_ text: String) throws(Invalid) {
            self.text = text
            let slash = UInt8(ascii: "/")
            var bytes = PathText.bytes(text)[...]
            isNegated = bytes.first == UInt8(ascii: "!")
            if isNegated { bytes.removeFirst() }
            isForDirectories = bytes.last == slash
            if isForDirectories { bytes.removeLast() }
            var names = bytes.split(separator: slash, omittingEmptySubsequences: false)
            // A pattern without a slash matches at any depth, and any other one from the root.
            if names.count == 1 {
                parts = [.anyNames]
            } else if names[0].isEmpty || names[0].elementsEqual(".".utf8) {
                names.removeFirst()
            }
            for name in names {
                guard name.count > 2 || name.contains(where: { $0 != UInt8(ascii: ".") }) else {
                    throw Invalid(
                        description: "\(text) can match nothing: it has an empty name, . or ..")
                }
                guard name.reversed().prefix(while: { $0 == UInt8(ascii: "\\") }).count % 2 == 0
                else {
                    throw Invalid(
                        description: "\(text) can match nothing: a name ends in a backslash")
                }
                let isAny = name.count > 1 && name.allSatisfy { $0 == UInt8(ascii: "*") }
                parts.append(isAny ? .anyNames : .name(name.map { CChar(bitPattern: $0) } + [0]))
            }
            // `a/**` matches what is inside `a`, and not `a` itself.
            if parts.last == .anyNames { parts.append(.name(PathText.path("*"))) }
        }

        func matches(_ names: [[CChar]]) -> Bool {
            // Element `i` says whether the parts so far match the first `i` names.
            var reached = [true] + names.map { _ in false }
            for part in parts {
                guard case .name(let glob) = part else {
                    for end in names.indices where reached[end] { reached[end + 1] = true }
                    continue
                }
                for end in names.indices.reversed() {
                    let isMatch = unsafe fnmatch(glob, names[end], 0) == 0
                    reached[end + 1] = reached[end] && isMatch
                }
                reached[0] = false
            }
            return reached[names.count]
        }
    }

    private var patterns: [Pattern] = []

    /// Creates a list that matches nothing.
    package init() {}

    /// Parses patterns, of which a later one overrides an earlier one; empty ones are left out.
    package init(_ texts: [String]) throws(Invalid) {
        for text in texts where !text.isEmpty { patterns.append(try Pattern(text)) }
    }

    package var isEmpty: Bool { patterns.isEmpty }

    /// Returns whether a relative path itself matches; the caller must apply a directory's match to
    /// its content.
    func matches(_ path: String, isDirectory: Bool) -> Bool {
        guard !isEmpty else { return false }
        let names = PathText.components(path).map(PathText.path)
        let last = patterns.last { (isDirectory || !$0.isForDirectories) && $0.matches(names) }
        return last?.isNegated == false
    }

    /// Returns the patterns that can match nothing, because they begin with a name that the root
    /// `directory` lacks.
    package func strays(in directory: String) -> [String] {
        guard !isEmpty, let list = try? PosixDisk().list(directory) else { return [] }
        return patterns.filter { pattern in
            guard case .name(let glob) = pattern.parts[0] else { return false }
            return !list.contains { unsafe fnmatch(glob, PathText.path($0), 0) == 0 }
        }.map(\.text)
    }
}
