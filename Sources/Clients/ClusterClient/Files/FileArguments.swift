import Glibc
import Model

/// Turns the arguments of a command into file ids: ids, URLs, and `-` for the lines of standard input.
package enum FileArguments {
    /// The most ids that one command takes, because it keeps a result for each.
    package static let limit = 10_000_000

    /// Returns the ids.
    ///
    /// Text that contains no id is passed on unchanged, so that only its own request fails. With
    /// `skipsRepeats`, an id that standard input repeats counts once, because a list can have it on
    /// several lines.
    package static func ids(in arguments: [String], skipsRepeats: Bool = false)
        throws(ClientFailure) -> [String]
    {
        var ids = [String]()
        var seen = Set<String>()
        for argument in arguments {
            guard argument == ChunkReader.standardInput else {
                ids.append(id(in: argument))
                continue
            }
            do throws(ClusterError) {
                var lines = try LineReader(STDIN_FILENO, named: "standard input")
                while let line = try lines.next() {
                    guard let field = ListEntry.firstField(of: line)?.field, field != "dir" else {
                        continue
                    }
                    guard field.first != "[", field.first != "{" else {
                        throw lines.failure(
                            "expected ids, found JSON; weed upload prints plain ids with -o text")
                    }
                    guard ids.count < limit else {
                        throw lines.failure("a command takes at most \(limit) ids")
                    }
                    if !skipsRepeats || seen.insert(field).inserted { ids.append(id(in: field)) }
                }
            } catch {
                throw ClientFailure(error.description)
            }
        }
        return ids
    }

    /// Returns the file id in any form of a file's URL, or `text` if there is none.
    ///
    /// The URL's server is ignored, because volumes move.
    static func id(in text: String) -> String {
        let words = text.split(whereSeparator: \.isWhitespace)
        guard words.count == 1 else { return text }
        let parts = words[0].prefix { $0 != "?" && $0 != "#" }.split(separator: "/")
        // The id is either one component, as in `/3,01637037d6`, or two, as in
        // `/3/01637037d6/name`.
        let candidates = parts.indices.lazy.flatMap {
            [String(parts[$0]), parts[$0...].prefix(2).joined(separator: ",")]
        }
        for candidate in candidates.map({ String($0.prefix { $0 != "." }) }) {
            guard let id = try? FileID(candidate) else { continue }
            return candidate.contains("%") ? id.description : candidate
        }
        return text
    }
}
