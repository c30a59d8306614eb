import Model

/// What a command does with a path, which decides how strictly its text is judged.
public enum PathUse: Sendable {
    /// The path is read, or names a single file.
    case other
    /// The path is a directory for a command's output, so it is no address and no new pattern.
    case output
    /// The path is a directory for a server's data or a backup.
    ///
    /// A pattern is refused even if a directory has its name, unless that already holds data.
    case store
}

// Flags that name files and directories.
extension FlagReader {
    /// Reads an optional path flag, or a comma-separated list of paths if `isList` is true.
    ///
    /// A leading `~` or `~user` is expanded, because shells do not expand it after `-dir=`.
    public func path(
        _ name: String, or alias: String? = nil, isList: Bool = false, for use: PathUse = .other,
        _ help: String
    ) -> String? {
        readPath(add(name, alias, String.self, "", help), isList: isList, for: use)
    }

    /// Reads a path flag that has a default.
    public func path(
        _ name: String, default value: String, for use: PathUse = .other, _ help: String
    ) -> String {
        readPath(add(name, nil, String.self, value, help), isList: false, for: use) ?? value
    }

    /// Reads a required path flag.
    public func requiredPath(_ name: String, _ help: String) -> String {
        let entry = add(name, nil, String.self, "", help, isRequired: true)
        if let path = readPath(entry, isList: false, for: .other) { return path }
        missing.append(entry.value)
        return ""
    }

    private func readPath(_ entry: HelpEntry, isList: Bool, for use: PathUse) -> String? {
        if isList { lists(entry.names[0]) }
        return read(entry) { found in
            let text = resolve(found, isList: isList)
            if let text, use != .other { checkDirectories(text, found, isList: isList, for: use) }
            return text
        }
    }

    /// Refuses an address or a pattern, whose directory would be created on some other disk.
    private func checkDirectories(_ text: String, _ found: Found, isList: Bool, for use: PathUse) {
        let paths = isList ? text.split(separator: ",").map { String($0.trimmed) } : [text]
        let setting = "\(found.origin)-\(found.name)=\(text.shellWord)"
        if let flaw = paths.lazy.compactMap(DirectoryText.flaw(asAddress:)).first {
            return reject("\(setting) \(flaw)", found)
        }
        guard let flaw = DirectoryText.flaw(asPattern: text, flag: found.name, isList: isList),
            use == .store || !sources.exists(text)
        else { return }
        // An upgrade must not stop a server that keeps its data in such a directory.
        let kept = paths.filter { $0.contains(where: "{}*?[$ \t\n;:,".contains) }
            .first(where: sources.holdsStore)
        guard let kept else { return reject("\(setting) \(flaw)", found) }
        warnOfLiteral(kept, found)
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
