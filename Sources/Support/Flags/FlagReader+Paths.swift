// Flags that name files and directories.
extension FlagReader {
    /// Reads an optional path flag, or a comma-separated list of paths if `isList` is true.
    ///
    /// A leading `~` or `~user` is expanded, because shells do not expand it after `-dir=`.
    public func path(
        _ name: String, or alias: String? = nil, isList: Bool = false, _ help: String
    ) -> String? {
        readPath(add(name, alias, String.self, "", help), isList: isList)
    }

    /// Reads a path flag that has a default.
    public func path(_ name: String, default value: String, _ help: String) -> String {
        readPath(add(name, nil, String.self, value, help), isList: false) ?? value
    }

    /// Reads a required path flag.
    public func requiredPath(_ name: String, _ help: String) -> String {
        let entry = add(name, nil, String.self, "", help, isRequired: true)
        if let path = readPath(entry, isList: false) { return path }
        missing.append(entry.value)
        return ""
    }

    private func readPath(_ entry: HelpEntry, isList: Bool) -> String? {
        if isList { lists(entry.names[0]) }
        return read(entry) { resolve($0, isList: isList) }
    }

    /// Returns a path without quotes or comments and with `~` expanded, or `nil` if it is invalid.
    ///
    /// With `isList`, the value is a comma-separated list of paths.
    ///
    /// A store can lie in a directory that is literally named `~/data`, for
    /// example. If the literal path holds server data, it is returned unchanged, with a warning.
    func resolve(_ found: Found, isList: Bool) -> String? {
        func items(_ text: String) -> [String] {
            isList ? text.split(separator: ",").map { String($0.trimmed) } : [text]
        }
        var written = found.written ?? WrittenValue(exactly: found.value ?? "")
        if found.written == nil, let first = written.text.first, "\"'".contains(first),
            written.text.count > 1, written.text.last == first
        {
            // Strip the quotes, which remain if no shell is involved, as in container arguments.
            written = WrittenValue(written.text)
        }
        let meant = written.problem == nil ? items(written.text) : []
        let literal = items(written.literal).filter { !meant.contains($0) }
        if let kept = literal.firstIndex(where: sources.holdsStore) {
            guard !literal[..<kept].contains(where: { $0.contains("#") }) else {
                reject(
                    "\(found.origin)-\(found.name): \(literal[kept]) is in a comment, but holds a "
                        + "store; list it, or put the comment on a line of its own", found)
                return nil
            }
            warnOfLiteral(literal[kept], found)
            return written.literal
        }
        guard accept(written, found) else { return nil }
        let paths = meant.map { expand($0, found) }
        return paths == meant ? written.text : paths.joined(separator: ",")
    }

    private func expand(_ path: String, _ found: Found) -> String {
        let isUnfilled = SettingText.isUnfilledPath(path)
        guard isUnfilled || path.hasPrefix("~") else { return path }
        let flag = "\(found.origin)-\(found.name)"
        if sources.holdsStore(path) {
            warnOfLiteral(path, found)
            return path
        }
        guard !isUnfilled else {
            if !sources.exists(path) {
                reject(
                    "\(flag): variables are not expanded in \(path); write the full path, or ~",
                    found)
            }
            return path
        }
        let user = String(decoding: path.utf8.dropFirst().prefix { $0 != 0x2f }, as: UTF8.self)
        if let home = sources.home(user) {
            return home + String(decoding: path.utf8.dropFirst(1 + user.utf8.count), as: UTF8.self)
        }
        if user.isEmpty {
            reject("\(flag): cannot expand \(path): set HOME, or write the full path", found)
        } else {
            note("\(flag): there is no user \(user), so \(path) is a relative path", found)
        }
        return path
    }

    private func warnOfLiteral(_ path: String, _ found: Found) {
        note(
            "\(found.origin)-\(found.name): using the directory literally named \(path), because it "
                + "already holds a store; stop the server and move it to the path that you meant",
            found)
    }
}
